// fanmill wait: waits until batches end.
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "batch/options/batch_options.h"
#include "batch/output/follow.h"
#include "batch/output/own_folders.h"
#include "batch/output/worker_hosts.h"
#include "cli/batch/batch_progress.h"
#include "fleet/jobs/jobs_view.h"
#include "fleet/outlast_outage.h"
#include "lib/client/await.h"
#include "lib/client/status.h"
#include "lib/client/value_reader.h"
#include "lib/core/count_text.h"
#include "lib/core/handlers.h"
#include "lib/os/clock.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr uint64_t kUnendedNamedMax = 10;

struct WaitCommand {
  std::vector<std::string> batches;
  bool others = false;
  bool progress = false;
  std::string timeout;
};

// What came of the tasks; which of them failed and why stands in their results.
Followed OutcomeOf(client::Cluster& cluster, const client::BatchStatus& status) {
  const pb::BatchProgress& batch = status.progress;
  Followed outcome;
  outcome.end = client::EndOf(status);
  outcome.deleted = batch.results_dropped();
  outcome.progress = batch;
  if (!status.has_failures()) return outcome;
  WorkerHosts hosts;
  hosts.Use(cluster, batch.batch());
  TaskWords words = HostWords(hosts);
  words.limits_memory = batch.needs().memory_bytes() > 0;
  const absl::StatusOr<TaskNumbers> numbers = ReadTaskNumbers(cluster, batch);
  if (numbers.ok()) words.number = [&numbers](uint64_t task) { return numbers->NumberOf(task); };
  // Only the causes leave out the withdrawn tasks, and only they exist for a private batch. R296
  if (outcome.deleted || !numbers.ok() || batch.withdrawn() > 0 ||
      !client::CheckReadable(cluster, batch).ok()) {
    auto causes =
        ReadCauses(cluster, batch.batch(), batch.withdrawn()).value_or(std::vector<FailureCause>());
    for (FailureCause& cause : causes) {
      if (!numbers.ok()) cause.tasks.clear();
    }
    outcome.failures.UseCauses(causes, words);
    return outcome;
  }
  Output nothing(std::move(words));
  absl::StatusOr<Followed> followed =
      Follow(cluster, batch.batch(), nothing,
             {.stop = [] { return SignalSeen() != 0; }, .only_failed = true});
  if (!followed.ok() || !followed->ended) return outcome;
  followed->progress = batch;
  return *followed;
}

int ConcludeByPhase(uint32_t batch, client::Verdict verdict) {  // R159
  if (verdict != client::Verdict::kSucceeded) {
    Say(absl::StrCat("batch ", batch,
                     verdict == client::Verdict::kStopped ? " was cancelled" : " has failed",
                     "; it ended long ago, and only its phase is kept"));
  }
  return ExitCodeOfBatch(verdict);
}

// Waits for one batch after the other, by the controller's replies alone.
class BatchWaiter {
 public:
  BatchWaiter(const ClusterOptions& options, const WaitCommand& wait, client::Cluster& cluster,
              Instant deadline)
      : options_(options), wait_(wait), cluster_(cluster), deadline_(deadline) {}

  // Returns the exit code for the batch.
  int Await(uint32_t batch, bool is_one_of_several) {
    const absl::StatusOr<client::BatchStatus> status = AwaitWithLine(batch, is_one_of_several);
    if (!status.ok()) return Complain(status.status());
    if (status->progress.only_phase()) return ConcludeByPhase(batch, status->verdict());
    if (status->ended()) {
      SayIncidents(status->progress);
      if (HasCommand(status->progress.handler())) PrintOwnFolders(cluster_, batch);
      return Conclude(batch, OutcomeOf(cluster_, *status));
    }
    if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();
    if (++unended_ > kUnendedNamedMax) return kExitTimedOut;
    return Complain(absl::DeadlineExceededError(
        absl::StrCat("batch ", batch, " did not end within ", wait_.timeout, "; it continues")));
  }

  // Counts the batches that Await has not named after the timeout.
  void PrintOtherUnended() const {
    if (unended_ <= kUnendedNamedMax) return;
    Say(absl::StrCat(CountText(unended_ - kUnendedNamedMax, "more batch"),
                     " did not end; to see all: fanmill list --running"));
  }

 private:
  absl::StatusOr<client::BatchStatus> AwaitWithLine(uint32_t batch, bool names_batch) {
    const BatchProgressLine line(options_, batch, wait_.progress, names_batch);
    const auto stop = [this] {
      notices_.Update();
      return SignalSeen() != 0 || Now() >= deadline_;
    };
    const auto say_reason = [&](const pb::BatchProgress& now) {
      notices_.OnWait(client::WaitKindOf(now));
      if (!reasons_.IsNew(now)) return;
      SayWaiting(now.batch(), WaitingInFleet(options_.controller, now));
    };
    return client::AwaitEnd(cluster_, batch, {say_reason, std::bind_front(SayOutage, batch)}, stop);
  }

  const ClusterOptions& options_;
  const WaitCommand& wait_;
  client::Cluster& cluster_;
  const Instant deadline_;
  JobNotices notices_{options_.controller};
  client::WaitingReasons reasons_;  // of all batches, because many wait for the same reason
  uint64_t unended_ = 0;
};

// The exit code is the first that is not 0.
int Wait(const ClusterOptions& options, const WaitCommand& wait) {
  const absl::StatusOr<Duration> timeout = DurationOption("--timeout", wait.timeout);
  if (!timeout.ok()) return Complain(timeout.status());
  WatchSignals();
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const Instant deadline = After(Now(), *timeout);
  absl::Status listens;
  OutlastOutage(**cluster, [&] {
    listens = (*cluster)->Listen();
    return Now() < deadline ? listens : absl::OkStatus();
  }).IgnoreError();
  if (!listens.ok()) return Complain(listens);
  BatchWaiter waiter(options, wait, **cluster, deadline);
  const absl::StatusOr<std::vector<NamedBatch>> batches =
      FindBatches(**cluster, wait.batches, {.others = wait.others},
                  [](const client::BatchStatus&) { return true; });
  if (!batches.ok()) return Complain(batches.status());
  int code = kExitOk;
  for (const NamedBatch& named : *batches) {
    const int of_batch = waiter.Await(named.batch, batches->size() > 1);
    if (of_batch > kExitSignalBase) return of_batch;  // else others would seem to have ended
    if (code == kExitOk) code = of_batch;
  }
  waiter.PrintOtherUnended();
  return code;
}

}  // namespace

void AddWait(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<WaitCommand>();
  CommandSpec* wait = app.AddSubcommand(
      "wait",
      "Wait until batches end.\n\n"
      "The command also waits through a restart of the controller. With several batches, the exit "
      "code is that of the first one that did not succeed.");
  AddBatchNames(*wait, options->batches, {.range = true})->Required();
  AddOthersFlag(*wait, options->others);
  AddProgressFlag(*wait, options->progress);
  AddTimeout(*wait, options->timeout, "stop waiting after this long, with exit code 4");
  wait->footer =
      "  fanmill wait 3 --timeout 1h && fanmill results 3 > all.txt\n"
      "  fanmill wait last\n"
      "  fanmill wait 12-20\n\n"
      "Exit codes: 0 all tasks succeeded, 1 a task failed, 2 wrong usage, 3 a batch was cancelled "
      "or halted for its failures, "
      "4 the timeout expired, 5 the cluster was shut down or does not answer, 128+N ended by "
      "signal N.";
  wait->run = [&line, options] { return Wait(line.cluster, *options); };
}

}  // namespace fanmill::cli
