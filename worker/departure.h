// Departure: when a worker leaves without a request from the cluster (R130). It only watches the
// time. The session then drains, or stops its tasks, as it does after a stop signal.
#ifndef FANMILL_WORKER_DEPARTURE_H_
#define FANMILL_WORKER_DEPARTURE_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "lib/core/duration_text.h"
#include "lib/core/instant.h"
#include "proto/fanmill.pb.h"

namespace fanmill::worker {

// Each is a time after which the worker leaves, or kForever.
struct DepartureOptions {
  static constexpr Duration kForever = Duration::max();

  Duration controller_timeout = kForever;  // without a message from the controller or ventilator
  Duration idle_timeout = kForever;        // without a task
  Duration drain_timeout = kForever;       // with running tasks, after a stop signal
  Duration lifetime = kForever;            // in any case
};

// Returns the lifetime of a worker whose job ends in `seconds_left`. The worker needs the last
// minute to end its tasks or to return them.
inline Duration LifetimeInJob(Duration lifetime, int64_t seconds_left) {
  constexpr int64_t kSecondsNeeded = 60;
  constexpr int64_t kSecondsMax = int64_t{100} * 366 * 24 * 3600;
  return std::min(lifetime, Seconds(std::clamp<int64_t>(seconds_left, kSecondsNeeded, kSecondsMax) -
                                    kSecondsNeeded));
}

class Departure {
 public:
  struct Reason {
    v1::Wish wish = v1::RUN;  // DRAIN, KILL, or RUN if nothing is due
    std::string text;
  };

  explicit Departure(const DepartureOptions& options) : options_(options) {}

  void Start(Instant now) {
    lost_at_ = After(now, options_.controller_timeout);
    idle_at_ = After(now, options_.idle_timeout);
    end_at_ = After(now, options_.lifetime);
  }

  // A message came from the controller or the ventilator.
  void OnMessage(Instant now) {
    if (!is_lost_) lost_at_ = After(now, options_.controller_timeout);
  }

  // Whether the worker holds tasks, or results that are not durable.
  void SetBusy(Instant now, bool busy) {
    if (std::exchange(is_busy_, busy) == busy) return;
    idle_at_ = busy ? kNever : After(now, options_.idle_timeout);
  }

  void OnStopSignal(Instant now) {
    stop_at_ = std::min(stop_at_, After(now, options_.drain_timeout));
  }

  // The process did not run for `pause`, so it could neither receive messages nor work (R55).
  void ExtendDeadlines(Duration pause) {
    lost_at_ = After(lost_at_, pause);
    idle_at_ = After(idle_at_, pause);
  }

  // Returns a reason that is due. Returns each reason once.
  Reason TakeDue(Instant now) {
    const auto is_due = [now](Instant& at) {
      const bool due = now >= at;
      if (due) at = kNever;
      return due;
    };
    if (is_due(lost_at_)) {
      is_lost_ = true;
      return {v1::KILL, "no message from the controller or the ventilator for " +
                            FormatDuration(options_.controller_timeout) +
                            " (--controller-timeout)"};
    }
    if (is_due(stop_at_)) {
      return {v1::KILL, "tasks still ran " + FormatDuration(options_.drain_timeout) +
                            " after the stop signal (--drain-timeout)"};
    }
    if (is_due(end_at_)) return {v1::DRAIN, "its --lifetime is over"};
    if (is_due(idle_at_)) {
      return {v1::DRAIN,
              "no task for " + FormatDuration(options_.idle_timeout) + " (--idle-timeout)"};
    }
    return {};
  }

  Instant NextDeadline() const { return std::min({lost_at_, idle_at_, stop_at_, end_at_}); }

  bool is_lost() const { return is_lost_; }  // the controller timeout is over

 private:
  const DepartureOptions options_;
  Instant lost_at_ = kNever;
  Instant idle_at_ = kNever;
  Instant stop_at_ = kNever;
  Instant end_at_ = kNever;
  bool is_busy_ = false;
  bool is_lost_ = false;
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_DEPARTURE_H_
