// Poller: calls a function when a descriptor is ready or a time has come. A turn costs only as much
// as its events, however many descriptors wait. It belongs to one thread.
#ifndef FANMILL_LIB_OS_POLLER_H_
#define FANMILL_LIB_OS_POLLER_H_

#include <cstdint>
#include <functional>
#include <set>
#include <unordered_map>
#include <utility>

#include "lib/core/instant.h"
#include "lib/os/file.h"

namespace fanmill {

class Watch;

class Poller {
 public:
  Poller();
  // Waits for the next events, and calls their functions.
  void Turn();

 private:
  friend class Watch;
  int PatienceMs() const;
  void Call(uint64_t id, uint32_t events);

  FileDescriptor epoll_;
  uint64_t last_id_ = 0;
  std::unordered_map<uint64_t, Watch*> watches_;
  std::set<std::pair<Instant, uint64_t>> alarms_;
};

// One function of a poller. The function may destroy any watch, also its own.
class Watch {
 public:
  // Receives the events of epoll(7), or 0 at an alarm.
  using Handler = std::function<void(uint32_t events)>;
  static constexpr int kNoDescriptor = -1;

  // Waits until `fd` is readable. The poller and the descriptor outlive the watch.
  Watch(Poller& poller, int fd, Handler handler);
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;
  ~Watch();

  // Waits for these events of epoll(7) instead.
  void Await(uint32_t events);
  // Sets the alarm, unless it is set to an earlier time.
  void CallAt(Instant at);

 private:
  friend class Poller;
  void Control(int operation);

  Poller& poller_;
  const uint64_t id_;
  const int fd_;
  const Handler handler_;
  uint32_t events_;
  Instant alarm_ = kNever;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_POLLER_H_
