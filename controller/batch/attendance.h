// Attendance: when one worker came to a running batch, and when and how it went away. It provides
// the events of the batch's report, and decides nothing. R144
#ifndef FANMILL_CONTROLLER_BATCH_ATTENDANCE_H_
#define FANMILL_CONTROLLER_BATCH_ATTENDANCE_H_

#include <string>

#include "controller/membership.h"
#include "lib/core/instant.h"
#include "proto/fanmill.pb.h"

namespace fanmill::control {

inline constexpr int kEventsMax = 64;  // in one report

// A moment that is not known is kNever, and yields no event.
class Attendance {
 public:
  explicit Attendance(Instant joined = kNever) : joined_(joined) {}

  // The worker left, died or fell silent. If it was silent before, that earlier time stays.
  void RecordAway(const Member& worker, Instant at);
  // The worker counts as silent, unless it is away already.
  void RecordSilence(Instant at);
  // The worker is live again, so its silence is no event.
  void RecordReturn() { away_ = kNever; }
  Instant away() const { return away_; }

  // Sets the times of `worker` and adds its events to `report`, if they lie between `start` and
  // `end`.
  void Describe(Instant start, Instant end, pb::WorkerReport& worker,
                pb::BatchReport& report) const;

 private:
  Instant joined_;
  Instant away_ = kNever;
  pb::WorkerEvent::Kind how_ = pb::WorkerEvent::LEFT;
  std::string death_;
};

// Sorts the events by time. Above kEventsMax, it keeps deaths and silences before all others.
void OrderEvents(pb::BatchReport& report);

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_ATTENDANCE_H_
