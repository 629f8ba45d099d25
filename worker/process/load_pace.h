// LoadPace decides how long the sampler of the load sleeps between two rounds. It is pure. R271
#ifndef FANMILL_WORKER_PROCESS_LOAD_PACE_H_
#define FANMILL_WORKER_PROCESS_LOAD_PACE_H_

#include <algorithm>
#include <cstdint>

#include "lib/core/instant.h"

namespace fanmill {

class LoadPace {
 public:
  // Takes the CPU time of a round.
  void NoteRound(Duration cost) { cost_ += (cost - cost_) / 8; }

  // Returns the mean gap before the next round. It grows with the age of the youngest batch, which
  // has enough samples then. Any thread of the host may belong to another worker, so the sampler
  // takes at most the share of a CPU that each of them could have.
  Duration Gap(Duration age, int64_t threads_per_cpu) const {
    const Duration cost = std::max(cost_, kGapMin / kGapPerCost);
    return std::max(std::min(age / kAgePerGap, kGapMax),
                    cost * std::max(kGapPerCost, threads_per_cpu));
  }

 private:
  static constexpr Duration kGapMin = Millis(25);
  static constexpr Duration kGapMax = Millis(250);
  static constexpr int64_t kAgePerGap = 100;
  static constexpr int64_t kGapPerCost = 200;  // The rounds take 0.5 % of one CPU.

  Duration cost_{0};  // It is an average, so that a gap does not depend on the last sample.
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_LOAD_PACE_H_
