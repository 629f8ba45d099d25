#include "cli/batch/temporary_batch.h"

#include <algorithm>
#include <string>

#include "batch/output/returned_files.h"
#include "batch/submit/ready_offers.h"
#include "batch/submit/steering.h"
#include "cli/batch/batch_progress.h"
#include "lib/os/clock.h"

namespace fanmill::cli {
namespace {

constexpr Duration kTemporaryLookEvery = Millis(500);
// A suitable worker may be joining, or be out of contact for a while.
constexpr Duration kSuitableWorkerPatience = Seconds(30);

}  // namespace

TemporaryBatch::TemporaryBatch(client::Cluster& cluster, uint32_t batch, Watch& watch)
    : cluster_(cluster), batch_(batch) {
  watch.reword = [this](const pb::BatchProgress&) {
    return is_paused_ ? "waiting for the running tasks"
                      : WaitingWithoutAdvice(cluster_.Status(batch_).value_or(pb::CommandReply()));
  };
  watch.on_result = [this, files = watch.files](const client::Result& result) {
    if (files->has_set_aside() && !is_paused_) {
      is_paused_ = Steering(cluster_, batch_, pb::SteerBatch::PAUSE).Request().ok();
    }
  };
  watch.on_idle = [this](bool) { return OnIdle(); };
  watch.no_more = [this] { return has_stopped_; };
}

absl::Status TemporaryBatch::OnIdle() {
  if (Now() < look_at_) return absl::OkStatus();
  look_at_ = Now() + kTemporaryLookEvery;
  const absl::StatusOr<pb::CommandReply> status = cluster_.Status(batch_);
  if (!status.ok() || status->batches().empty()) return absl::OkStatus();
  has_stopped_ = is_paused_ && status->batches(0).paused() && status->batches(0).outstanding() == 0;
  return CheckWorkers(*status);
}

// The cluster itself reports the loss of all workers.
absl::Status TemporaryBatch::CheckWorkers(const pb::CommandReply& status) {
  const pb::BatchProgress& batch = status.batches(0);
  const bool is_unsuited = batch.wait_kind() == pb::WAIT_NO_WORKER && batch.outstanding() == 0 &&
                           std::ranges::any_of(status.members(), client::IsReadyWorker);
  unsuited_since_ = is_unsuited ? std::min(unsuited_since_, Now()) : kNever;
  if (!is_unsuited) return absl::OkStatus();
  const std::string unmet = ReadyOffers(status).WhyNoneSuits(batch);
  if (!unmet.empty() && !batch.started() &&
      std::ranges::none_of(status.members(), client::IsJoiningWorker)) {
    return absl::InvalidArgumentError("no host can run the tasks: " + unmet +
                                      ". Ask for less, or name another host");
  }
  if (Now() - unsuited_since_ < kSuitableWorkerPatience) return absl::OkStatus();
  return absl::FailedPreconditionError("the run cannot finish: " +
                                       (unmet.empty() ? batch.waiting() : unmet));
}

}  // namespace fanmill::cli
