#include "controller/book/book_clock.h"

#include <algorithm>

namespace fanmill::control {

Duration BookClock::TakeSleep() {
  constexpr Duration kSleepMin = Millis(10);  // Less is an error of the measurement.
  const Duration sleep = machine_.Slept() - slept_;
  if (sleep < kSleepMin) return Duration{0};
  slept_ += sleep;
  return sleep;
}

Instant BookClock::Recover(Instant now, const pb::Moment& moment) {
  const pb::Moment present = MomentOf(now);
  const std::optional<Duration> age = AgeOf(moment, present);
  if (!age.has_value()) return kNever;
  const Instant at = now - *age;
  if (at >= newest_.value_or(at)) {
    newest_ = at;
    has_rebooted_ = moment.boot() != present.boot();
  }
  return at;
}

Instant BookClock::RecoverOld(Instant now, uint64_t boot, uint64_t loop_us) const {
  const bool is_known = boot != 0 && boot == machine_.boot &&
                        std::cmp_less_equal(loop_us, ToLoop(now).time_since_epoch().count());
  return is_known ? FromLoop(Instant(Micros(static_cast<int64_t>(loop_us)))) : kNever;
}

Instant BookClock::DownSince(Instant now) const {
  if (!newest_.has_value()) return now;
  const std::optional<Duration> age = AgeOf(last_alive_, MomentOf(now));
  return age.has_value() ? std::max(*newest_, now - *age) : *newest_;
}

// The wall clock measures only the gap between two boots. If it has gone back, the gap is zero.
std::optional<Duration> BookClock::AgeOf(const pb::Moment& moment,
                                         const pb::Moment& present) const {
  const std::optional<Duration> lived = TimeBetween(moment, last_alive_);
  if (IsSameBoot(moment, present) || !lived.has_value()) return TimeBetween(moment, present);
  return *lived + TimeBetween(last_alive_, present).value_or(Duration{0});
}

}  // namespace fanmill::control
