// fanmill results: prints the outputs of a batch, with the output options of `fanmill run`.
#include <csignal>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "batch/options/batch_options.h"
#include "batch/output/follow.h"
#include "batch/output/returned_files.h"
#include "batch/output/worker_hosts.h"
#include "cli/batch/chosen_tasks.h"
#include "cli/batch/latest_results.h"
#include "cli/batch/stored_payloads.h"
#include "lib/client/await.h"
#include "lib/client/connection.h"
#include "lib/client/store.h"
#include "lib/client/value_reader.h"
#include "lib/core/handlers.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr char kAboutResults[] =
    "Print the outputs of a batch, or of some of its tasks.\n\n"
    "Without -k, the outputs appear in the order in which the tasks ended. If tasks are still "
    "running, the command waits for them.";

constexpr char kResultsExamples[] =
    "  fanmill results 3 > all.txt\n"
    "  fanmill results last -k --tag\n"
    "  fanmill results 3.5-9,17\n"
    "  fanmill results 3 --failed --tag\n"
    "  fanmill results 3 --return-to .\n"
    "  fanmill results 3 --latest -k\n"
    "  fanmill results 3 --results out --joblog jobs.tsv\n"
    "  fanmill results 3 --output jsonl | jq 'select(.status != \"ok\") | .values'";

struct ResultsOptions {
  std::string batch;
  bool failed = false;
  bool latest = false;
  bool json = false;
  OutputOptions output;
};

// The results to print.
struct ResultChoice {
  uint32_t batch = 0;
  std::optional<RangeSet> positions;  // none: all tasks
  TaskNumbers numbers;
  bool is_tool = false;
  bool is_running = false;
};

bool IsOfTool(const pb::BatchProgress& batch) {
  return !batch.handler().empty() && IsTool(batch.handler());
}

absl::StatusOr<ResultChoice> ChooseResults(client::Cluster& cluster, const NamedBatch& named,
                                           const ResultsOptions& wanted) {
  if (named.numbers.has_value()) {
    const absl::StatusOr<ChosenTasks> tasks = ChooseTasks(cluster, named);
    if (!tasks.ok()) return tasks.status();
    return ResultChoice{named.batch, tasks->positions, tasks->numbers,
                        IsOfTool(tasks->status.progress), !tasks->status.ended()};
  }
  // Follow reports a batch that does not exist, or whose results are deleted.
  const absl::StatusOr<client::BatchStatus> status = client::StatusOfNew(cluster, named.batch);
  if (absl::IsUnavailable(status.status())) return status.status();
  if (!status.ok() || status->progress.results_dropped()) {
    return ResultChoice{named.batch, std::nullopt, {}};
  }
  const absl::StatusOr<TaskNumbers> numbers = ReadTaskNumbers(cluster, status->progress);
  if (absl::IsFailedPrecondition(numbers.status()) && status->progress.retry_of() == 0) {
    Say(absl::StrCat("batch ", named.batch,
                     ": the ventilator cannot supply its task numbers, so the tasks count from 1"));
    return ResultChoice{named.batch, std::nullopt, {}};
  }
  if (!numbers.ok()) return numbers.status();
  return ResultChoice{named.batch, std::nullopt, *numbers, IsOfTool(status->progress),
                      !status->ended()};
}

// Returns the tasks for which -k has to wait. Returns nothing if that may be any task.
std::optional<RangeSet> TasksToOrder(client::Cluster& cluster, const ResultChoice& choice,
                                     bool only_failed) {
  if (!only_failed) return choice.positions;
  const RangeSet* only = choice.positions.has_value() ? &*choice.positions : nullptr;
  const absl::StatusOr<client::TaskEnds> ends = client::ReadEnds(cluster, choice.batch, only);
  return ends.ok() && ends->end.has_value() ? ends->failed : choice.positions;
}

int Results(const ClusterOptions& options, ResultsOptions wanted) {
  const bool reads_values = wanted.output.shows_values();
  if (wanted.json) wanted.output.format = "jsonl";
  wanted.output.is_live = false;
  if (absl::Status fits = wanted.output.Check(); !fits.ok()) return Complain(fits);
  WatchSignals();
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  (*cluster)->connection().Prepare({Channel::kIntake, Channel::kFacts});
  if (absl::Status listens = (*cluster)->Listen(); !listens.ok()) return Complain(listens);
  if (!wanted.output.return_to.empty()) {
    if (absl::Status opened = client::OpenStore(**cluster); !opened.ok()) return Complain(opened);
  }
  const absl::StatusOr<NamedBatch> named = FindBatch(**cluster, wanted.batch);
  if (!named.ok()) return Complain(named.status());
  if ((*cluster)->connection().HasTicket()) {  // before any output file is opened
    const absl::StatusOr<client::BatchStatus> status = (*cluster)->StatusOf(named->batch);
    const absl::Status readable =
        status.ok() ? client::CheckReadable(**cluster, status->progress) : absl::OkStatus();
    if (!readable.ok()) return Complain(readable);
  }
  if (wanted.latest) {
    absl::StatusOr<client::Family> family = client::ReadFamily(**cluster, named->batch);
    if (!family.ok()) return Complain(family.status());
    if (family->batches.size() > 1) {
      const absl::StatusOr<int> code = PrintLatest(**cluster, *std::move(family), *named,
                                                   {wanted.output, wanted.failed, reads_values});
      if (absl::IsAborted(code.status())) return kExitSignalBase + SIGPIPE;
      return code.ok() ? *code : Complain(code.status());
    }
  }
  const absl::StatusOr<ResultChoice> choice = ChooseResults(**cluster, *named, wanted);
  if (!choice.ok()) return Complain(choice.status());
  const uint32_t batch = choice->batch;
  if (wanted.output.keep_order) {
    wanted.output.only_tasks = TasksToOrder(**cluster, *choice, wanted.failed);
  }
  StoredPayloads payloads(**cluster, batch, wanted.output.tag);
  absl::StatusOr<TaskWords> words = reads_values ? payloads.Words() : TaskWords();
  if (!words.ok()) return Complain(words.status());
  if (!reads_values) words->is_tool = choice->is_tool;
  if (!words->number)
    words->number = [&choice](uint64_t task) { return choice->numbers.NumberOf(task); };
  WorkerHosts hosts;
  hosts.Use(**cluster, batch);
  words->host = [&hosts](const client::Result& result) { return hosts.Of(result); };
  auto output = Output::Open(wanted.output, *std::move(words));
  if (!output.ok()) return Complain(output.status());
  bool warns = !wanted.output.joblog.empty();
  const auto check_start = [&warns](const client::Result& result) {
    if (!warns || result.slot != 0 || result.worker == 0) return;
    warns = false;
    Say("tasks that ran under an older version of Fanmill have no start time; the joblog shows 0");
  };
  ReturnedFiles files;
  if (const std::string& folder = wanted.output.return_to; !folder.empty()) {
    if (absl::Status asked = NoticeOtherOwner(**cluster, batch); !asked.ok())
      return Complain(asked);
    // Without the spec, the files are still written, but through no link.
    const pb::Spec spec = client::ValueReader(**cluster, batch).ReadSpec().value_or(pb::Spec());
    if (absl::Status opened = files.OpenTarget(folder, spec); !opened.ok()) return Complain(opened);
    if (choice->is_running && !wanted.failed) {
      files.Begin(**cluster, batch);
      const RangeSet* const tasks = choice->positions ? &*choice->positions : nullptr;
      const absl::Status written = files.WriteAndReportUnfinished(tasks, false);
      if (!written.ok()) return Complain(written);
    }
  }
  auto followed = Follow(**cluster, batch, **output,
                         {.stop = [] { return SignalSeen() != 0; },
                          .on_result = check_start,
                          .only_failed = wanted.failed,
                          .only_tasks = choice->positions,
                          .files = &files});
  if (!followed.ok()) return Complain(followed.status());
  if (followed->ended) return files.ExitCode(Conclude(batch, *followed));
  return kExitSignalBase + (followed->reader_gone ? SIGPIPE : SignalSeen());
}

}  // namespace

void AddResults(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<ResultsOptions>();
  CommandSpec* results = app.AddSubcommand("results", kAboutResults);
  results->footer = kResultsExamples;
  AddBatchName(*results, options->batch, {.tasks = true})->Required();
  options->output.AddTo(*results);
  results->FindOption("--return-to")->Default("no file is written");
  results->AddFlag("--failed", options->failed, "print only the tasks that failed");
  results->AddFlag(
      "--latest", options->latest,
      "include the retries of the batch, and print only the latest result of each task");
  results
      ->AddFlag("--json", options->json,
                "print a JSON object for each task; --output jsonl adds its input values. Bytes "
                "that are not UTF-8 become U+FFFD, and "
                "\"stdout_is_exact\" is then false")
      ->Excludes(results->FindOption("--output"))
      ->Excludes(results->FindOption("--tag"));
  results->run = [&line, options] { return Results(line.cluster, *options); };
}

}  // namespace fanmill::cli
