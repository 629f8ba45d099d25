// EventLog: the newest things that happened in the cluster, in the order of time.
#ifndef FANMILL_MONITOR_DASHBOARD_EVENTS_H_
#define FANMILL_MONITOR_DASHBOARD_EVENTS_H_

#include <cstddef>
#include <string>
#include <vector>

namespace fanmill::dashboard {

inline constexpr size_t kEventsMax = 50;

// The sentence is `subject`, a space and `text`. Both may contain user data.
struct Event {
  double at = 0;
  std::string subject;
  std::string text;
  bool bad = false;
};

class EventLog {
 public:
  // Ignores an event that the log already has at about that time: reports repeat their events.
  void Add(Event event);
  const std::vector<Event>& events() const { return events_; }

 private:
  std::vector<Event> events_;
};

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_EVENTS_H_
