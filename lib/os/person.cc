#include "lib/os/person.h"

#include <sys/signalfd.h>

#include <csignal>
#include <utility>

#include "lib/core/check.h"

namespace fanmill {
namespace {

// Returns how many signals asked to stop.
int TakeFrom(int fd, const std::function<void()>& on_hangup) {
  signalfd_siginfo signal;
  int count = 0;
  while (read(fd, &signal, sizeof signal) == sizeof signal) {
    if (signal.ssi_signo == SIGHUP && on_hangup) {
      on_hangup();
    } else {
      ++count;
    }
  }
  return count;
}

}  // namespace

Person::Person(std::function<void()> on_hangup) {
  const sigset_t set = StopSignals();
  own_ = FileDescriptor(signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC));
  FANMILL_CHECK(own_.get() >= 0);
  fd_ = own_.get();
  take_ = [fd = fd_, on_hangup = std::move(on_hangup)] { return TakeFrom(fd, on_hangup); };
}

Person::Person(int fd, std::function<int()> take) : fd_(fd), take_(std::move(take)) {}

bool Person::Deliver(Message) {
  FANMILL_CHECK(false, "the stop signals take no message");
  return false;
}

void Person::Collect(std::vector<Message>& messages) {
  const int count = take_();
  if (count == 0) return;
  times_ += count;
  messages.push_back(StopAsked{times_});
}

}  // namespace fanmill
