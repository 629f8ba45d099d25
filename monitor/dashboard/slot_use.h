// SlotUse: how much slot time a batch needs beside its run time, measured over its recent past.
// That time goes to other batches, and to the gaps between two tasks.
#ifndef FANMILL_MONITOR_DASHBOARD_SLOT_USE_H_
#define FANMILL_MONITOR_DASHBOARD_SLOT_USE_H_

#include <deque>

namespace fanmill::dashboard {

class SlotUse {
 public:
  struct Reading {
    double elapsed = 0;        // since the batch's START
    double worked = 0;         // run time of all its attempts, also of the running ones
    double others_worked = 0;  // the same of the other running batches
    double slots = 0;
    int other_batches = 0;
    // Only the first reading needs these: the slots that the batch and the others have kept busy in
    // the last `recent` seconds. Without them, the past begins at the START.
    double recent = 0, recent_busy = 0, others_busy = 0;
  };
  struct Estimate {
    double extra = 0;      // slot time for each second of run time, without that second
    double error = 0;      // standard deviation of `extra`
    double of_others = 0;  // the share of `extra` that other batches take
  };

  void Add(const Reading& reading);
  // The past ends here, for example at an outage. The estimate stays until there is a new one.
  void Restart();
  const Estimate& estimate() const { return estimate_; }

 private:
  struct Point {
    double elapsed = 0, worked = 0, others_worked = 0;
    double offered = 0;  // slot time since the first point
  };
  static Point PointBefore(const Reading& first);
  static double Extra(const Point& from, const Point& to);

  std::deque<Point> points_;
  Reading last_;
  Estimate estimate_;
};

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_SLOT_USE_H_
