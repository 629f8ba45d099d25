// BegunBatches: finds the batches that have begun here, and that the controller no longer lists. A
// batch that has not begun may be forming, and a restarted controller learns of it later. R69
#ifndef FANMILL_SINK_BEGUN_BATCHES_H_
#define FANMILL_SINK_BEGUN_BATCHES_H_

#include <cstdint>
#include <vector>

#include "absl/container/btree_set.h"
#include "lib/core/member.h"
#include "lib/core/range_set.h"
#include "sink/batches.h"

namespace fanmill {

class BegunBatches {
 public:
  BegunBatches(const Member& member, Batches& batches) : member_(member), batches_(batches) {}

  void Add(Batch& batch);
  // Reads the member's new state.
  void OnState();
  // Returns true if the batch has ended according to the controller.
  bool IsGone(const Batch& batch) const;
  // Returns the begun batches that are gone, and are neither closed nor closing.
  std::vector<Batch*> FindGone();

 private:
  const Member& member_;
  Batches& batches_;
  RangeSet may_run_;                 // according to the controller's state
  absl::btree_set<uint32_t> begun_;  // until they are closed
};

}  // namespace fanmill

#endif  // FANMILL_SINK_BEGUN_BATCHES_H_
