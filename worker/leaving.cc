#include "worker/leaving.h"

#include <algorithm>

namespace fanmill::worker {

bool Leaving::Obey(Instant now, pb::Wish wish, bool cluster, uint64_t generation) {
  if (wish == pb::RUN) return false;
  uint64_t& known = cluster ? cluster_generation_ : worker_generation_;
  known = std::max(known, generation);
  if (wish <= wish_) return false;
  wish_ = wish;
  if (wish == pb::KILL) give_up_results_at_ = now + leave_after_;
  return true;
}

void Leaving::Leave(Instant now) {
  if (!left_at_.has_value()) left_at_ = now;
}

void Leaving::Tick(Instant now) {
  if (now >= give_up_results_at_) {
    gave_up_results_ = true;
    give_up_results_at_ = kNever;
  }
  if (left_at_.has_value() && now >= *left_at_ + leave_after_) gone_ = true;
}

Instant Leaving::NextDeadline() const {
  if (!left_at_.has_value()) return give_up_results_at_;
  return gone_ ? kNever : *left_at_ + leave_after_;
}

void Leaving::AddReceipts(pb::Heartbeat& heartbeat) const {
  if (!leaving() || !clean_) return;
  for (const uint64_t generation : {cluster_generation_, worker_generation_}) {
    if (generation != 0) heartbeat.add_receipts()->set_generation(generation);
  }
  // R103: who leaves of its own accord gives its word too, in case a wish is under way.
  if (cluster_generation_ == 0 && worker_generation_ == 0) heartbeat.add_receipts();
}

}  // namespace fanmill::worker
