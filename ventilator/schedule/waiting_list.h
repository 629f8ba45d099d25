// WaitingList: the batches that bid for lanes in one call of Feeder::Feed. The batches of each
// owner stand together. A batch or an owner that was not in the last list catches up first. R162
#ifndef FANMILL_VENTILATOR_SCHEDULE_WAITING_LIST_H_
#define FANMILL_VENTILATOR_SCHEDULE_WAITING_LIST_H_

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "ventilator/lanes/shares.h"

namespace fanmill::ventilator {

class WaitingList {
 public:
  // These three make the next list.
  void Begin();
  void Add(Instant now, BatchShares& batch);
  void Finish(Sharer& cluster);

  void Remove(BatchShares& batch);

  const std::vector<BatchShares*>& all() const { return batches_; }
  bool empty() const { return batches_.empty(); }
  size_t size() const { return batches_.size(); }
  bool Has(const BatchShares& batch) const { return batch.listed == number_; }
  bool has_shrunk() const { return has_shrunk_; }  // since Begin

 private:
  std::vector<BatchShares*> batches_;
  std::vector<OwnerShares*> owners_;
  uint64_t number_ = 1;
  bool has_shrunk_ = false;
};

// These run for each message, so they are inline.
inline void WaitingList::Begin() {
  ++number_;
  has_shrunk_ = false;
  owners_.clear();
}

inline void WaitingList::Add(Instant now, BatchShares& batch) {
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

inline void WaitingList::Finish(Sharer& cluster) {
  batches_.clear();
  cluster.members = std::max<size_t>(owners_.size(), 1);
  for (OwnerShares* owner : owners_) {
    owner->members = owner->waiting.size();
    batches_.insert(batches_.end(), owner->waiting.begin(), owner->waiting.end());
  }
}

inline void WaitingList::Remove(BatchShares& batch) {
  batch.listed = 0;
  batch.scarce.clear();
  std::erase(batches_, &batch);
  has_shrunk_ = true;
}

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_WAITING_LIST_H_
