#include "lib/client/await.h"

#include <algorithm>
#include <optional>

#include "lib/client/connection.h"
#include "lib/client/value_reader.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::client {
namespace {

constexpr Duration kAccountsWait = Seconds(3);
constexpr Duration kEndCommitWait = Seconds(10);
constexpr int kAwaitedEndsMax = 3;
constexpr Duration kReceiptPatience = Seconds(20);  // in addition to the grace

// The second case is a controller that has restarted and has no list of batches yet.
bool MayLearnOfBatch(const absl::Status& status) {
  return absl::IsNotFound(status) || absl::IsFailedPrecondition(status);
}

// A disk that hangs must not delay each later command.
bool IsRecordingEnd(const pb::BatchState& state) {
  return state.phase() == pb::RUNNING && state.ended() &&
         std::cmp_less(state.end_age_us(), kEndCommitWait.count());
}

absl::StatusOr<pb::Spec> AskForSpec(Cluster& cluster, uint32_t batch) {
  const BriefPatience patience(cluster, kRetryPatience);
  return ValueReader(cluster, batch).ReadSpec();
}

// A worker sends its receipt after the upload, which may take any time. R292
bool MayBeUploading(const pb::Spec& spec, const pb::CommandReply& reply) {
  const auto is_awaited = [](const pb::Member& member) {
    return member.role() == pb::WORKER && !member.confirmed() && !member.gone();
  };
  return (spec.files().has_checkpoints() || !spec.files().returned_failed().empty()) &&
         std::ranges::any_of(reply.members(), is_awaited);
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

BriefPatience::BriefPatience(Cluster& cluster, Duration patience)
    : cluster_(cluster), before_(cluster.connection().options().patience) {
  cluster.SetPatience(patience);
}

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

void AwaitRecordedEnds(Cluster& cluster, pb::CommandReply& status) {
  const BriefPatience patience(cluster);
  const Instant deadline = Now() + kEndCommitWait;
  int awaited = 0;
  for (int i = std::min(status.states_size(), status.batches_size()) - 1; i >= 0; --i) {
    if (IsRecordingEnd(status.states(i)) && ++awaited > kAwaitedEndsMax) return;
    for (EverLonger pause; IsRecordingEnd(status.states(i)) && Now() < deadline;) {
      WaitFor(pause.Next());
      const absl::StatusOr<pb::CommandReply> reply = cluster.Status(status.states(i).batch());
      if (!reply.ok() || reply->states().empty() || reply->batches().empty()) return;
      *status.mutable_states(i) = reply->states(0);
      *status.mutable_batches(i) = reply->batches(0);
    }
  }
}

absl::StatusOr<pb::BatchReport> AwaitReport(Cluster& cluster, uint32_t batch, bool ended) {
  const Instant began = Now();
  for (EverLonger pause;; WaitFor(pause.Next())) {
    absl::StatusOr<pb::BatchReport> report = cluster.ReportOf(batch);
    if (!report.ok() || report->final()) return report;
    const bool is_ending = report->summary().closed() && !IsEnd(report->phase());
    if (!is_ending && !IsEnd(report->phase()) && !ended) return report;
    if (Now() - began >= (is_ending ? kEndCommitWait : kAccountsWait)) return report;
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
  bool has_named_upload = false;
  std::optional<pb::Spec> spec;
  const auto keeps_waiting = [&](const pb::CommandReply& reply) {
    const Duration waited = Now() - begun;
    if (reply.done() || waited < kStillAfter) return true;
    const std::string why = FirstWaiting(reply);
    if (!why.empty() && !std::exchange(has_explained, true)) on_still(why);
    if (waited < kReceiptPatience) return true;
    if (!spec.has_value()) spec = AskForSpec(cluster, batch).value_or(pb::Spec());
    if (waited - kReceiptPatience < grace.value_or(Micros(static_cast<int64_t>(spec->grace_us()))))
      return true;
    if (!MayBeUploading(*spec, reply)) return false;
    if (!std::exchange(has_named_upload, true))
      on_still("waiting for the workers to upload the files of the stopped tasks");
    return true;
  };
  return RepeatUntilDone([&] { return cluster.Cancel(batch); }, keeps_waiting);
}

absl::StatusOr<pb::CommandReply> ShutDownAndAwait(Cluster& cluster, bool now,
                                                  const ReplyObserver& observer) {
  return RepeatUntilDone([&] { return cluster.Shutdown(now); }, observer);
}

}  // namespace fanmill::client
