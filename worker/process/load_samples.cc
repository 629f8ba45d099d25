#include "worker/process/load_samples.h"

#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/os/file.h"
#include "lib/os/kin.h"
#include "worker/process/podman.h"

namespace fanmill {
namespace {

constexpr size_t kCountersBytesMax = 1 << 20;

std::string ReadCounters(const std::string& path) { return SmallFileText(path, kCountersBytesMax); }

uint64_t TicksInUs(uint64_t ticks) {
  return ticks * static_cast<uint64_t>(1'000'000 / sysconf(_SC_CLK_TCK));
}

}  // namespace

int64_t ThreadsPerCpu() {
  static const int64_t cpus = std::max(1L, sysconf(_SC_NPROCESSORS_ONLN));
  struct sysinfo host = {};
  return sysinfo(&host) == 0 ? host.procs / cpus : 0;  // The kernel counts threads in this field.
}

AttemptSample AttemptSampler::Sample(pid_t child) {
  const ProcessStat first = StatOf(child);
  if (first.parent != getpid()) return {};
  Tree& tree = trees_[child];
  if (tree.began != first.began) tree = {};
  Walk walk{.before = tree, .now = {.began = first.began}};
  walk.AddProcess(child, first);
  // Podman has several threads, so most processes need no look at their name.
  bool has_podman = first.threads > 1 && IsPodman(child);
  // Parents come first, so the CPU time of a child that is reaped meanwhile does not count twice.
  while (!walk.unvisited.empty() && walk.sample.threads < kSampledThreadsMax) {
    const pid_t pid = walk.unvisited.back();
    walk.unvisited.pop_back();
    const ProcessStat stat = StatOf(pid);
    has_podman = has_podman || (stat.threads > 1 && IsPodman(pid));
    walk.AddProcess(pid, stat);
  }
  if (has_podman) {
    for (const Kin& kin : ContainersOf(child, AdoptedMonitors())) {
      if (walk.sample.threads < kSampledThreadsMax) walk.AddProcess(kin.pid, StatOf(kin.pid));
    }
  }
  // The attempt lasts until the worker gets a CPU to reap its process.
  if (first.HasEnded()) walk.sample.runnable = 1;
  tree = std::move(walk.now);
  return walk.sample;
}

void AttemptSampler::Walk::AddProcess(pid_t pid, const ProcessStat& stat) {
  now.cpu_ticks += stat.cpu_ticks;
  std::ranges::copy(ChildrenOf(pid), std::back_inserter(unvisited));
  if (stat.threads <= 1) return AddThread(pid, absl::StrCat("/proc/", pid), stat);
  for (const pid_t id : ThreadsOf(pid)) {
    if (sample.threads == kSampledThreadsMax) return;
    const std::string folder = absl::StrCat("/proc/", pid, "/task/", id);
    AddThread(id, folder, ParseProcessStat(ReadCounters(folder + "/stat")));
  }
}

void AttemptSampler::Walk::AddThread(pid_t id, const std::string& folder, const ProcessStat& stat) {
  const auto known = before.threads.find(id);
  const Thread last = known == before.threads.end() ? Thread() : known->second;
  const std::optional<ThreadTimes> times = ParseSchedstat(ReadCounters(folder + "/schedstat"));
  now.threads[id] = {times.value_or(last.times), stat.major_faults};
  ++sample.threads;
  if (stat.state == 'R') ++sample.runnable;
  if (stat.state == 'D') sample.is_blocked = true;
  if (stat.state == 'D' && stat.major_faults > last.major_faults) sample.has_faulted = true;
  if (!times.has_value()) return;
  const ThreadTimes sum = sample.times.value_or(ThreadTimes());
  sample.times = {sum.ran + std::max(Duration{0}, times->ran - last.times.ran),
                  sum.queued + std::max(Duration{0}, times->queued - last.times.queued)};
}

Duration AttemptSampler::SumUpCpuTime() {
  Duration sum{0};
  for (const auto whose : {RUSAGE_SELF, RUSAGE_CHILDREN}) {
    rusage usage{};
    getrusage(whose, &usage);
    sum += Seconds(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
           Micros(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec);
  }
  std::erase_if(trees_, [](const auto& each) { return getpgid(each.first) < 0; });
  uint64_t ticks = 0;
  for (const auto& [child, tree] : trees_) ticks += tree.cpu_ticks;
  return sum + Micros(static_cast<int64_t>(TicksInUs(ticks)));
}

HostSampler::HostSampler(const std::vector<std::string>& cgroups, std::string proc)
    : proc_(std::move(proc)) {
  for (const std::string& folder : cgroups) {
    const std::string file = folder + "/cpu.stat";
    if (const auto throttled = ParseThrottled(ReadCounters(file))) throttled_[file] = *throttled;
  }
}

HostSample HostSampler::Sample(Instant now, Duration own, const std::vector<uint32_t>& mask) {
  // The own time falls for a moment if a child is reaped between two reads.
  const Reading before = std::exchange(last_, {now, std::max(own, last_.own), mask,
                                               ParseCpuTicks(ReadCounters(proc_ + "/stat"), mask),
                                               ParseRefaults(ReadCounters(proc_ + "/vmstat"))});
  const Duration throttled = TakeThrottled();
  HostSample sample;
  pb::HostLoad& load = sample.load;
  load.set_cpus(static_cast<uint32_t>(mask.size()));
  // A container may show a /proc/stat in which the CPUs have other numbers.
  if (before.mask != mask || before.ticks.cpus != mask.size() || last_.ticks.cpus != mask.size())
    return sample;
  load.set_window_us((now - before.at).count());
  load.set_busy_us(TicksInUs(std::max<int64_t>(0, last_.ticks.busy - before.ticks.busy)));
  load.set_steal_us(TicksInUs(std::max<int64_t>(0, last_.ticks.stolen - before.ticks.stolen)));
  load.set_own_us((last_.own - before.own).count());
  load.set_throttled_us(throttled.count());
  sample.refaults = last_.refaults - before.refaults;
  return sample;
}

// Returns the growth for the group with the tightest quota.
Duration HostSampler::TakeThrottled() {
  Duration most{0};
  for (auto& [file, last] : throttled_) {
    const Duration total = ParseThrottled(ReadCounters(file)).value_or(last);
    most = std::max(most, total - std::exchange(last, total));
  }
  return most;
}

}  // namespace fanmill
