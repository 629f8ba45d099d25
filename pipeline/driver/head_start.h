// HeadStart: keeps the slots of the highest ranks free while their large inputs are sent. The
// batches send side by side, so the small tasks of another stage would take all slots. Thread-safe.
#ifndef FANMILL_PIPELINE_DRIVER_HEAD_START_H_
#define FANMILL_PIPELINE_DRIVER_HEAD_START_H_

#include <atomic>

#include "lib/core/instant.h"

namespace fanmill::pipeline {

class HeadStart {
 public:
  explicit HeadStart(Instant now) : deadline_(now + kPatience) {}

  void AddLeader() { ++unsent_; }
  void OnLeaderSent(Instant now) {
    sent_at_ = now;
    --unsent_;
  }
  bool IsOver(Instant now) const {
    return now >= deadline_ || (unsent_ == 0 && now >= sent_at_.load() + kBatchStart);
  }

 private:
  static constexpr Duration kPatience = Seconds(2);
  static constexpr Duration kBatchStart = Millis(50);  // The leader's batch may be new.

  const Instant deadline_;
  std::atomic<Instant> sent_at_{};
  std::atomic<int> unsent_ = 0;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_HEAD_START_H_
