// BookClock: the clock of all parts of the controller. Unlike the event loop's clock, it includes
// the machine's sleep. It also places the times of earlier processes, which may lie below zero. R91
#ifndef FANMILL_CONTROLLER_BOOK_BOOK_CLOCK_H_
#define FANMILL_CONTROLLER_BOOK_BOOK_CLOCK_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "lib/core/local.h"
#include "lib/core/machine_clock.h"

namespace fanmill::control {

class BookClock {
 public:
  BookClock(MachineClock machine, pb::Moment last_alive)
      : machine_(machine), last_alive_(std::move(last_alive)), slept_(machine.Slept()) {}

  // Advances the clock by the machine's sleep since the last call, and returns that time.
  Duration TakeSleep();
  Instant FromLoop(Instant at) const { return at + slept_; }
  Instant ToLoop(Instant at) const { return at == kNever ? kNever : at - slept_; }

  pb::Moment MomentOf(Instant at) const { return machine_.MomentOf(ToLoop(at)); }
  // Returns 0 without a wall clock.
  uint64_t UnixUs(Instant at) const { return static_cast<uint64_t>(MomentOf(at).unix_us()); }

  // These two return the time of a recovered row, or kNever if it is unknown. The row of an older
  // version has only the event loop's time.
  Instant Recover(Instant now, const pb::Moment& moment);
  Instant RecoverOld(Instant now, uint64_t boot, uint64_t loop_us) const;

  // Returns the last sign of life of the previous controller, or `now` if the book has no time.
  Instant DownSince(Instant now) const;
  // Returns true if the newest recovered time belongs to another boot.
  bool has_rebooted() const { return has_rebooted_; }

 private:
  std::optional<Duration> AgeOf(const pb::Moment& moment, const pb::Moment& present) const;

  const MachineClock machine_;
  const pb::Moment last_alive_;
  Duration slept_;
  std::optional<Instant> newest_;
  bool has_rebooted_ = false;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BOOK_BOOK_CLOCK_H_
