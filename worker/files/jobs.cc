#include "worker/files/jobs.h"

#include <system_error>
#include <utility>

#include "lib/os/stop_signals.h"

namespace fanmill {

Jobs::~Jobs() {
  {
    const std::lock_guard lock(mutex_);
    is_over_ = true;
  }
  changed_.notify_all();
  for (std::thread& thread : threads_) thread.join();
}

bool Jobs::Start(std::function<void()> job) {
  const std::lock_guard lock(mutex_);
  try {
    if (waiting_.size() >= idle_) {
      threads_.emplace_back(&Jobs::Serve, this);
      ++idle_;
    }
  } catch (const std::system_error&) {
    return false;
  }
  waiting_.push_back(std::move(job));
  changed_.notify_one();
  return true;
}

void Jobs::Serve() {
  BlockAllSignals();
  for (std::unique_lock lock(mutex_);; ++idle_) {
    changed_.wait(lock, [this] { return is_over_ || !waiting_.empty(); });
    if (waiting_.empty()) return;
    std::function<void()> job = std::move(waiting_.front());
    waiting_.pop_front();
    --idle_;
    lock.unlock();
    std::exchange(job, nullptr)();
    lock.lock();
  }
}

}  // namespace fanmill
