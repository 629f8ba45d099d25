#include "fleet/supervisor/restarts.h"

#include <algorithm>
#include <utility>

#include "fleet/launch/parts.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kFirstPartPause = Millis(500);
constexpr Duration kFirstProbePause = Seconds(1);
constexpr Duration kFirstFailedPause = Seconds(4);
// After this time, a part counts as ready without the word of the controller.
constexpr Duration kSteadyAfter = Seconds(30);
constexpr Duration kDoorSteadyAfter = Millis(500);  // It is no member, and fails at once or never.

// Returns `first` for a count of 1, and twice as much for each further one.
Duration Doubled(Duration first, uint32_t count, Duration max) {
  constexpr uint32_t kCountMax = 20;
  return std::min(max, first * (int64_t{1} << (std::clamp(count, 1u, kCountMax) - 1)));
}

// Keeps the live member, or else the one that spoke last.
void KeepNewer(const pb::Member& member, const pb::Member*& best) {
  if (best == nullptr ||
      std::pair(member.gone(), member.silent_us()) < std::pair(best->gone(), best->silent_us())) {
    best = &member;
  }
}

// A worker that has begun again has two members with one pid (R214).
const pb::Member* MemberOf(const PartRestarts::Process& process, const Members& members) {
  const pb::Member* best = nullptr;
  for (const pb::Member& member : members) {
    if (member.pid() == process.pid &&
        (process.is_worker ? member.name() : RoleName(member.role())) == process.name) {
      KeepNewer(member, best);
    }
  }
  return best;
}

bool IsReady(const PartRestarts::Process& process, const Members* members) {
  if (members == nullptr) return false;
  const pb::Member* const member = MemberOf(process, *members);
  return process.name == "controller" || (member != nullptr && member->ready() && !member->gone());
}

bool HasLeft(const PartRestarts::Process& worker, const Members* members) {
  const pb::Member* const member = members == nullptr ? nullptr : MemberOf(worker, *members);
  return member != nullptr && HasLeftInOrder(*member);
}

}  // namespace

bool HasLeftInOrder(const pb::Member& worker) {
  return worker.gone() && worker.confirmed() && worker.death().empty();
}

bool IsNeededForShutdown(const std::string& name, const Members* members) {  // R100, R102
  if (members == nullptr || (name != "ventilator" && name != "sink"))
    return name == "controller" || name == kDoorPart;
  return std::ranges::any_of(*members, [&name](const pb::Member& member) {
    return !member.gone() && (member.role() == pb::WORKER || RoleName(member.role()) == name);
  });
}

WorkersByName::WorkersByName(const Members* members) {
  if (members == nullptr) return;
  for (const pb::Member& member : *members) {
    if (member.role() == pb::WORKER) KeepNewer(member, workers_[member.name()]);
  }
}

const pb::Member* WorkersByName::Find(const std::string& name) const {
  const auto found = workers_.find(name);
  return found == workers_.end() ? nullptr : found->second;
}

bool PartRestarts::NeedsMembers(const std::vector<Process>& processes) const {
  return std::ranges::any_of(processes, [this](const Process& process) {
    return process.runs ? attempts_.contains(process.name) : !left_.contains(process.name);
  });
}

std::vector<std::string> PartRestarts::Next(Instant now, const std::vector<Process>& processes,
                                            const Members* members) {
  std::vector<std::string> due;
  const std::set<std::string> had_left = std::exchange(left_, {});
  for (const Process& process : processes) {
    const auto tried = attempts_.find(process.name);
    if (process.runs) {
      if (tried != attempts_.end() &&
          (IsReady(process, members) ||
           now >= tried->second.last +
                      (process.name == kDoorPart ? kDoorSteadyAfter : kSteadyAfter))) {
        attempts_.erase(tried);
      }
      continue;
    }
    if (process.is_worker) {
      if (had_left.contains(process.name) || HasLeft(process, members)) left_.insert(process.name);
      // Only the controller knows whether a worker has left in order.
      if (members == nullptr || left_.contains(process.name)) continue;
    }
    if (tried == attempts_.end() ||
        now >= tried->second.last + Doubled(kFirstPartPause, tried->second.count, kPauseMax)) {
      due.push_back(process.name);
    }
  }
  return due;
}

void PartRestarts::OnAttempt(Instant now, const std::string& name) {
  Attempts& attempts = attempts_[name];
  ++attempts.count;
  attempts.last = now;
}

HostRestarts::HostRestarts(const std::set<std::string>& left) {
  for (const std::string& name : left) {
    absent_[name].left_at = Instant();
    absent_[name].due = kNever;
  }
}

std::vector<std::string> HostRestarts::Next(Instant now, const std::vector<std::string>& hosts,
                                            const Members& members) {
  std::vector<std::string> probes;
  std::map<std::string, Absent> before = std::exchange(absent_, {});
  const WorkersByName workers(&members);
  for (const std::string& name : hosts) {
    const pb::Member* const worker = workers.Find(name);
    const bool is_live = worker != nullptr && !worker->gone();
    if (is_live && worker->ready()) continue;
    Absent& host = absent_[name] = before[name];
    if (is_live) {  // it joins, and a failure of it still counts for the pause
      host.left_at.reset();
      host.due = std::min(host.due, now + kFailedPauseMax);
      continue;
    }
    if (worker != nullptr && HasLeftInOrder(*worker) &&
        std::exchange(host.last_pid, worker->pid()) != worker->pid()) {
      host = {.due = now, .last_pid = worker->pid(), .left_at = now};
    }
    const bool stays_away = host.left_at.has_value() && now >= *host.left_at + kRebootWatch;
    if (stays_away || host.phase != Phase::kWaiting || now < host.due) continue;
    host.phase = Phase::kProbed;
    probes.push_back(name);
  }
  return probes;
}

void HostRestarts::OnProbe(Instant now, const std::string& name, const Probe& probe) {
  const auto found = absent_.find(name);
  if (found == absent_.end() || found->second.phase != Phase::kProbed) return;
  Absent& host = found->second;
  if (probe.result == Probe::Result::kRefused) return Fail(now, host);
  const bool is_down = probe.result == Probe::Result::kUnreached;
  if (is_down) host.failures = 0;
  if (is_down || (host.left_at.has_value() && probe.uptime < now - *host.left_at)) {
    host.left_at.reset();
  }
  if (is_down || host.left_at.has_value()) {
    host.phase = Phase::kWaiting;
    host.due = now + Doubled(kFirstProbePause, ++host.probes, kUnreachedPauseMax);
    return;
  }
  host.phase = Phase::kReached;
  host.probes = 0;
}

bool HostRestarts::HasReached() const {
  return std::ranges::any_of(absent_,
                             [](const auto& each) { return each.second.phase == Phase::kReached; });
}

std::vector<std::string> HostRestarts::TakeReached() {
  std::vector<std::string> names;
  for (auto& [name, host] : absent_) {
    if (host.phase != Phase::kReached) continue;
    host.phase = Phase::kStarting;
    names.push_back(name);
  }
  return names;
}

void HostRestarts::OnStartsInterrupted() {
  for (auto& [name, host] : absent_) {
    if (host.phase == Phase::kStarting) host.phase = Phase::kReached;
  }
}

// Next forgets the hosts whose worker is ready, so all others have failed.
void HostRestarts::OnStartsEnded(Instant now) {
  for (auto& [name, host] : absent_) {
    if (host.phase == Phase::kStarting) Fail(now, host);
  }
}

std::set<std::string> HostRestarts::left() const {
  std::set<std::string> names;
  for (const auto& [name, host] : absent_) {
    if (host.left_at.has_value()) names.insert(name);
  }
  return names;
}

void HostRestarts::Fail(Instant now, Absent& host) {
  host.phase = Phase::kWaiting;
  host.due = now + Doubled(kFirstFailedPause, ++host.failures, kFailedPauseMax);
}

}  // namespace fanmill::fleet
