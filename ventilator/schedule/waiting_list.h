// WaitingList: the batches that bid for lanes in one call of Feeder::Feed. The batches of each
// owner stand together. A batch or an owner that was not in the last list catches up first. R162
#ifndef FANMILL_VENTILATOR_SCHEDULE_WAITING_LIST_H_
#define FANMILL_VENTILATOR_SCHEDULE_WAITING_LIST_H_

#include <cstdint>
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

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_WAITING_LIST_H_
