#include "lib/software/parallel.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

namespace fanmill {

absl::Status RunParts(size_t count, const TransferWatch& watch,
                      absl::FunctionRef<absl::Status(size_t, const TransferWatch&)> part) {
  constexpr size_t kThreadsMax = 8;
  std::atomic<size_t> next{0};
  std::atomic<uint64_t> hashed{0};
  std::mutex mutex;
  absl::Status first_error;
  const auto update = [&](const absl::Status& status) {
    const std::lock_guard lock(mutex);
    first_error.Update(status);
    return first_error;
  };
  const TransferWatch of_parts = [&](const TransferNews& news) {
    hashed += news.hashed;
    return update({});
  };
  const auto work = [&] {
    for (size_t i = next++; i < count && update(part(i, of_parts)).ok();) i = next++;
  };
  std::vector<std::future<void>> threads(
      std::min<size_t>({count, kThreadsMax, std::thread::hardware_concurrency() + 1}));
  // With both policies, the caller's thread does the work if no other thread can start.
  for (auto& thread : threads)
    thread = std::async(std::launch::async | std::launch::deferred, work);
  for (auto& thread : threads) {
    while (thread.wait_for(Millis(20)) == std::future_status::timeout) {
      update(watch({.hashed = hashed.exchange(0)})).IgnoreError();
    }
    thread.get();
  }
  return first_error;
}

}  // namespace fanmill
