// StoreOutage: the reason why the transfers of a batch wait for an object store. They repeat it
// while they wait, so it ends by itself. Thread-safe. R224
#ifndef FANMILL_WORKER_FILES_STORE_OUTAGE_H_
#define FANMILL_WORKER_FILES_STORE_OUTAGE_H_

#include <mutex>
#include <string>
#include <string_view>

#include "lib/core/instant.h"

namespace fanmill {

class StoreOutage {
 public:
  // Each transfer may name its own object. The first reason stays while it holds, because commands
  // print every change.
  void Note(Instant now, std::string_view why) {
    const std::lock_guard lock(mutex_);
    if (why != why_ && now < noted_ + kLasts / 2) return;
    why_ = why;
    noted_ = now;
  }
  // Returns "" if no transfer waits.
  std::string Why(Instant now) const {
    const std::lock_guard lock(mutex_);
    return now < noted_ + kLasts ? why_ : "";
  }

 private:
  static constexpr Duration kLasts = Seconds(2);

  mutable std::mutex mutex_;
  std::string why_;
  Instant noted_ = Instant::min();
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_STORE_OUTAGE_H_
