#include "lib/client/await.h"

#include <optional>

#include "lib/client/connection.h"
#include "lib/client/value_reader.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::client {
namespace {

constexpr Duration kAccountsWait = Seconds(3);
constexpr Duration kReceiptPatience = Seconds(20);  // in addition to the grace

// The second case is a controller that has restarted and has no list of batches yet.
bool MayLearnOfBatch(const absl::Status& status) {
  return absl::IsNotFound(status) || absl::IsFailedPrecondition(status);
}

absl::StatusOr<pb::Spec> AskForSpec(Cluster& cluster, uint32_t batch) {
  const Duration patience = cluster.connection().options().patience;
  cluster.SetPatience(kRetryPatience);
  absl::StatusOr<pb::Spec> spec = ValueReader(cluster, batch).ReadSpec();
  cluster.SetPatience(patience);
  return spec;
}

absl::StatusOr<pb::CommandReply> RepeatUntilDone(
    const std::function<absl::StatusOr<pb::CommandReply>()>& request,
    const ReplyObserver& observer) {
  for (EverLonger pause;; WaitFor(pause.Next())) {
    absl::StatusOr<pb::CommandReply> reply = request();
    if (!reply.ok() || !observer(*reply) || reply->done()) return reply;
  }
}

}  // namespace

absl::Status AwaitKnown(Cluster& cluster, uint32_t batch) {
  const Instant deadline = Now() + kNewBatchDelayMax;
  for (EverLonger pause;; WaitFor(pause.Next())) {
    absl::Status known = cluster.Status(batch).status();
    if (!absl::IsNotFound(known) || Now() >= deadline) return known;
  }
}

absl::StatusOr<BatchStatus> StatusOfNew(Cluster& cluster, uint32_t batch) {
  KnownBatches& known = cluster.connection().known();
  absl::StatusOr<BatchStatus> status = cluster.StatusOf(batch);
  if (!MayLearnOfBatch(status.status())) return status;
  if (known.StampOf(batch) == 0 && !AskForSpec(cluster, batch).ok()) return status;
  const Instant deadline = Now() + kNewBatchDelayMax;
  for (EverLonger pause; MayLearnOfBatch(status.status()) && Now() < deadline;) {
    if (absl::IsNotFound(status.status()) &&
        absl::IsNotFound(AskForSpec(cluster, batch).status())) {
      known.MarkLost(batch);  // R215
    }
    if (known.IsLost(batch)) return BatchIsLost(batch);
    WaitFor(pause.Next());
    status = cluster.StatusOf(batch);
  }
  return status;
}

absl::StatusOr<BatchStatus> AwaitEnd(Cluster& cluster, uint32_t batch, const WaitObserver& observer,
                                     const std::function<bool()>& stop) {
  absl::Status listens = cluster.Listen();
  if (absl::IsCancelled(listens)) return BatchStatus();
  if (!listens.ok()) return listens;
  const Instant begun = Now();
  std::optional<BatchStatus> last;
  EverLonger pause;
  Outage outage("the controller", observer.on_outage);
  cluster.SetPatience(kRetryPatience);
  do {  // at least once, so that an ended batch never counts as timed out
    const absl::StatusOr<BatchStatus> status = StatusOfNew(cluster, batch);
    if (absl::IsCancelled(status.status())) break;
    if (absl::IsUnavailable(status.status())) {
      if (cluster.ShutdownHeard()) return ShutDownMeanwhile(batch, last, "wait");
      outage.OnSilence(Now());
      continue;
    }
    if (!status.ok()) return status.status();
    outage.OnAnswer();
    last = *status;
    if (last->ended() || Now() - begun > kStillAfter) observer.on_still(last->progress);
    if (last->ended() || stop()) break;
    WaitFor(pause.Next());
  } while (!stop());
  return last.value_or(BatchStatus());
}

absl::StatusOr<pb::BatchReport> AwaitReport(Cluster& cluster, uint32_t batch, bool ended) {
  const Instant deadline = Now() + kAccountsWait;
  for (EverLonger pause;; WaitFor(pause.Next())) {
    absl::StatusOr<pb::BatchReport> report = cluster.ReportOf(batch);
    if (!report.ok() || report->final() || Now() >= deadline) return report;
    if (!IsEnd(report->phase()) && !ended) return report;
  }
}

absl::Status CancelNew(Cluster& cluster, uint32_t batch) {
  absl::Status status = cluster.Cancel(batch).status();
  if (!absl::IsNotFound(status) || !AwaitKnown(cluster, batch).ok()) return status;
  return cluster.Cancel(batch).status();
}

absl::StatusOr<pb::CommandReply> CancelAndAwait(
    Cluster& cluster, uint32_t batch, const std::function<void(const std::string&)>& on_still,
    std::optional<Duration> grace) {
  const Instant begun = Now();
  bool has_explained = false;
  const auto keeps_waiting = [&](const pb::CommandReply& reply) {
    const Duration waited = Now() - begun;
    if (reply.done() || waited < kStillAfter) return true;
    const std::string why = FirstWaiting(reply);
    if (!why.empty() && !std::exchange(has_explained, true)) on_still(why);
    if (waited < kReceiptPatience) return true;
    if (!grace.has_value()) {
      grace =
          Micros(static_cast<int64_t>(AskForSpec(cluster, batch).value_or(pb::Spec()).grace_us()));
    }
    return waited - kReceiptPatience < *grace;
  };
  return RepeatUntilDone([&] { return cluster.Cancel(batch); }, keeps_waiting);
}

absl::StatusOr<pb::CommandReply> ShutDownAndAwait(Cluster& cluster, bool now,
                                                  const ReplyObserver& observer) {
  return RepeatUntilDone([&] { return cluster.Shutdown(now); }, observer);
}

}  // namespace fanmill::client
