// LinkMeter: measures for how long this process has waited for large requests to the sink's store.
// Waits that overlap count once. A reply does not wait for a commit (R179), and a thread that reads
// or writes a file does not wait for a reply, so the time is not that of a disk. Thread-safe.
#ifndef FANMILL_LIB_TRANSFER_LINK_METER_H_
#define FANMILL_LIB_TRANSFER_LINK_METER_H_

#include <algorithm>
#include <cstdint>
#include <mutex>

#include "lib/core/instant.h"

namespace fanmill {

class LinkMeter {
 public:
  struct Reading {
    Duration waited{0};
    uint64_t bytes = 0;
  };

  // All connections of a process share one link.
  static LinkMeter& OfProcess() {
    static LinkMeter meter;
    return meter;
  }

  // Call it at the end of the wait.
  void Add(Instant began, Instant ended, uint64_t bytes) {
    const std::lock_guard lock(mutex_);
    sum_.bytes += bytes;
    if (ended <= counted_until_) return;
    sum_.waited += ended - std::max(began, counted_until_);
    counted_until_ = ended;
  }
  Reading Read() const {
    const std::lock_guard lock(mutex_);
    return sum_;
  }

 private:
  mutable std::mutex mutex_;
  Reading sum_;
  Instant counted_until_{};
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_LINK_METER_H_
