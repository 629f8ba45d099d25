// ThreadWaits: the time that the calling thread has spent on moving files and results, by cause.
// A submitter sends and receives in two threads, so each direction has its own sums. R275
#ifndef FANMILL_LIB_TRANSFER_THREAD_WAITS_H_
#define FANMILL_LIB_TRANSFER_THREAD_WAITS_H_

#include <cstdint>

#include "lib/core/instant.h"
#include "lib/os/clock.h"

namespace fanmill {

struct ThreadWaits {
  static ThreadWaits& Own() {
    thread_local ThreadWaits waits;
    return waits;
  }

  void AddLink(Duration wait, uint64_t bytes) {
    link += wait;
    link_bytes += bytes;
  }
  Duration sum() const { return link + disk + other; }
  ThreadWaits Since(const ThreadWaits& before) const {
    return {link - before.link, disk - before.disk, other - before.other, ignored - before.ignored,
            link_bytes - before.link_bytes};
  }

  Duration link{0};     // large requests to the sink
  Duration disk{0};     // writes and syncs on this machine
  Duration other{0};    // such as hashing, round trips and the sink's commits
  Duration ignored{0};  // The cluster had no room, so the submitter was not the limit.
  uint64_t link_bytes = 0;
};

// Adds its lifetime to one cause, except for the waits that were added meanwhile.
class TimedWait {
 public:
  explicit TimedWait(Duration ThreadWaits::*cause) : cause_(cause) {}
  TimedWait(const TimedWait&) = delete;
  TimedWait& operator=(const TimedWait&) = delete;
  ~TimedWait() { ThreadWaits::Own().*cause_ += UncountedNow() - began_; }

  void Ignore() { cause_ = &ThreadWaits::ignored; }

 private:
  static Instant UncountedNow() {
    return Now() - ThreadWaits::Own().sum() - ThreadWaits::Own().ignored;
  }

  Duration ThreadWaits::*cause_;
  const Instant began_ = UncountedNow();
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_THREAD_WAITS_H_
