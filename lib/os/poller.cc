#include "lib/os/poller.h"

#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <vector>

#include "lib/core/check.h"
#include "lib/os/clock.h"

namespace fanmill {

Poller::Poller() : epoll_(epoll_create1(EPOLL_CLOEXEC)) { FANMILL_CHECK(epoll_.get() >= 0); }

void Poller::Turn() {
  std::array<epoll_event, 256> events;
  const int count = epoll_wait(epoll_.get(), events.data(), events.size(), PatienceMs());
  FANMILL_CHECK(count >= 0 || errno == EINTR);
  for (int i = 0; i < count; ++i) Call(events[i].data.u64, events[i].events);

  std::vector<uint64_t> due;  // alarms that these calls set wait for the next turn
  for (const Instant now = Now(); !alarms_.empty() && alarms_.begin()->first <= now;) {
    due.push_back(alarms_.begin()->second);
    watches_.at(due.back())->alarm_ = kNever;
    alarms_.erase(alarms_.begin());
  }
  for (const uint64_t id : due) Call(id, 0);
}

int Poller::PatienceMs() const {
  if (alarms_.empty()) return -1;
  const Duration left = std::clamp(alarms_.begin()->first - Now(), Duration{0}, Seconds(3600));
  return static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(left).count());
}

void Poller::Call(uint64_t id, uint32_t events) {
  const auto found = watches_.find(id);
  if (found == watches_.end()) return;
  Watch::Handler(found->second->handler_)(events);  // a copy, which outlives the watch
}

Watch::Watch(Poller& poller, int fd, Handler handler)
    : poller_(poller),
      id_(++poller.last_id_),
      fd_(fd),
      handler_(std::move(handler)),
      events_(EPOLLIN) {
  poller_.watches_.emplace(id_, this);
  Control(EPOLL_CTL_ADD);
}

Watch::~Watch() {
  Control(EPOLL_CTL_DEL);
  poller_.alarms_.erase({alarm_, id_});
  poller_.watches_.erase(id_);
}

void Watch::Await(uint32_t events) {
  if (std::exchange(events_, events) != events) Control(EPOLL_CTL_MOD);
}

void Watch::CallAt(Instant at) {
  if (at >= alarm_) return;
  poller_.alarms_.erase({alarm_, id_});
  alarm_ = at;
  poller_.alarms_.emplace(alarm_, id_);
}

void Watch::Control(int operation) {
  if (fd_ == kNoDescriptor) return;
  epoll_event event = {events_, {.u64 = id_}};
  FANMILL_CHECK(epoll_ctl(poller_.epoll_.get(), operation, fd_, &event) == 0);
}

}  // namespace fanmill
