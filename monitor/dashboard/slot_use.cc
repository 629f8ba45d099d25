#include "monitor/dashboard/slot_use.h"

#include <algorithm>
#include <cmath>

namespace fanmill::dashboard {
namespace {

constexpr size_t kUsePointsMin = 20;  // a young batch keeps so many, and an older one half its life
constexpr size_t kUsePointsMax = 600;
constexpr double kUseWindowMin = 0.5;
constexpr double kReportDelay = 0.05;   // by which a reading may lack the newest tasks
constexpr double kAssumedChange = 0.4;  // of the slot time, while the past has no two halves

}  // namespace

void SlotUse::Add(const Reading& reading) {
  if (last_.slots == 0) {
    points_ = {PointBefore(reading)};
  } else if (reading.slots != last_.slots || reading.other_batches != last_.other_batches) {
    Restart();
  }
  last_ = reading;
  Point point{reading.elapsed, reading.worked, reading.others_worked};
  if (!points_.empty()) {
    const Point& before = points_.back();
    const double step = reading.elapsed - before.elapsed;
    if (step <= 0) return;
    point.offered = before.offered + step * reading.slots;
  }
  points_.push_back(point);
  while (points_.size() > kUsePointsMax ||
         (points_.size() > kUsePointsMin && points_.front().elapsed < point.elapsed / 2)) {
    points_.pop_front();
  }

  const Point& first = points_.front();
  const double window = point.elapsed - first.elapsed;
  const double worked = point.worked - first.worked;
  if (window < kUseWindowMin || worked <= 0) return;
  const Point& middle = points_[points_.size() / 2];
  const double extra = Extra(first, point);
  const bool has_halves = first.worked < middle.worked && middle.worked < point.worked;
  const double change = has_halves ? Extra(first, middle) - Extra(middle, point)
                                   : std::min(extra, kAssumedChange * (1 + extra));
  const double taken = point.others_worked - first.others_worked;
  estimate_.extra = extra;
  estimate_.error = std::hypot(change / 2, (1 + extra) * kReportDelay / window);
  estimate_.of_others = extra > 0 ? std::clamp(taken / (extra * worked), 0.0, 1.0) : 0;
}

void SlotUse::Restart() { points_.clear(); }

SlotUse::Point SlotUse::PointBefore(const Reading& first) {
  if (first.recent_busy <= 0) return {};
  return {first.elapsed - first.recent, first.worked - first.recent * first.recent_busy,
          first.others_worked - first.recent * first.others_busy};
}

double SlotUse::Extra(const Point& from, const Point& to) {
  return std::max(0.0, (to.offered - from.offered) / (to.worked - from.worked) - 1);
}

}  // namespace fanmill::dashboard
