#include "cli/batch/fetch.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <ranges>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "batch/options/file_options.h"
#include "batch/output/family_words.h"
#include "cli/batch/chosen_tasks.h"
#include "cli/batch/fetch_kept.h"
#include "lib/client/store.h"
#include "lib/client/value_reader.h"
#include "lib/core/duration_text.h"
#include "lib/core/printable.h"
#include "lib/core/range_algebra.h"
#include "lib/core/size_text.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/flags/checks.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr char kAboutFetch[] =
    "Write the checkpoints of running, failed or cancelled tasks.\n\n"
    "The command does not wait for the tasks, and follows their retries. For a task that was "
    "stopped, it also writes the files of --return-failed. A later fetch or the task's result "
    "replaces these files.";

constexpr char kFetchExamples[] =
    "  fanmill fetch last\n"
    "  fanmill fetch 3.5-9 --to peek\n"
    "  fanmill fetch 3 --kept";

struct FetchOptions {
  std::string batch;
  std::string folder;
  bool kept = false;
};

std::string TextOfSnapshot(const pb::Snapshot& snapshot) {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const Duration age = std::chrono::duration_cast<Duration>(now) -
                       Micros(static_cast<int64_t>(snapshot.taken_unix_us()));
  return absl::StrCat(
      snapshot.kind() == pb::Snapshot::CHECKPOINT ? "checkpoint of" : "files of the stopped",
      " attempt ", snapshot.attempt(), ", ", ClockText(std::max(age, Duration{0})), " old, ",
      SizeText(snapshot.bytes()));
}

// Returns one line for each task.
std::string LinesOfFetch(uint32_t batch, const ReturnedFiles::Snapshots& written) {
  std::string lines;
  for (size_t i = 0; i < written.size(); ++i) {
    const uint64_t number = written[i].number();
    const bool is_first = i == 0 || written[i - 1].number() != number;
    const bool is_last = i + 1 == written.size() || written[i + 1].number() != number;
    absl::StrAppend(&lines, is_first ? absl::StrCat("task ", batch, ".", number, ": ") : "; ",
                    TextOfSnapshot(written[i]), is_last ? "\n" : "");
  }
  return lines;
}

// Prints the reasons of workers that cannot save a checkpoint. Returns the numbers of those tasks.
RangeSet SayTroubles(client::Cluster& cluster, const client::Family& family,
                     const RangeSet& numbers) {
  RangeSet troubled;
  for (const auto& [batch, each] : family.batches) {
    const RangeSet open = TaskNumbers(each.tasks.Pack()).PositionsOf(Intersect(numbers, each.open));
    client::Store store(cluster, batch);
    if (open.empty() || !store.Connect().ok()) continue;
    for (const pb::Snapshot& one :
         store.Snapshots(&open, false).value_or(ReturnedFiles::Snapshots())) {
      if (one.kind() != pb::Snapshot::TROUBLE) continue;
      troubled.Add(one.number());
      Say(absl::StrCat("task ", batch, ".", one.number(), ": ", Printable(one.trouble(), 600)));
    }
  }
  return troubled;
}

void SayWhyNoFiles(const client::Family& family, const pb::Spec& spec, const RangeSet& tasks) {
  const uint32_t first = family.first();
  const auto say = [first](const RangeSet& these, const std::string& why) {
    if (!these.empty())
      Say(absl::StrCat("nothing to fetch for ", TasksText(first, these), ": ", why));
  };
  const std::string results = absl::StrCat(
      "fanmill results ", family.batches.size() > 1 ? "--latest " : "", "--return-to DIR ", first);
  say(Intersect(tasks, family.ok), ReturnsFiles(spec)
                                       ? "a task that has succeeded returns its files to " + results
                                       : "a task that has succeeded has no checkpoint");
  const RangeSet rest = Subtract(tasks, family.ok);
  if (!spec.files().has_checkpoints()) {
    return say(rest,
               "the batch has no --checkpoint, which names the files to save while a task runs" +
                   (spec.files().returned_failed().empty()
                        ? ""
                        : ". For the files of failed tasks: " + results));
  }
  say(Intersect(rest, family.open), "no checkpoint has been saved yet; see --checkpoint-every");
  say(Subtract(rest, family.open),
      "no checkpoint was saved before the end, or it was pruned or has moved to another batch");
}

absl::StatusOr<int> FetchUnfinished(client::Cluster& cluster, const NamedBatch& named,
                                    const std::string& folder) {
  ASSIGN_OR_RETURN(const client::BatchStatus status, StatusWithSize(cluster, named.batch));
  RETURN_IF_ERROR(client::CheckReadable(cluster, status.progress));
  ASSIGN_OR_RETURN(const client::Family family, client::ReadFamily(cluster, named.batch));
  ASSIGN_OR_RETURN(const RangeSet numbers, NumbersIn(family, named.numbers));
  ASSIGN_OR_RETURN(const pb::Spec spec, SpecOfFamily(cluster, family));
  if (folder.empty() && (!IsOwnBatch(cluster, status.progress) || ReturnFolderOf(spec) == "/" ||
                         access(spec.cwd().c_str(), W_OK) != 0)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the directory of batch ", named.batch,
        " is missing on this machine, or is not yours; name a folder for the files with --to"));
  }
  ReturnedFiles files;
  RETURN_IF_ERROR(files.OpenTarget(folder.empty() ? ReturnFolderOf(spec) : folder, spec));
  ASSIGN_OR_RETURN(const auto written,
                   WriteLatestUnfinished(cluster, family, numbers, true, files));
  RETURN_IF_ERROR(WriteAndFlushStdout(LinesOfFetch(family.first(), written)));
  files.SayWritten(written);
  const int code = files.ExitCode(kExitOk);
  RangeSet lacking = Subtract(numbers, SayTroubles(cluster, family, numbers));
  lacking.Remove(family.batches.at(family.first()).status.progress.tasks() + 1, UINT64_MAX);
  for (const pb::Snapshot& each : written) lacking.Remove(each.number());
  if (code != kExitOk || (!written.empty() && !named.numbers)) return code;
  SayWhyNoFiles(family, spec, lacking);
  return written.empty() ? kExitTaskFailed : kExitOk;
}

int Fetch(const ClusterOptions& options, const FetchOptions& wanted) {
  if (absl::Status local = RefuseUrl("--to", wanted.folder); !local.ok()) return Complain(local);
  WatchSignals();
  const auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const absl::StatusOr<NamedBatch> named = FindBatch(**cluster, wanted.batch);
  if (!named.ok()) return Complain(named.status());
  if (wanted.kept) return FetchKept(**cluster, *named, wanted.folder);
  const absl::StatusOr<int> code = FetchUnfinished(**cluster, *named, wanted.folder);
  return code.ok() ? *code : Complain(code.status());
}

}  // namespace

void AddFetch(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<FetchOptions>();
  CommandSpec* fetch = app.AddSubcommand("fetch", kAboutFetch);
  fetch->footer = kFetchExamples;
  AddBatchName(*fetch, options->batch, {.tasks = true})->Required();
  fetch->AddOption("--to", options->folder, "write the files to this folder")
      ->Check(NotEmpty)
      ->ValueName("DIR")
      ->Default("the folder for the batch's returned files; with --kept, kept-BATCH");
  fetch->AddFlag("--kept", options->kept,
                 "instead write the files that did not return, which the hosts have kept");
  fetch->run = [&line, options] { return Fetch(line.cluster, *options); };
}

absl::StatusOr<RangeSet> NumbersIn(const client::Family& family,
                                   const std::optional<RangeSet>& named) {
  RangeSet all;
  for (const auto& [batch, each] : family.batches) all = Unite(std::move(all), each.tasks);
  const RangeSet unknown = Subtract(named.value_or(RangeSet()), all);
  if (unknown.empty()) return named.value_or(all);
  return absl::NotFoundError(
      absl::StrCat("batch ", family.first(), " has no task ", unknown.ranges().begin()->first));
}

absl::StatusOr<pb::Spec> SpecOfFamily(client::Cluster& cluster, const client::Family& family) {
  absl::StatusOr<pb::Spec> spec;
  for (const auto& [batch, each] : family.batches | std::views::reverse) {
    spec = client::ValueReader(cluster, batch).ReadSpec();
    if (!client::IsDeleted(spec.status())) break;
  }
  const uint64_t first = family.batches.at(family.first()).status.progress.submitted_unix_us();
  if (spec.ok() && first != 0) spec->set_submitted_unix_us(first);
  return spec;
}

absl::StatusOr<ReturnedFiles::Snapshots> WriteLatestUnfinished(client::Cluster& cluster,
                                                               const client::Family& family,
                                                               RangeSet numbers, bool wants_stopped,
                                                               ReturnedFiles& files) {
  numbers = Subtract(std::move(numbers), family.ok);
  ReturnedFiles::Snapshots all;
  for (const auto& [batch, each] : family.batches | std::views::reverse) {
    const RangeSet own = TaskNumbers(each.tasks.Pack()).PositionsOf(Intersect(numbers, each.tasks));
    if (own.empty() || each.is_deleted) continue;
    files.Begin(cluster, batch);
    ASSIGN_OR_RETURN(const auto written, files.WriteUnfinished(&own, wants_stopped));
    for (const pb::Snapshot& snapshot : written)
      numbers.Remove(all.emplace_back(snapshot).number());
  }
  std::ranges::stable_sort(all, {}, &pb::Snapshot::number);
  return all;
}

}  // namespace fanmill::cli
