#include "worker/exec/memory_watch.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <deque>
#include <iterator>
#include <set>
#include <system_error>
#include <utility>

#include "lib/os/clock.h"
#include "worker/process/podman.h"

namespace fanmill {
namespace {

constexpr Duration kWatchMemoryEvery = Millis(200);
// The walks through the page tables of one child take about a tenth of a CPU at most.
constexpr int kWalkGapPerCost = 10;

MemoryWatch::UsageSample WithUsage(MemoryWatch::UsageSample sample) {
  const Duration before = ThreadCpuTime();
  sample.usage = SampleTree(sample.pid, sample.usage);
  sample.cost = ThreadCpuTime() - before;
  return sample;
}

}  // namespace

MemoryWatch::~MemoryWatch() {
  if (!thread_.joinable()) return;
  orders_.Put(Quit());
  thread_.join();
}

bool MemoryWatch::Start() {
  try {
    if (!thread_.joinable()) thread_ = std::thread([this] { Serve(); });
  } catch (const std::system_error&) {
    return false;
  }
  return true;
}

void MemoryWatch::Add(uint64_t id, const Child& child, uint64_t limit_bytes) {
  orders_.Put(Watched{id, child.pid, child.group, limit_bytes >> 10});
}

void MemoryWatch::Remove(uint64_t id) { orders_.Put(Removed{id}); }

void MemoryWatch::Serve() {
  std::map<uint64_t, Watched> all;
  std::deque<UsageSample> requests;
  Instant due = kNever;
  while (true) {
    pollfd wanted{orders_.event_fd(), POLLIN, 0};
    const auto wait = due == kNever ? -1 : std::max(due - Now(), Duration{0}) / Millis(1) + 1;
    if (requests.empty()) poll(&wanted, 1, static_cast<int>(wait));
    for (const auto& order : orders_.Take()) {
      if (std::holds_alternative<Quit>(order)) return;
      if (const auto* added = std::get_if<Watched>(&order)) all.emplace(added->id, *added);
      if (const auto* removed = std::get_if<Removed>(&order)) all.erase(removed->id);
      if (const auto* request = std::get_if<UsageSample>(&order)) requests.push_back(*request);
    }
    const Instant now = Now();
    if (due <= now) {
      const Duration cpu = ThreadCpuTime();
      SampleAll(all);
      // With thousands of children, the rounds still take only half of the time.
      due = now + std::max(kWatchMemoryEvery, 2 * (ThreadCpuTime() - cpu));
    }
    due = all.empty() ? kNever : due == kNever ? now + kWatchMemoryEvery : due;
    if (requests.empty()) continue;
    replies_.Put(WithUsage(requests.front()));
    requests.pop_front();
  }
}

// This process is a subreaper, so the orphans of a task are its children.
void MemoryWatch::SampleAll(std::map<uint64_t, Watched>& all) {
  const pid_t self = getpid();
  std::map<pid_t, std::vector<pid_t>> by_group;
  for (const pid_t child : ChildrenOf(self)) by_group[getpgid(child)].push_back(child);
  const std::vector<pid_t> monitors = AdoptedMonitors();
  for (auto it = all.begin(); it != all.end();) {
    Watched& watched = it->second;
    // After a setsid, the child leads a group of its own, and the first id may name another group.
    const pid_t group = getpgid(watched.pid) == watched.group ? watched.group : watched.pid;
    std::set<pid_t> roots(by_group[group].begin(), by_group[group].end());
    roots.insert(watched.pid);
    std::vector<Kin> processes = ContainersOf(watched.pid, monitors);
    for (const pid_t root : roots) {
      processes.push_back({root, self});
      WalkKin(root, [&processes](const Kin& kin) { processes.push_back(kin); });
    }
    const uint64_t kib = Sample(watched, processes);
    if (kib > watched.peak_kib) peaks_.Put({watched.id, watched.peak_kib = kib});
    it = kib > watched.limit_kib ? all.erase(it) : std::next(it);
  }
}

// Returns the memory in KiB, or less. It is exact if the memory may be above the limit, or has
// grown by an eighth. The counters include released pages, so only a walk proves an excess.
uint64_t MemoryWatch::Sample(Watched& watched, const std::vector<Kin>& processes) {
  const MemoryBounds bounds = BoundMemory(processes);
  const bool seems_above = bounds.least > watched.limit_kib;
  const bool has_crossed = !std::exchange(watched.seemed_above, seems_above) && seems_above;
  const uint64_t counted = seems_above ? 0 : bounds.least;
  const Instant now = Now();
  const uint64_t known = std::max(bounds.least, watched.walked_kib);
  const bool matters = bounds.most > std::min(watched.limit_kib, known + known / 8);
  if (!matters || (now < watched.next_walk && !has_crossed)) return counted;
  watched.walked_kib = bounds.most;
  const Duration cpu = ThreadCpuTime();
  const uint64_t kib = MemoryAbove(processes, watched.peak_kib);
  watched.next_walk = now + (ThreadCpuTime() - cpu) * kWalkGapPerCost;
  return std::max(kib, counted);
}

}  // namespace fanmill
