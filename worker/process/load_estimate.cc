#include "worker/process/load_estimate.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace fanmill {
namespace {

// One round has too few turns on a CPU for a ratio, so it keeps this part of the earlier sums.
constexpr double kKeptPerRound = 0.7;
// Even a slow disk reads pages back at this pace if the host lacks memory.
constexpr Duration kRefaultEvery = Millis(20);

}  // namespace

std::vector<LoadMeasured> LoadEstimate::Add(const LoadRound& round) {
  for (const auto& [number, samples] : round.batches) {
    NoteTimes(samples, batches_[number]);
    for (const AttemptSample& sample : samples)
      quota_.wanted_us += static_cast<double>(round.weight.count()) * sample.runnable;
  }
  if (round.host.has_value()) NoteHost(*round.host);
  std::vector<LoadMeasured> measured;
  for (const auto& [number, batch] : batches_) {
    const auto running = round.batches.find(number);
    const bool is_sampled = running != round.batches.end() && !running->second.empty();
    if (!is_sampled && !round.host.has_value()) continue;
    pb::HostLoad load = round.host.has_value() ? round.host->load : pb::HostLoad();
    load.set_cpus(cpus_);
    if (is_sampled) SetWaits(running->second, round.weight, batch, load);
    measured.push_back({number, std::move(load)});
  }
  return measured;
}

void LoadEstimate::NoteTimes(const std::vector<AttemptSample>& samples, Batch& batch) {
  batch.has_run = true;
  ThreadTimes sum;
  for (const AttemptSample& sample : samples) {
    if (!sample.times.has_value()) continue;
    batch.has_times = true;
    sum.ran += sample.times->ran;
    sum.queued += sample.times->queued;
  }
  if (sum.ran + sum.queued == Duration{0}) return;
  batch.ran_us = batch.ran_us * kKeptPerRound + static_cast<double>(sum.ran.count());
  batch.queued_us = batch.queued_us * kKeptPerRound + static_cast<double>(sum.queued.count());
}

void LoadEstimate::NoteHost(const HostSample& host) {
  const pb::HostLoad& load = host.load;
  cpus_ = load.cpus();
  const auto stolen = static_cast<double>(load.steal_us());
  stolen_share_ = stolen / std::max(1.0, stolen + static_cast<double>(load.busy_us()));
  lacks_memory_ = host.refaults > Micros(static_cast<int64_t>(load.window_us())) / kRefaultEvery;
  NoteQuota(load);
  std::erase_if(batches_, [](const auto& each) { return !each.second.has_run; });
  for (auto& [number, batch] : batches_) batch.has_run = false;
}

// A quota stops the sampler too, so a short task often ends before a sample has seen its wait.
// The shortfall of CPU time shows that wait, as far as the cgroup's counter confirms it.
void LoadEstimate::NoteQuota(const pb::HostLoad& load) {
  if (load.window_us() == 0) quota_ = {};
  const double used = quota_.used_us + static_cast<double>(load.own_us());
  const double throttled = quota_.throttled_us + static_cast<double>(load.throttled_us());
  const double lost = std::clamp(quota_.wanted_us - used, 0.0, throttled);
  throttled_share_ = lost / std::max(1.0, used + lost);
  quota_ = {quota_.wanted_us * kKeptPerRound, used * kKeptPerRound, throttled * kKeptPerRound};
}

void LoadEstimate::SetWaits(const std::vector<AttemptSample>& samples, Duration weight,
                            const Batch& batch, pb::HostLoad& load) const {
  const double queued_share = batch.queued_us / std::max(1.0, batch.ran_us + batch.queued_us);
  const double speed = (1 - std::max(queued_share, throttled_share_)) * (1 - stolen_share_);
  double cpu = 0;
  double disk = 0;
  double swap = 0;
  for (const AttemptSample& sample : samples) {
    if (sample.runnable > 0) {
      // Threads that outnumber the CPUs would also wait if their attempt were alone.
      const double crowd = static_cast<double>(sample.runnable) / std::max(1u, cpus_);
      cpu += 1 - speed * std::max(1.0, crowd);
    } else if (sample.is_blocked) {
      (sample.has_faulted && lacks_memory_ ? swap : disk) += 1;
    }
  }
  const auto in_us = [us = static_cast<double>(weight.count())](double attempts) {
    return static_cast<uint64_t>(std::llround(std::max(0.0, attempts) * us));
  };
  if (batch.has_times) load.set_cpu_wait_us(in_us(cpu));
  load.set_disk_wait_us(in_us(disk));
  load.set_swap_wait_us(in_us(swap));
}

}  // namespace fanmill
