#include "lib/journal/commit_meter.h"

#include <pthread.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>

#include "lib/core/check.h"
#include "lib/os/file.h"

namespace fanmill {
namespace {

constexpr Duration kDiskWaitMin = Millis(10);
// Quick commits share a sample, so a wait may seem shorter by this time.
constexpr Duration kSampleKeptFor = Millis(5);
// The kernel reports a wait for a CPU only after its end, so a shorter commit may be in one.
constexpr Duration kHangsAfter = Millis(500);

// The file's second number is the time in nanoseconds that the thread has spent on a run queue.
Duration RunQueueTime(const std::string& schedstat_path) {
  const std::string text = SmallFileText(schedstat_path);
  const char* const second = std::strchr(text.c_str(), ' ');
  return Micros(second == nullptr ? 0 : std::strtoll(second, nullptr, 10) / 1000);
}

}  // namespace

void CommitMeter::Begin(Instant now) {
  const std::lock_guard lock(mutex_);
  if (schedstat_path_.empty()) {
    schedstat_path_ = "/proc/self/task/" + std::to_string(syscall(SYS_gettid)) + "/schedstat";
    FANMILL_CHECK(pthread_getcpuclockid(pthread_self(), &cpu_clock_) == 0);
  }
  if (now >= sampled_ + kSampleKeptFor) {
    sampled_ = now;
    runnable_ = RunnableTime();
  }
  began_ = now;
  counted_ = Duration{0};
}

void CommitMeter::End(Instant now) {
  const std::lock_guard lock(mutex_);
  if (now > began_ + kDiskWaitMin) Count(now);
  began_ = kNever;
}

pb::SlowCommits CommitMeter::Read(Instant now) {
  const std::lock_guard lock(mutex_);
  if (now > After(began_, kHangsAfter)) Count(now);
  return sum_;
}

void CommitMeter::Count(Instant now) {
  const Duration waited = now - began_ - std::max(RunnableTime() - runnable_, Duration{0});
  if (waited <= std::max(kDiskWaitMin, counted_)) return;
  if (counted_ == Duration{0}) sum_.set_count(sum_.count() + 1);
  sum_.set_us(sum_.us() + static_cast<uint64_t>((waited - counted_).count()));
  counted_ = waited;
}

Duration CommitMeter::RunnableTime() const {
  timespec used{};
  clock_gettime(cpu_clock_, &used);
  return Seconds(used.tv_sec) + Micros(used.tv_nsec / 1000) + RunQueueTime(schedstat_path_);
}

}  // namespace fanmill
