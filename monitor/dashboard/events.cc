#include "monitor/dashboard/events.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace fanmill::dashboard {
namespace {

constexpr double kSameEventSeconds = 1;

}  // namespace

void EventLog::Add(Event event) {
  const bool is_known = std::ranges::any_of(events_, [&event](const Event& known) {
    return std::abs(known.at - event.at) < kSameEventSeconds && known.subject == event.subject &&
           known.text == event.text;
  });
  if (is_known) return;
  const auto place = std::ranges::upper_bound(events_, event.at, {}, &Event::at);
  events_.insert(place, std::move(event));
  if (events_.size() > kEventsMax) events_.erase(events_.begin());
}

}  // namespace fanmill::dashboard
