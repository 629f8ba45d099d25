// fanmill status and fanmill list.
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "batch/options/old_batches.h"
#include "batch/options/own_command.h"
#include "batch/output/follow.h"
#include "batch/output/own_folders.h"
#include "batch/output/worker_hosts.h"
#include "batch/submit/job_id.h"
#include "cli/batch/batch_settings.h"
#include "cli/batch/live_findings.h"
#include "cli/batch/outlook.h"
#include "cli/batch/overview.h"
#include "cli/batch/status_attempts.h"
#include "cli/batch/status_json.h"
#include "cli/batch/tables.h"
#include "fleet/jobs/jobs_view.h"
#include "fleet/outlast_outage.h"
#include "lib/client/await.h"
#include "lib/client/connection.h"
#include "lib/client/result_reader.h"
#include "lib/client/value_reader.h"
#include "lib/command/values.h"
#include "lib/core/handlers.h"
#include "lib/flags/checks.h"
#include "lib/net/own_cluster.h"
#include "lib/net/people.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"
#include "monitor/dashboard/shares.h"
#include "monitor/doctor/confinement_checks.h"

namespace fanmill::cli {
namespace {

using Batches = std::vector<client::BatchStatus>;

struct StatusFormat {
  bool json = false;
  bool wide = false;

  bool IsWide() const { return wide || isatty(STDOUT_FILENO) != 0; }
  // The command asks the ventilator and the sink only if the format has a place for the replies.
  bool HasOutlooks() const { return json || IsWide(); }
};

struct ListFilter {
  bool mine = false;
  bool running = false;
  bool failed = false;
  std::string name;
};

// Returns SIZE_MAX unless stdout is a terminal.
size_t ScreenWidth() {
  winsize size = {};
  return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : SIZE_MAX;
}

uint64_t IdOfCluster(client::Cluster& cluster) { return cluster.connection().self().cluster; }

absl::StatusOr<Batches> Filtered(client::Cluster& cluster, const pb::CommandReply& status,
                                 const ListFilter& filter) {
  Batches batches;
  const auto add = [&](client::BatchStatus batch) {
    const bool is_hidden = (filter.mine && !IsOwnBatch(cluster, batch.progress)) ||
                           (filter.running && batch.ended()) ||
                           (filter.failed && !batch.has_failures()) ||
                           batch.progress.name().find(filter.name) == std::string::npos;
    if (!is_hidden) batches.push_back(std::move(batch));
  };
  absl::StatusOr<OldBatches> old =
      filter.running ? OldBatches() : OldBatches::Read(cluster, status);
  if (!old.ok()) return old.status();
  const absl::StatusOr<RangeSet> jobs =
      filter.running ? RangeSet() : old->ReadJobs(cluster, status);
  if (!jobs.ok()) return jobs.status();
  RangeSet without_phase;
  for (RangeSet rest = filter.name.empty() ? old->WithResults(cluster) : *jobs; !rest.empty();) {
    const auto batch = static_cast<uint32_t>(rest.TakeRun(1).first);
    old->HasPhase(batch) ? add(old->StatusOf(batch)) : without_phase.Add(batch);
  }
  if (!without_phase.empty()) {
    Say("these batches have results too, but are too old to be listed: " +
        NumbersText(without_phase));
  }
  for (client::BatchStatus& batch : client::BatchesOf(status)) add(std::move(batch));
  return batches;
}

Outlooks OutlooksFor(client::Cluster& cluster, const pb::CommandReply& status,
                     const Batches& shown) {
  std::set<uint32_t> wanted;
  for (const client::BatchStatus& batch : shown) wanted.insert(batch.progress.batch());
  return Forecasts().Update(cluster, status, wanted);
}

std::string BatchTableFor(const ClusterOptions& options, Batches batches, const Outlooks& outlooks,
                          StatusFormat format) {
  // WaitingInFleet reads files, and thousands of batches may have the same reason.
  std::map<std::string, std::string> reworded;
  for (client::BatchStatus& batch : batches) {
    const auto [text, is_new] = reworded.try_emplace(batch.progress.waiting());
    if (is_new) text->second = WaitingInFleet(options.controller, batch.progress);
    batch.progress.set_waiting(text->second);
  }
  return BatchTable(batches, format.IsWide() ? &outlooks : nullptr, ScreenWidth());
}

int List(const ClusterOptions& options, const ListFilter& filter, StatusFormat format) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  absl::StatusOr<pb::CommandReply> status = (*cluster)->Status();
  if (!status.ok()) return Complain(status.status());
  client::AwaitRecordedEnds(**cluster, *status);
  absl::StatusOr<Batches> batches = Filtered(**cluster, *status, filter);
  if (!batches.ok()) return Complain(batches.status());
  const Outlooks outlooks =
      format.HasOutlooks() ? OutlooksFor(**cluster, *status, *batches) : Outlooks();
  return PrintOut(format.json ? BatchLines(*batches, outlooks, nullptr, IdOfCluster(**cluster))
                              : BatchTableFor(options, *std::move(batches), outlooks, format));
}

std::string ConfinementLines(const ClusterOptions& options, client::Cluster& cluster,
                             const pb::CommandReply& status) {
  std::string lines;
  for (const Problem& problem : ConfinementProblems(status))
    absl::StrAppend(&lines, "Tickets: ", problem.text, "\n");
  const std::string folder = options.key.empty() ? OwnState() : PeopleFolderOf(options.key);
  return !lines.empty() && KnowsUntrustedTicket(cluster.connection().key(), folder) ? lines : "";
}

int Status(const ClusterOptions& options, StatusFormat format) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  // A script gets all unfinished batches, and no new column between others.
  const bool is_for_person = !format.json && isatty(STDOUT_FILENO) != 0;
  const uint32_t ended = format.json ? client::Cluster::kAllEnded : kEndedRowsMax;
  absl::StatusOr<pb::CommandReply> status =
      is_for_person ? (*cluster)->BriefStatus(ended) : (*cluster)->Status(0, ended);
  const std::optional<fleet::FleetView> view =
      fleet::ViewOwnFleet(options.controller, status.ok() ? &status->members() : nullptr);
  if (!status.ok()) {
    const int code = Complain(status.status());
    if (!view.has_value()) return code;
    for (const Problem& problem : view->problems) Say(ProblemText(problem));
    return code;
  }
  client::AwaitRecordedEnds(**cluster, *status);
  const Batches batches =
      format.json ? client::BatchesOf(*status) : BatchesInOverview(*status, is_for_person);
  const bool is_shared = dashboard::IsShared(*status);
  Outlooks outlooks =
      format.HasOutlooks() || is_shared ? OutlooksFor(**cluster, *status, batches) : Outlooks();
  AddFindings(**cluster, status->members(), BatchesToExamine(**cluster, *status), outlooks);
  const fleet::JobReport jobs = JobReportOf(options.controller);
  if (format.json) {
    return PrintOut(StatusLine(*status, outlooks, jobs, view));
  }
  return PrintOut(absl::StrCat(
      MemberTable(*status, is_for_person), OfferLines(*status),
      ConfinementLines(options, **cluster, *status),
      is_shared ? ShareLines(*status, outlooks.owners) : "", DurabilityLine(status->durability()),
      JobLines(jobs.kind.Title(), jobs.Lines()), view.has_value() ? FleetLines(*view) : "", "\n",
      BatchTableFor(options, batches, outlooks, format), OtherBatchLines(*status, batches),
      FindingLines(outlooks)));
}

// Asks the ventilator and the sink about one batch. It waits only once for a silent server.
class BatchInquiry {
 public:
  // It updates the status of a running batch.
  BatchInquiry(client::Cluster& cluster, client::BatchStatus& status)
      : cluster_(cluster), batch_(status.progress) {
    cluster.SetPatience(kOutlookPatience);
    if (status.phase != pb::RUNNING) return;
    absl::StatusOr<pb::CommandReply> reply = cluster.Status(batch_.batch());
    if (!reply.ok()) return;
    client::AwaitRecordedEnds(cluster, *reply);
    if (!reply->batches().empty()) status = client::BatchesOf(*reply).front();
    if (status.phase != pb::RUNNING) return;
    outlooks_ = Forecasts().Update(cluster, *reply, {batch_.batch()});
    AddFindings(cluster, reply->members(), {batch_.batch()}, outlooks_);
  }

  const Outlooks& outlooks() const { return outlooks_; }

  // Adds the sender of a prune. The controller may not know of the prune of an old batch. R232
  void ReadDeletion(pb::BatchProgress& batch) {
    if (!batch.results_dropped() && !batch.only_phase()) return;
    const absl::StatusOr<pb::ReadReply> reply = client::AskAboutResults(cluster_, batch.batch());
    if (absl::IsUnavailable(reply.status())) outlooks_.silent.insert(pb::SINK);
    if (!reply.ok()) return;
    // The sink has erased its oldest batches altogether. R68
    if (reply->error_kind() != pb::DELETED && reply->error_kind() != pb::UNKNOWN_BATCH) return;
    batch.set_results_dropped(true);
    batch.set_pruned_by(reply->pruned_by());
  }

  // Returns an empty spec if it cannot be read.
  pb::Spec ReadSpec(bool with_command) {
    if (batch_.only_phase() || outlooks_.silent.contains(pb::VENTILATOR)) return {};
    client::ValueReader reader(cluster_, batch_.batch());
    absl::StatusOr<pb::Spec> spec = reader.ReadSpec();
    if (absl::IsUnavailable(spec.status())) outlooks_.silent.insert(pb::VENTILATOR);
    if (!spec.ok() || !with_command) return spec.value_or(pb::Spec());
    if (spec->has_gang()) {  // The user has not given these limits.
      spec->clear_halt();
      spec->clear_no_rerun();
    }
    if ((batch_.tasks() == 1 || spec->has_gang()) && HasCommandAsValues(*spec)) {
      const std::string payload = reader.Of(0).value_or("");
      spec->clear_argv();
      for (const std::string_view word :
           UnpackValues(payload).value_or(std::vector<std::string_view>())) {
        spec->add_argv(std::string(word));
      }
    }
    return *std::move(spec);
  }

  pb::BatchSummary ReadSummary() {
    if (outlooks_.silent.contains(pb::SINK)) return {};
    const client::BriefPatience patience(cluster_);
    return cluster_.ReportOf(batch_.batch()).value_or(pb::BatchReport()).summary();
  }

  // The causes list each task by its number minus 1, or no tasks if the numbers cannot be read.
  std::optional<std::vector<FailureCause>> ReadNumberedCauses() {
    if (batch_.only_phase()) return std::nullopt;
    if (CountsOf(batch_).failed == 0 && batch_.retried() == 0) return std::vector<FailureCause>();
    if (outlooks_.silent.contains(pb::SINK)) return std::nullopt;
    std::optional<std::vector<FailureCause>> causes =
        ReadCauses(cluster_, batch_.batch(), batch_.withdrawn());
    if (!causes.has_value()) return causes;
    const bool is_silent = batch_.retry_of() != 0 && outlooks_.silent.contains(pb::VENTILATOR);
    const absl::StatusOr<TaskNumbers> numbers =
        is_silent ? absl::UnavailableError("") : ReadTaskNumbers(cluster_, batch_);
    for (FailureCause& cause : *causes) {
      if (!numbers.ok()) cause.tasks.clear();
      for (uint64_t& task : cause.tasks) task = numbers->NumberOf(task) - 1;
    }
    return causes;
  }

 private:
  client::Cluster& cluster_;
  const pb::BatchProgress& batch_;
  Outlooks outlooks_;
};

void AddCauseLines(const pb::BatchProgress& batch, const std::vector<FailureCause>& causes,
                   std::vector<std::string>& lines) {
  WorkerHosts hosts;
  TaskWords words = HostWords(hosts);
  words.limits_memory = batch.needs().memory_bytes() > 0;
  const size_t shown = std::min(causes.size(), kFailuresShownMax);
  for (size_t i = 0; i < shown; ++i) lines.push_back(CauseLine(causes[i], words));
  if (shown == causes.size()) return;
  lines.push_back(absl::StrCat("to see all ", causes.size(), " causes: fanmill status ",
                               batch.batch(), " --json"));
}

int ShowBatch(const ClusterOptions& options, client::Cluster& cluster, client::BatchStatus status,
              StatusFormat format) {
  const pb::BatchProgress& batch = status.progress;
  BatchInquiry inquiry(cluster, status);
  inquiry.ReadDeletion(status.progress);
  const pb::Spec spec = inquiry.ReadSpec(!format.json);
  const std::optional<std::vector<FailureCause>> causes = inquiry.ReadNumberedCauses();
  const bool names_hosts = spec.files().scratch() || (!format.json && HasCommand(batch.handler()));
  const pb::BatchSummary summary = names_hosts ? inquiry.ReadSummary() : pb::BatchSummary();
  BatchAttempts attempts = ReadAttempts(cluster, status, spec, inquiry.outlooks());
  attempts.keeping_hosts.assign(summary.keeping_hosts().begin(), summary.keeping_hosts().end());
  if (format.json) {
    return PrintOut(BatchLines({status}, inquiry.outlooks(),
                               causes.has_value() ? &*causes : nullptr, IdOfCluster(cluster),
                               &attempts));
  }
  std::vector<std::string> lines = {OutlookText(inquiry.outlooks().Of(batch.batch()))};
  if (causes.has_value()) AddCauseLines(batch, *causes, lines);
  std::ranges::move(AttemptLines(batch.batch(), attempts), std::back_inserter(lines));
  if (HasCommand(batch.handler())) lines.push_back(client::OwnFoldersText(summary));
  std::ranges::move(SettingsLines(batch, spec), std::back_inserter(lines));
  if (status.ended()) lines.push_back(OptionsLine(batch));
  if (batch.has_job()) {
    const slurm::JobIds ids(IdOfCluster(cluster));
    lines.push_back(absl::StrCat("Slurm job id: ", ids.IdOf(batch.batch())));
  }
  std::string text = BatchTableFor(options, {status}, inquiry.outlooks(), format);
  for (const std::string& line : lines) {
    if (!line.empty()) absl::StrAppend(&text, "        ", line, "\n");
  }
  return PrintOut(text + FindingLines(inquiry.outlooks()));
}

const char* WordOf(client::Verdict verdict) {
  if (verdict == client::Verdict::kUnfinished) return "running\n";
  return verdict == client::Verdict::kSucceeded ? "success\n" : "failed\n";
}

absl::StatusOr<client::BatchStatus> StatusOfNamed(client::Cluster& cluster,
                                                  const std::string& name) {
  const absl::StatusOr<NamedBatch> named = FindBatch(cluster, name);
  if (!named.ok()) return named.status();
  return client::StatusOfNew(cluster, named->batch);
}

int PrintWord(const ClusterOptions& options, client::Cluster& cluster, const std::string& name) {
  absl::StatusOr<client::BatchStatus> status;
  const auto ask = [&]() -> absl::Status {
    status = StatusOfNamed(cluster, name);
    if (!absl::IsFailedPrecondition(status.status())) return status.status();
    // A restarted controller learns of the batches from the ventilator.
    if (!cluster.BriefStatus().value_or(pb::CommandReply()).knows_all_batches()) {
      return absl::UnavailableError(status.status().message());
    }
    status = StatusOfNamed(cluster, name);
    return status.status();
  };
  const bool has_existed = !options.controller.empty() || cluster.connection().key() != nullptr;
  const absl::Status known = OutlastOutage(cluster, ask, has_existed);
  if (known.ok() && status->phase == pb::RUNNING && status->progress.closed()) {
    pb::CommandReply reply = cluster.Status(status->progress.batch()).value_or(pb::CommandReply());
    client::AwaitRecordedEnds(cluster, reply);
    if (!reply.batches().empty()) status = client::BatchesOf(reply).front();
  }
  if (known.ok()) return PrintOut(WordOf(status->verdict()));
  const int code = Complain(known);
  const uint32_t batch = ParseBatchName(name, {}).value_or(BatchName()).first;
  return known == client::BatchIsLost(batch) ? PrintOut("failed\n") : code;
}

int StatusOfBatch(const ClusterOptions& options, const std::string& name, bool word,
                  StatusFormat format) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  if (word) return PrintWord(options, **cluster, name);
  const absl::StatusOr<client::BatchStatus> status = StatusOfNamed(**cluster, name);
  return status.ok() ? ShowBatch(options, **cluster, *status, format) : Complain(status.status());
}

void AddFormatFlags(CommandSpec& command, StatusFormat& format, const char* about_json) {
  command.option_group = kOutputOptions;
  Option* json = command.AddFlag("--json", format.json, about_json);
  command
      .AddFlag("--wide", format.wide,
               "show further columns, such as SLOTS, LEFT and OWNER (default: only on a terminal)")
      ->Excludes(json);
}

}  // namespace

void AddStatus(CommandSpec& app, CommandLine& line) {
  struct Options {
    std::string batch;
    bool word = false;
    StatusFormat format;
  };
  auto options = std::make_shared<Options>();
  CommandSpec* status = app.AddSubcommand(
      "status",
      "Show the processes and batches of the cluster.\n\n"
      "If a batch makes no progress, the command shows what it is waiting for. If many batches "
      "wait, it counts them by owner; fanmill list shows all. For a cluster of "
      "fanmill up, it also shows the hosts without a worker, and each restart.");
  Option* batch = AddBatchName(*status, options->batch);
  batch->text =
      "show only this batch (a number, or last), with its time left, the causes of its delay "
      "and of its failures, its checkpoints, and its command";
  AddFormatFlags(*status, options->format, "print the status as JSON");
  status
      ->AddFlag("--word", options->word,
                "print only running, success or failed for BATCH, as Snakemake expects; a "
                "cancelled or lost batch has failed. The command waits through an outage of the "
                "controller")
      ->Needs(batch)
      ->Excludes(status->FindOption("--json"))
      ->Excludes(status->FindOption("--wide"));
  status->footer =
      "  fanmill status\n"
      "  fanmill status 3\n"
      "  fanmill status --word last";
  status->run = [&line, options] {
    return options->batch.empty()
               ? Status(line.cluster, options->format)
               : StatusOfBatch(line.cluster, options->batch, options->word, options->format);
  };
}

void AddList(CommandSpec& app, CommandLine& line) {
  struct Options {
    ListFilter filter;
    StatusFormat format;
  };
  auto options = std::make_shared<Options>();
  CommandSpec* list = app.AddSubcommand(
      "list",
      "List the batches.\n\n"
      "The list contains the unfinished batches, the newest of those that have ended, and "
      "all older ones that still have results. With "
      "several filters, it shows the batches that pass all of them.");
  list->option_group = kOutputOptions;
  ListFilter& filter = options->filter;
  list->AddFlag("--mine", filter.mine, "show only your own batches");
  list->AddFlag("--running", filter.running, "show only batches that have not ended");
  list->AddFlag("--failed", filter.failed, "show only batches with a failed task");
  list->AddOption("--name", filter.name, "show only batches whose name contains TEXT")
      ->Check(NotEmpty)
      ->ValueName("TEXT");
  AddFormatFlags(*list, options->format, "print a JSON object for each batch");
  list->footer =
      "  fanmill list\n"
      "  fanmill list --mine --running\n"
      "  fanmill list | awk '$2 == \"running\" {print $1}'\n"
      "  fanmill list --json | jq 'select(.ended | not) | .batch'";
  list->run = [&line, options] { return List(line.cluster, options->filter, options->format); };
}

}  // namespace fanmill::cli
