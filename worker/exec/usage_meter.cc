#include "worker/exec/usage_meter.h"

#include <algorithm>

namespace fanmill {
namespace {

constexpr Duration kSampleEvery = Seconds(1);
// Samples that are due within this time of each other wake the threads once.
constexpr Duration kSampleTogether = Millis(100);
// These two limit the cost. A worker takes a sample each millisecond at most, and the samples of a
// task take about 2 % of a CPU at most.
constexpr Duration kSampleGapPerAttempt = Millis(1);
constexpr int kSampleGapPerCost = 50;
// The kernel's counts of resident pages are not exact.
constexpr uint64_t kOwnPeakMarginKib = 1024;

Duration DurationOf(const timeval& time) { return Seconds(time.tv_sec) + Micros(time.tv_usec); }

}  // namespace

void UsageMeter::Begin(uint32_t slot, pid_t pid, Instant now) {
  Attempt& attempt = attempts_[slot];
  attempt = {pid, now, now + kSampleEvery, {}, attempt.is_requested};
  due_ = std::min(due_, attempt.due);
}

AttemptUsage UsageMeter::End(uint32_t slot, const rusage& reaped) {
  Attempt& attempt = attempts_[slot];
  if (attempt.is_requested) TakeSamples();
  attempt.due = kNever;
  const Duration cpu = DurationOf(reaped.ru_utime) + DurationOf(reaped.ru_stime);
  const auto peak_kib = static_cast<uint64_t>(reaped.ru_maxrss);
  attempt.usage.RaiseTo({std::max(cpu, Micros(1)), IsAboveOwnPeak(peak_kib) ? peak_kib : 0});
  return attempt.usage;
}

// The worker's peak only grows, so most calls need no new look.
bool UsageMeter::IsAboveOwnPeak(uint64_t kib) {
  if (kib <= own_peak_kib_ + kOwnPeakMarginKib) return false;
  rusage own{};
  getrusage(RUSAGE_SELF, &own);
  own_peak_kib_ = static_cast<uint64_t>(own.ru_maxrss);
  return kib > own_peak_kib_ + kOwnPeakMarginKib;
}

void UsageMeter::SampleDue(Instant now) {
  TakeSamples();
  const auto running = std::ranges::count_if(
      attempts_, [](const Attempt& attempt) { return attempt.due != kNever; });
  const Duration gap = std::max(kSampleEvery, running * kSampleGapPerAttempt);
  due_ = kNever;
  for (uint32_t slot = 0; slot < attempts_.size(); ++slot) {
    Attempt& attempt = attempts_[slot];
    if (attempt.due <= now + kSampleTogether) {
      attempt.due = now + gap;
      if (!attempt.is_requested && watch_.Start()) {
        attempt.is_requested = true;
        watch_.Request({slot, attempt.pid, attempt.began, attempt.usage});
      }
    }
    due_ = std::min(due_, attempt.due);
  }
}

void UsageMeter::TakeSamples() {
  for (const MemoryWatch::UsageSample& sample : watch_.TakeReplies()) {
    Attempt& attempt = attempts_[sample.slot];
    attempt.is_requested = false;
    if (attempt.due == kNever || attempt.began != sample.began) continue;
    attempt.usage.RaiseTo(sample.usage);
    attempt.due += std::max(Duration{0}, sample.cost * kSampleGapPerCost - kSampleEvery);
  }
}

}  // namespace fanmill
