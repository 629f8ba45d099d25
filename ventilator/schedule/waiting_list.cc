#include "ventilator/schedule/waiting_list.h"

#include <algorithm>
#include <utility>

namespace fanmill::ventilator {

void WaitingList::Begin() {
  ++number_;
  has_shrunk_ = false;
  owners_.clear();
}

void WaitingList::Add(Instant now, BatchShares& batch) {
  const uint64_t previous = number_ - 1;
  OwnerShares& owner = *batch.owner;
  if (owner.listed != number_) {
    if (std::exchange(owner.listed, number_) != previous) owner.CatchUp(now);
    owner.waiting.clear();
    owners_.push_back(&owner);
  }
  const int32_t priority = batch.batch->spec.priority();
  if (owner.waiting.empty() || priority > owner.highest_priority) {
    owner.highest_priority = priority;
    owner.highest_batch = batch.batch->id;
  }
  owner.waiting.push_back(&batch);
  batch.is_new = std::exchange(batch.listed, number_) != previous;
  if (!batch.is_new) return;
  batch.CatchUp(now);
  batch.waits_since = now;
}

void WaitingList::Finish(Sharer& cluster) {
  batches_.clear();
  cluster.members = std::max<size_t>(owners_.size(), 1);
  for (OwnerShares* owner : owners_) {
    owner->members = owner->waiting.size();
    batches_.insert(batches_.end(), owner->waiting.begin(), owner->waiting.end());
  }
}

void WaitingList::Remove(BatchShares& batch) {
  batch.listed = 0;
  batch.scarce.clear();
  std::erase(batches_, &batch);
  has_shrunk_ = true;
}

}  // namespace fanmill::ventilator
