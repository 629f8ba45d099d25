// Congestion: what the living workers have lately shown of full links. Such a link drops packets,
// and TCP doubles its wait after each lost repetition. A late answer therefore predicts much later
// ones, also from other workers. R254
#ifndef FANMILL_VENTILATOR_LANES_CONGESTION_H_
#define FANMILL_VENTILATOR_LANES_CONGESTION_H_

#include <algorithm>

#include "lib/core/instant.h"

namespace fanmill::ventilator {

class Congestion {
 public:
  static constexpr Duration kUsualDelay = Seconds(1);

  // A worker that is moving payload has answered after more than kUsualDelay.
  void OnAnswer(Instant now, Duration delay) {
    const Duration patience = std::min((delay - kUsualDelay) * kFactor, kPatienceMax);
    OnFullLink(now);
    patience_ = std::max(patience_, patience);
    late_at_ = now;
  }
  // A backlog of results is moving.
  void OnFullLink(Instant now) {
    patience_ = Patience(now);
    full_at_ = now;
  }

  bool IsRecent(Instant now) const { return full_at_ != Instant{} && now <= full_at_ + kRecovery; }
  // Returns how much longer than usual a living worker may be silent.
  Duration Patience(Instant now) const {
    const bool has_ended = !IsRecent(now) || now > late_at_ + kPatienceMax;
    return has_ended ? Duration{0} : patience_;
  }
  // Returns true if a stall has lasted for `span` while no link was full, or far longer in any
  // case.
  bool HasStalledFor(Instant now, Instant since, Duration span) const {
    return now >= After(std::clamp(full_at_, since, After(since, 2 * kPatienceMax)), span);
  }

 private:
  static constexpr int kFactor = 32;
  static constexpr Duration kPatienceMax = Seconds(120);
  static constexpr Duration kRecovery = Seconds(30);  // A worker may have to connect again.

  Duration patience_{0};
  Instant late_at_{};
  Instant full_at_{};
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_CONGESTION_H_
