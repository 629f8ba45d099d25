#include "tests/sim/grant_checker.h"

#include <algorithm>
#include <string>

#include "lib/core/needs.h"

namespace fanmill::sim {
namespace {

// A hello and a chunk may each be slow, and the ventilator does not know for how long.
constexpr Duration kJobEndSlack = Seconds(1);

const char* CheckTags(uint32_t index, const WorkerPlan& worker, const v1::Needs& needs) {
  const auto has = [&](const std::string& tag) {
    return tag == WorkerNameOf(index) || tag == HostNameOf(worker.machine) ||
           std::ranges::count(worker.resources.tags, tag) > 0;
  };
  for (const v1::Tags& tags : needs.on()) {
    if (std::ranges::none_of(tags.any(), has)) return "its worker has no tag of --on";
  }
  return std::ranges::any_of(needs.not_on(), has) ? "its worker has a tag of --not-on" : nullptr;
}

const char* CheckGrant(const BatchPlan& batch, uint64_t memory_max, const Grant* grant) {
  const v1::Needs& needs = batch.needs;
  if (!NeedsGrant(needs)) return grant == nullptr ? nullptr : "it has a grant without needs";
  if (grant == nullptr) return "it has no grant";
  if (std::max(1u, grant->cpus) != CpusOf(needs)) return "it has the wrong number of CPUs";
  if (grant->memory_bytes < needs.memory_bytes() || grant->memory_bytes > memory_max) {
    return "it has the wrong amount of memory";
  }
  std::map<std::string, size_t> needed;
  std::map<std::string, size_t> granted;
  for (const v1::Amount& amount : needs.items()) needed[amount.name()] = amount.count();
  for (const auto& [name, items] : grant->items) granted[name] = items.size();
  return needed == granted ? nullptr : "it has the wrong number of items";
}

uint32_t SeatsOf(const BatchPlan& batch, const std::string& name) {
  const auto amount = std::ranges::find(batch.needs.items(), name, &v1::Amount::name);
  return amount == batch.needs.items().end() ? 1 : std::max(1u, amount->shares());
}

int64_t TimesGranted(const Grant* grant, const std::string& name, const std::string& item) {
  if (grant == nullptr || !grant->items.contains(name)) return 0;
  return std::ranges::count(grant->items.at(name), item);
}

}  // namespace

void GrantChecker::OnWorker(uint64_t incarnation, uint32_t index) {
  const bool is_first = has_started_.insert(index).second;
  const Instant job_ends = After(scheduler_.now(), plan_.workers[index].TimeLeft());
  workers_[incarnation] = {index, is_first ? job_ends : kNever};
}

void GrantChecker::OnGone(uint64_t incarnation) {
  const auto gone = workers_.extract(incarnation);
  if (!gone.empty() && plan_.workers[gone.mapped().index].has_job_id) ++ended_jobs_;
  std::erase_if(running_, [&](const auto& entry) { return entry.first.first == incarnation; });
}

void GrantChecker::OnStart(Place place, const BatchPlan& batch, uint64_t task,
                           const std::shared_ptr<const Grant>& grant) {
  running_[place] = {{batch.index, task}, grant};
  const Worker& worker = workers_.at(place.first);
  if (grant != nullptr && !grant->items.empty()) coverage_.Count("seen.task_with_items");
  for (const char* broken :
       {CheckTags(worker.index, plan_.workers[worker.index], batch.needs),
        CheckGrant(batch, MemoryMaxOf(batch, task), grant.get()), CheckItems(place),
        CheckRoom(place.first), CheckPins(place), CheckTurns(batch, task), CheckLimit(batch),
        CheckTime(worker, batch, task), CheckRetry(worker, batch, task, grant.get())}) {
    if (broken == nullptr) continue;
    checker_.Fail("plan " + std::to_string(batch.index) + ": task " + std::to_string(task) +
                  " started, but " + broken);
  }
}

void GrantChecker::OnEnd(Place place) {
  const Task task = running_.extract(place).mapped().task;
  if (plan_.batches[task.first].max_running > 0) ended_on_.emplace(task, place.first);
}

void GrantChecker::OnFailure(uint64_t incarnation, const BatchPlan& batch, uint64_t task,
                             const Grant& grant) {
  if (!grant.items.contains("gpu")) return;
  if (!batch.broken_gpu.empty()) coverage_.Count("seen.failed_beside_broken_gpu");
  for (const std::string& gpu : grant.items.at("gpu"))
    workers_.at(incarnation).failed[gpu][task] = scheduler_.now();
}

// The ventilator keeps a task's items only in memory, and learns them only from an ack. Other
// batches and other causes of failure can leave a retry no choice.
const char* GrantChecker::CheckRetry(const Worker& worker, const BatchPlan& batch, uint64_t task,
                                     const Grant* grant) {
  if (worker.failed.empty() || MayHaveForgotten() || plan_.batches.size() > 1 ||
      grant->items.size() > 1 || batch.full != 0 || batch.has_files || batch.greedy_percent > 0) {
    return nullptr;
  }
  const std::vector<std::string>& gpus = grant->items.at("gpu");
  const size_t offered = plan_.workers[worker.index].resources.items.at("gpu").size();
  if (offered < worker.failed.size() + gpus.size()) return nullptr;
  for (const auto& [gpu, tasks] : worker.failed) {
    if (!tasks.contains(task) || scheduler_.now() - tasks.at(task) >= Seconds(60)) continue;
    if (std::ranges::count(gpus, gpu) > 0)
      return "it has failed with this GPU, and others are sound";
    coverage_.Count("seen.retry_with_other_gpu");
  }
  return nullptr;
}

const char* GrantChecker::CheckRoom(uint64_t incarnation) const {
  const WorkerPlan& worker = plan_.workers[workers_.at(incarnation).index];
  uint32_t cpus = 0;
  uint64_t memory_bytes = 0;
  for (const auto& [place, running] : running_) {
    if (place.first != incarnation) continue;
    cpus += CpusOf(plan_.batches[running.task.first].needs);
    if (running.grant == nullptr) continue;
    memory_bytes += running.grant->memory_bytes;
    for (const auto& [name, items] : running.grant->items) {
      const auto offered = worker.resources.items.find(name);
      for (const std::string& item : items) {
        if (offered == worker.resources.items.end() ||
            std::ranges::count(offered->second, item) == 0) {
          return "its worker does not offer its item";
        }
      }
    }
  }
  if (cpus > worker.slots) return "its worker has too few CPUs";
  return memory_bytes > worker.resources.memory_bytes ? "its worker has too little memory"
                                                      : nullptr;
}

const char* GrantChecker::CheckItems(Place place) {
  const Running& own = running_.at(place);
  if (own.grant == nullptr) return nullptr;
  const BatchPlan& batch = plan_.batches[own.task.first];
  for (const auto& [name, items] : own.grant->items) {
    const uint32_t seats = SeatsOf(batch, name);
    for (const std::string& item : items) {
      int64_t holders = 0;
      for (const auto& [at, running] : running_) {
        const int64_t times = TimesGranted(running.grant.get(), name, item);
        if (at.first != place.first || times == 0) continue;
        holders += times;
        const BatchPlan& other = plan_.batches[running.task.first];
        if (holders > seats || other.owner != batch.owner || SeatsOf(other, name) != seats) {
          return "another task has its item";
        }
      }
      if (seats > 1 && holders == seats) coverage_.Count("seen.full_team");
    }
  }
  return nullptr;
}

// A simulated worker has a CPU for each slot.
const char* GrantChecker::CheckPins(Place place) {
  const Running& own = running_.at(place);
  if (own.grant == nullptr) return nullptr;
  const v1::Needs& needs = plan_.batches[own.task.first].needs;
  if (own.grant->pinned.size() != (needs.pin() ? CpusOf(needs) : 0)) {
    return "it is pinned to the wrong number of CPUs";
  }
  if (!needs.pin()) return nullptr;
  coverage_.Count("seen.pinned_task");
  std::set<uint32_t> pinned;
  for (const auto& [at, running] : running_) {
    if (at.first != place.first || running.grant == nullptr) continue;
    for (const uint32_t cpu : running.grant->pinned) {
      if (!pinned.insert(cpu).second) return "another task is pinned to its CPU";
    }
  }
  return nullptr;
}

const char* GrantChecker::CheckTurns(const BatchPlan& batch, uint64_t task) {
  has_run_.insert(batch.index);
  if (!batch.is_stream || task + 1 < batch.tasks) return nullptr;
  coverage_.Count("seen.end_of_stream");
  return has_run_.size() < plan_.batches.size() ? "another batch has had no turn" : nullptr;
}

const char* GrantChecker::CheckLimit(const BatchPlan& batch) {
  if (batch.max_running == 0) return nullptr;
  const auto running = std::ranges::count_if(running_, [&](const auto& entry) {
    const BatchPlan& other = plan_.batches[entry.second.task.first];
    const bool shares = batch.limit_of != 0 && other.limit_of == batch.limit_of;
    return (other.index == batch.index || shares) && !MayHaveEnded(entry.second.task);
  });
  if (running == batch.max_running) coverage_.Count("seen.at_max_running");
  return running > batch.max_running && !WasAnyCutOff() ? "its batch is above --max-running"
                                                        : nullptr;
}

const char* GrantChecker::CheckTime(const Worker& worker, const BatchPlan& batch, uint64_t task) {
  if (worker.job_ends == kNever || !batch.costs) return nullptr;
  coverage_.Count("seen.task_in_job");
  const bool fits = scheduler_.now() + batch.Run(task) <= worker.job_ends + kJobEndSlack;
  return fits || WasAnyCutOff() ? nullptr : "it cannot end before its worker's job does";
}

// Each ended job may double the memory once. A job that was cut off seems to have ended. R218
uint64_t GrantChecker::MemoryMaxOf(const BatchPlan& batch, uint64_t task) const {
  const uint64_t doubled = batch.needs.memory_bytes() << std::min(ended_jobs_, 16u);
  if (doubled >= batch.MemoryMax() || batch.IsGreedy(task)) return batch.MemoryMax();
  const bool has_jobs = std::ranges::any_of(plan_.workers, &WorkerPlan::has_job_id);
  return has_jobs && WasAnyCutOff() ? batch.MemoryMax() : doubled;
}

// The result of a dead worker may become durable while its task runs again. That copy then runs to
// its end, but it is no unfinished task. R149
bool GrantChecker::MayHaveEnded(Task task) const {
  const auto [begin, end] = ended_on_.equal_range(task);
  return std::any_of(begin, end, [&](const auto& on) { return !workers_.contains(on.second); });
}

bool GrantChecker::MayHaveForgotten() const {
  return std::ranges::any_of(coverage_.counts(),
                             [](const auto& entry) { return entry.first.starts_with("fault."); });
}

// After one of these faults, a worker may run tasks that the ventilator does not count. Crashes do
// not excuse that, unless the ventilator loses its manifest.
bool GrantChecker::WasAnyCutOff() const {
  constexpr const char* kCuts[] = {"fault.cut_off", "fault.severed", "fault.pause",
                                   "fault.clock_jump", "fault.journal_lost"};
  return std::ranges::any_of(kCuts, [&](const char* fault) { return coverage_.Of(fault) > 0; });
}

}  // namespace fanmill::sim
