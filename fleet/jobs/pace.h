// Pace: how long the tasks of a batch take, judged by how often one ends. The batch's mean run time
// misses the tasks that still run, and quick tasks end first. Pure.
#ifndef FANMILL_FLEET_JOBS_PACE_H_
#define FANMILL_FLEET_JOBS_PACE_H_

#include <algorithm>
#include <cstdint>
#include <utility>

#include "lib/client/status.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

class Pace {
 public:
  // `running`: its tasks at the moment. `passed`: since the last call.
  void See(const pb::BatchProgress& batch, uint64_t running, bool has_waiting, Duration passed) {
    has_new_success_ = std::exchange(ok_, batch.ok()) < batch.ok();
    const uint64_t ended = client::EndedOf(batch);
    if (std::exchange(ended_, ended) != ended) without_end_ = Duration{0};
    if (batch.outstanding() > 0) without_end_ += passed;
    if (!has_waiting || ended < ended_before_) {
      last_cost_ = Duration{0};
      return BeginPeriod();
    }
    if (running == 0) return;
    period_ += passed;
    busy_ += passed * static_cast<int64_t>(running);
    if (period_ < kPeriod) return;
    const auto ends = static_cast<int64_t>(std::max<uint64_t>(ended - ended_before_, 1));
    last_cost_ = std::min(busy_ / ends, kPeriod);
    BeginPeriod();
  }

  // Returns the time that a task takes at least, or 0 if it is too early to tell.
  Duration Cost() const {
    return without_end_ >= kLongFrom ? std::max(without_end_, kPeriod) : last_cost_;
  }
  // Returns how long tasks have been running since the last one ended.
  Duration without_end() const { return without_end_; }
  bool has_new_success() const { return has_new_success_; }

 private:
  static constexpr Duration kPeriod = Seconds(60);
  static constexpr Duration kLongFrom = Seconds(45);

  void BeginPeriod() {
    period_ = busy_ = Duration{0};
    ended_before_ = ended_;
  }

  uint64_t ok_ = 0;
  bool has_new_success_ = false;
  uint64_t ended_ = 0;
  Duration without_end_{0};
  Duration period_{0};  // in which tasks have both run and waited
  Duration busy_{0};    // the sum of the tasks' times in it
  uint64_t ended_before_ = 0;
  Duration last_cost_{0};  // of a task in the last whole period
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_PACE_H_
