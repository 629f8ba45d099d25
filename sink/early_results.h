// EarlyResults: the results and output parts of batches whose stamps the sink does not know yet.
// They have overtaken the ventilator's BatchOpen, or belong to a lost batch. The oldest ones give
// way, and their workers send them again if they are wanted. R213
#ifndef FANMILL_SINK_EARLY_RESULTS_H_
#define FANMILL_SINK_EARLY_RESULTS_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <vector>

#include "lib/core/stamp.h"
#include "sink/commit.h"

namespace fanmill {

class EarlyResults {
 public:
  static constexpr uint64_t kBytesMax = 8 << 20;

  void Keep(const Wire& wire) {
    bytes_ += Commit::BytesOf(kept_.emplace_back(wire));
    for (; bytes_ > kBytesMax; kept_.pop_front()) bytes_ -= Commit::BytesOf(kept_.front());
  }

  // Removes the messages with this batch number, and returns them in their order.
  std::vector<Wire> Take(uint32_t batch) {
    std::vector<Wire> taken;
    std::erase_if(kept_, [&](const Wire& wire) {
      if (StampedBatch(*wire.envelope) != batch) return false;
      bytes_ -= Commit::BytesOf(taken.emplace_back(wire));
      return true;
    });
    return taken;
  }

 private:
  std::deque<Wire> kept_;
  uint64_t bytes_ = 0;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_EARLY_RESULTS_H_
