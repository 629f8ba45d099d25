#include "worker/exec/load_watch.h"

#include <algorithm>
#include <random>
#include <system_error>
#include <utility>
#include <vector>

#include "lib/os/cgroup.h"
#include "lib/os/clock.h"
#include "worker/process/load_pace.h"
#include "worker/process/load_samples.h"
#include "worker/process/prompt_thread.h"
#include "worker/process/tree_usage.h"
#include "worker/process/usable_cpus.h"

namespace fanmill {
namespace {

// A round begins no further attempt after so many threads.
constexpr uint32_t kThreadsPerRound = 16;
constexpr Duration kSampleHostEvery = Millis(250);
// If a round is later than this, the worker was stopped, and the sample says nothing of that time.
constexpr Duration kRoundLateMax = Seconds(1);

// Samples some of the running attempts, which stand for all of them in the time that has `passed`.
LoadRound SampleSlots(std::vector<SlotEntry> entries, Duration passed, AttemptSampler& attempts,
                      std::minstd_rand& random) {
  std::erase_if(entries, [](const SlotEntry& entry) {
    return entry.state == SlotState::kRunning && entry.pid <= 0;
  });
  std::ranges::shuffle(entries, random);
  LoadRound round;
  uint32_t threads = 0;
  int64_t sampled = 0;
  for (const SlotEntry& entry : entries) {
    std::vector<AttemptSample>& samples = round.batches[entry.batch];
    if (threads >= kThreadsPerRound) continue;
    // The start of a process needs a CPU too.
    samples.push_back(entry.pid > 0 ? attempts.Sample(entry.pid) : AttemptSample{.runnable = 1});
    threads += std::max(1u, samples.back().threads);
    ++sampled;
  }
  if (sampled > 0) round.weight = passed * std::ssize(entries) / sampled;
  return round;
}

}  // namespace

LoadWatch::~LoadWatch() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    must_end_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void LoadWatch::Start() {
  try {
    thread_ = std::thread([this] {
      RunPromptly();  // Otherwise it would mostly get a CPU when a task has just left one.
      AttemptSampler attempts;
      while (AwaitAttempt()) SampleWhileBusy(attempts);
    });
  } catch (const std::system_error&) {
    return;  // The accounts then have no load.
  }
}

void LoadWatch::NoteAttempt() {
  std::unique_lock lock(mutex_);
  has_new_attempt_ = true;
  if (!std::exchange(is_idle_, false)) return;
  lock.unlock();
  changed_.notify_one();
}

void LoadWatch::SampleWhileBusy(AttemptSampler& attempts) {
  Instant last = Now();
  Instant newest_batch = last;
  Instant host_due = last;
  std::minstd_rand random(static_cast<uint32_t>(last.time_since_epoch().count()));
  std::optional<HostSampler> host;  // A tiny batch ends before anything is read.
  LoadEstimate estimate;
  LoadPace pace;
  Duration gap = pace.Gap(Duration{0}, ThreadsPerCpu());
  while (Sleep(gap)) {
    const Duration cpu = ThreadCpuTime();
    const Instant now = Now();
    const Duration passed = std::min(now - std::exchange(last, now), gap + kRoundLateMax);
    const bool has_new_attempt = TakeNewAttempt();
    LoadRound round = SampleSlots(table_.Started(), passed, attempts, random);
    if (round.batches.empty() && !has_new_attempt) return;
    for (const auto& [batch, samples] : round.batches) {
      if (!estimate.Knows(batch)) newest_batch = now;
    }
    if (host_due <= now && !round.batches.empty()) {
      if (!host.has_value()) host.emplace(CgroupFolders(OwnCgroups(), kCgroupMount, "cpu"));
      round.host = host->Sample(Now(), attempts.SumUpCpuTime(), AffinityMask());
      host_due = now + kSampleHostEvery;
    }
    // Most rounds do not wake the loop. It takes their figures before the next end of a task.
    for (LoadMeasured& measured : estimate.Add(round)) answers_.PutOwn(std::move(measured));
    if (round.host.has_value()) answers_.Wake();
    pace.NoteRound(ThreadCpuTime() - cpu);
    // A fixed gap could keep step with the tasks, or with the period of a quota.
    gap = pace.Gap(now - newest_batch, ThreadsPerCpu()) *
          std::uniform_int_distribution(50, 150)(random) / 100;
  }
}

bool LoadWatch::AwaitAttempt() {
  std::unique_lock lock(mutex_);
  is_idle_ = !has_new_attempt_;
  changed_.wait(lock, [this] { return has_new_attempt_ || must_end_; });
  return !must_end_;
}

bool LoadWatch::Sleep(Duration time) {
  std::unique_lock lock(mutex_);
  return !changed_.wait_for(lock, time, [this] { return must_end_; });
}

bool LoadWatch::TakeNewAttempt() {
  const std::lock_guard lock(mutex_);
  return std::exchange(has_new_attempt_, false);
}

}  // namespace fanmill
