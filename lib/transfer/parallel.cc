#include "lib/transfer/parallel.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace fanmill {

absl::Status RunParts(size_t count, const TransferWatch& watch,
                      absl::FunctionRef<absl::Status(size_t, const TransferWatch&)> part,
                      size_t threads_max) {
  if (count == 1 && threads_max > 0) return part(0, watch);
  if (threads_max == 0) threads_max = std::min(std::thread::hardware_concurrency() + 1, 8U);
  std::atomic<size_t> next{0};
  std::atomic<uint64_t> hashed{0};
  std::mutex mutex;
  absl::Status first_error;
  std::string outage;
  const auto update = [&](const absl::Status& status) {
    const std::lock_guard lock(mutex);
    first_error.Update(status);
    return first_error;
  };
  const TransferWatch of_parts = [&](const TransferNews& news) {
    hashed += news.hashed;
    const std::lock_guard lock(mutex);
    if (!news.outage.empty()) outage = news.outage;
    return first_error;
  };
  const auto work = [&] {
    for (size_t i = next++; i < count && update(part(i, of_parts)).ok();) i = next++;
  };
  std::vector<std::future<void>> threads(std::min(count, threads_max));
  // With both policies, the caller's thread does the work if no other thread can start.
  for (auto& thread : threads)
    thread = std::async(std::launch::async | std::launch::deferred, work);
  for (auto& thread : threads) {
    while (thread.wait_for(Millis(20)) == std::future_status::timeout) {
      std::unique_lock lock(mutex);
      const std::string why = std::exchange(outage, "");
      lock.unlock();
      update(watch({.hashed = hashed.exchange(0), .outage = why})).IgnoreError();
    }
    thread.get();
  }
  return first_error;
}

void SyncTogether(size_t count, absl::FunctionRef<void(size_t)> sync) {
  constexpr size_t kSyncsAtOnceMax = 32;
  std::atomic<size_t> next{0};
  const auto work = [&] {
    for (size_t i = next++; i < count; i = next++) sync(i);
  };
  // On a quick disk, the first threads have done the work before the others would start.
  std::vector<std::future<void>> threads;
  while (threads.size() + 1 < std::min(count, kSyncsAtOnceMax) && next < count)
    threads.push_back(std::async(std::launch::async | std::launch::deferred, work));
  work();
  for (auto& thread : threads) thread.get();
}

Background::Background(std::function<absl::Status(const TransferWatch&)> work)
    : result_(std::async(std::launch::async | std::launch::deferred, std::move(work),
                         [this](const TransferNews&) {
                           return is_stopped_ ? absl::CancelledError("stopped") : absl::OkStatus();
                         })) {}

absl::Status Background::Await(const TransferWatch& watch) {
  while (!EndsWithin(Millis(20))) {
    if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
  }
  return result_.get();
}

}  // namespace fanmill
