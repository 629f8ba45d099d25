// fanmill wait: waits until batches end.
#include <functional>

#include "absl/strings/str_cat.h"
#include "cli/base/batch_options.h"
#include "cli/base/command.h"
#include "cli/fleet/slurm/fleet_slurm.h"
#include "cli/output/follow.h"
#include "cli/output/worker_hosts.h"
#include "lib/client/await.h"
#include "lib/client/status.h"
#include "lib/os/clock.h"

namespace fanmill::cli {
namespace {

// What came of the tasks; which of them failed and why stands in their results.
Followed OutcomeOf(client::Cluster& cluster, const client::BatchStatus& status) {
  const pb::BatchProgress& batch = status.progress;
  Followed outcome;
  outcome.end = client::EndOf(status);
  outcome.deleted = batch.results_dropped();
  if (batch.failed() == 0) return outcome;
  WorkerHosts hosts;
  hosts.Use(cluster, batch.batch());
  if (outcome.deleted) {
    const auto causes = ReadCauses(cluster, batch.batch());
    if (causes.has_value()) outcome.failures.UseCauses(*causes, HostWords(hosts));
    return outcome;
  }
  Output nothing(HostWords(hosts));
  absl::StatusOr<Followed> followed =
      Follow(cluster, batch.batch(), nothing,
             {.stop = [] { return SignalSeen() != 0; }, .only_failed = true});
  return followed.ok() && followed->ended ? *followed : outcome;
}

// Waits by the controller's word alone, and waits out its silence. Says why nothing moves.
int AwaitBatch(client::Cluster& cluster, uint32_t batch, Instant deadline,
               const std::string& timeout_text, SlurmNotices& slurm,
               const std::string& controller) {
  const auto stop = [deadline, &slurm] {
    slurm.Update();
    return SignalSeen() != 0 || Now() >= deadline;
  };
  client::WaitingReasons reasons;
  const auto say_reason = [&](const pb::BatchProgress& now) {
    if (reasons.IsNew(now.waiting())) SayWaiting(now.batch(), WaitingInFleet(controller, now));
  };
  const absl::StatusOr<client::BatchStatus> status =
      client::AwaitEnd(cluster, batch, {say_reason, std::bind_front(SayOutage, batch)}, stop);
  if (!status.ok()) return Complain(status.status());
  if (status->ended()) {
    SaySetAside(status->progress);
    return Conclude(batch, OutcomeOf(cluster, *status));
  }
  if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();
  return Complain(absl::DeadlineExceededError(
      absl::StrCat("batch ", batch, " did not end within ", timeout_text, "; it continues")));
}

// The exit code is the first that is not 0.
int Wait(const ClusterOptions& options, const std::vector<uint32_t>& batches,
         const std::string& timeout_text) {
  const absl::StatusOr<Duration> timeout = DurationOption("--timeout", timeout_text);
  if (!timeout.ok()) return Complain(timeout.status());
  WatchSignals();
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  if (absl::Status listens = (*cluster)->Listen(); !listens.ok()) return Complain(listens);
  const Instant deadline = After(Now(), *timeout);
  SlurmNotices slurm(options.controller);
  int code = kExitOk;
  for (const uint32_t batch : batches) {
    const int of_batch =
        AwaitBatch(**cluster, batch, deadline, timeout_text, slurm, options.controller);
    if (of_batch > kExitSignalBase) return of_batch;  // else others would seem to have ended
    if (code == kExitOk) code = of_batch;
  }
  return code;
}

}  // namespace

void AddWait(CommandSpec& app, CommandLine& line) {
  struct Options {
    std::vector<uint32_t> batches;
    std::string timeout;
  };
  auto options = std::make_shared<Options>();
  CommandSpec* wait = app.AddSubcommand(
      "wait",
      "Wait until batches end.\n\n"
      "The command also waits through a restart of the controller. With several batches, the exit "
      "code is that of the first one that did not succeed.");
  AddBatchNumbers(*wait, options->batches)->Required();
  AddTimeout(*wait, options->timeout, "stop waiting after this long, with exit code 4");
  wait->footer =
      "  fanmill wait 3 --timeout 1h && fanmill results 3 > all.txt\n\n"
      "Exit codes: 0 all tasks succeeded, 1 a task failed, 2 wrong usage, 3 a batch was cancelled, "
      "4 the timeout expired, 5 the cluster was shut down or does not answer, 128+N ended by "
      "signal N.";
  wait->run = [&line, options] { return Wait(line.cluster, options->batches, options->timeout); };
}

}  // namespace fanmill::cli
