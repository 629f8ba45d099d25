// AliveFile: holds the last time at which a server was known to run, so that its successor can
// measure the downtime. It is a hint: it is never synced, and all errors are ignored. R273
#ifndef FANMILL_LIB_DAEMON_ALIVE_FILE_H_
#define FANMILL_LIB_DAEMON_ALIVE_FILE_H_

#include <fcntl.h>

#include <array>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "lib/core/machine_clock.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/stop_signals.h"

namespace fanmill {

class AliveFile {
 public:
  AliveFile(const std::string& path, MachineClock clock)
      : file_(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600)), clock_(clock) {}
  ~AliveFile() {
    Ask(Order::kStop);
    writer_.join();
  }

  // Returns an empty Moment if the file has none.
  v1::Moment Read() const {
    v1::Moment moment;
    Words words{};
    if (pread(file_.get(), words.data(), sizeof words, 0) != sizeof words) return moment;
    moment.set_boot(static_cast<uint64_t>(words[0]));
    moment.set_boot_us(words[1]);
    moment.set_unix_us(words[2]);
    return moment;
  }

  // Writes the present time, without a wait for the disk.
  void Renew() { Ask(Order::kWrite); }

 private:
  enum class Order { kNone, kWrite, kStop };
  using Words = std::array<int64_t, 3>;

  void Ask(Order order) {
    const std::lock_guard lock(mutex_);
    order_ = order;
    asked_.notify_one();
  }

  Order AwaitOrder() {
    std::unique_lock lock(mutex_);
    asked_.wait(lock, [this] { return order_ != Order::kNone; });
    return std::exchange(order_, Order::kNone);
  }

  void Serve() {
    BlockAllSignals();
    while (AwaitOrder() == Order::kWrite) {
      const v1::Moment now = clock_.MomentOf(Now());
      const Words words = {static_cast<int64_t>(now.boot()), now.boot_us(), now.unix_us()};
      WriteAllAt(file_.get(), {reinterpret_cast<const char*>(words.data()), sizeof words}, 0);
    }
  }

  const FileDescriptor file_;
  const MachineClock clock_;
  std::mutex mutex_;  // guards order_
  std::condition_variable asked_;
  Order order_ = Order::kNone;
  std::thread writer_{[this] { Serve(); }};
};

}  // namespace fanmill

#endif  // FANMILL_LIB_DAEMON_ALIVE_FILE_H_
