// Mailbox: how threads exchange messages; many may put, one takes. Grows with what is put, so
// whoever puts is bounded: the session by its slots, each slot by its tasks, a client by its
// window.
#ifndef FANMILL_LIB_OS_MAILBOX_H_
#define FANMILL_LIB_OS_MAILBOX_H_

#include <sys/eventfd.h>
#include <unistd.h>

#include <mutex>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "lib/core/check.h"

namespace fanmill {

template <class T>
class Mailbox {
 public:
  Mailbox() : event_fd_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) { FANMILL_CHECK(event_fd_ >= 0); }
  ~Mailbox() { close(event_fd_); }
  Mailbox(const Mailbox&) = delete;
  Mailbox& operator=(const Mailbox&) = delete;

  void Put(T item) {
    bool tell;
    {
      std::lock_guard lock(mutex_);
      items_.push_back(std::move(item));
      tell = !std::exchange(told_, true);
    }
    if (tell) eventfd_write(event_fd_, 1);
  }
  // Fires the event without an item.
  void Wake() {
    std::lock_guard lock(mutex_);
    if (!std::exchange(told_, true)) eventfd_write(event_fd_, 1);
  }
  // By the thread that takes, which looks again without an event.
  void PutOwn(T item) {
    std::lock_guard lock(mutex_);
    items_.push_back(std::move(item));
  }

  // All that is there, in order. Rarely, the event fires once more for what was taken already.
  std::vector<T> Take() {
    std::lock_guard lock(mutex_);
    eventfd_t count;
    if (told_) told_ = eventfd_read(event_fd_, &count) != 0;  // else it is about to come
    return std::exchange(items_, {});
  }

  // To be polled for POLLIN.
  int event_fd() const { return event_fd_; }

 private:
  const int event_fd_;
  std::mutex mutex_;
  std::vector<T> items_ ABSL_GUARDED_BY(mutex_);
  bool told_ ABSL_GUARDED_BY(mutex_) = false;  // the event has come, or is about to
};

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_MAILBOX_H_
