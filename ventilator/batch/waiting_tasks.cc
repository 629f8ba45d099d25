#include "ventilator/batch/waiting_tasks.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include "lib/core/limits.h"

namespace fanmill::ventilator {

WaitingTasks::WaitingTasks(uint32_t batch, const pb::Spec& spec, uint64_t seed, TaskStates& states,
                           Troubles& troubles, HostRecord& hosts)
    : batch_(batch),
      no_rerun_(spec.no_rerun()),
      is_gang_(spec.has_gang()),
      states_(states),
      troubles_(troubles),
      hosts_(hosts),
      back_off_(spec, seed) {}

void WaitingTasks::Place(uint64_t task) {
  if (states_.cancels().Contains(task)) {
    cancelled_.Add(task);
  } else if (const auto verdict = troubles_.Verdict(batch_, task)) {
    finalising_[task] = *verdict;
  } else if (troubles_.RunsAlone(task)) {
    alone_.Add(task);
  } else if (const uint64_t memory = troubles_.MemoryOf(task); memory > troubles_.memory_bytes()) {
    larger_[memory].Add(task);
  } else {
    again_.Add(task);
  }
}

void WaitingTasks::Resize(uint64_t task) {
  if (!again_.Contains(task) && !RemoveLarger(task, task + 1)) return;
  again_.Remove(task);
  Place(task);
}

void WaitingTasks::PlaceStarted(uint64_t task, const char* cause) {
  const char* const rule = is_gang_ ? "" : ", and --no-rerun forbids a second start";
  if (no_rerun_) troubles_.GiveUp(task, std::string(cause) + rule);
  Place(task);
}

void WaitingTasks::PlaceFailed(Instant now, uint64_t task) {
  const bool is_over =
      states_.cancels().Contains(task) || troubles_.Verdict(batch_, task).has_value();
  if (is_over) return Place(task);
  if (const auto ready = back_off_.Add(now, task, troubles_.Failures(task))) Place(*ready);
}

void WaitingTasks::PlaceCancelled(const RangeSet& tasks) {
  const RangeSet awake = Subtract(tasks, resting_);
  for (const auto& [begin, end] : awake.ranges()) {
    Unplace(begin, end);
    back_off_.Remove(begin, end);
    finalising_.erase(finalising_.lower_bound(begin), finalising_.lower_bound(end));
    cancelled_.Add(begin, end);
  }
}

void WaitingTasks::FinaliseCancelled(size_t most, const RangeSet& spared,
                                     absl::FunctionRef<void(pb::AttemptFailure&)> explain) {
  const RangeSet later = Intersect(cancelled_, spared);
  cancelled_ = Subtract(std::move(cancelled_), later);
  while (!cancelled_.empty() && finalising_.size() < most) {
    const auto [begin, end] = cancelled_.TakeRun(most - finalising_.size());
    for (uint64_t task = begin; task < end; ++task) {
      // The epoch stays 0, which no attempt has. The sink would show the result of that attempt.
      pb::AttemptFailure& failure = finalising_[task];
      failure.set_batch(batch_);
      failure.set_task(task);
      failure.set_attempt(std::max(troubles_.NextAttempt(task) - 1, 1u));
      failure.set_status(pb::CANCELLED);
      explain(failure);
    }
  }
  cancelled_ = Unite(std::move(cancelled_), later);
}

bool WaitingTasks::EndBackOff(Instant now) {
  bool any = false;
  while (const std::optional<uint64_t> task = back_off_.TakeDue(now)) {
    Place(*task);
    any = true;
  }
  return any;
}

void WaitingTasks::WakeResting() {
  const RangeSet cancelled = Intersect(resting_, states_.cancels().tasks());
  resting_ = Subtract(std::move(resting_), cancelled);
  PlaceCancelled(cancelled);
  while (!resting_.empty()) {
    const auto [begin, end] = resting_.TakeRun(kTasksPerBatchMax);
    if (troubles_.empty() && !no_rerun_) {
      again_.Add(begin, end);
    } else {
      for (uint64_t task = begin; task < end; ++task) {
        PlaceStarted(task, "no worker had it after the ventilator's restart");
      }
    }
  }
}

std::pair<uint64_t, uint64_t> WaitingTasks::PeekAgain(Instant now, const std::string& host,
                                                      uint64_t memory_max,
                                                      const TaskFilter& filter) {
  for (auto size = larger_.rbegin(); size != larger_.rend(); ++size) {
    if (size->first > memory_max) continue;
    if (const auto run = PeekFor(now, host, size->second, filter); run.first != run.second)
      return run;
  }
  return PeekFor(now, host, again_, filter);
}

std::pair<uint64_t, uint64_t> WaitingTasks::PeekLonely(Instant now, const std::string& host,
                                                       uint64_t memory_max) {
  const auto run = PeekFor(now, host, alone_);
  if (troubles_.MayRaiseMemory() && troubles_.MemoryOf(run.first) > memory_max) return {0, 0};
  return run;
}

std::pair<uint64_t, uint64_t> WaitingTasks::PeekFor(Instant now, const std::string& host,
                                                    const RangeSet& waiting,
                                                    const TaskFilter& filter) {
  constexpr int kPassedOverMax = 64;  // tasks that a host should not get, before one that it may
  int passed_over = 0;
  for (const auto& [first, last] : waiting.ranges()) {
    for (uint64_t begin = first; begin < last; ++begin) {
      const uint64_t end = troubles_.FirstBarred(now, begin, last, host, hosts_);
      if (end > begin && (!filter.has_value() || (*filter)(begin))) return {begin, end};
      if (++passed_over == kPassedOverMax) return {0, 0};
    }
  }
  return {0, 0};
}

void WaitingTasks::TakeAgain(uint64_t begin, uint64_t end) {
  again_.Remove(begin, end);
  RemoveLarger(begin, end);
  states_.Hold(begin, end);
}

void WaitingTasks::TakeLonely(uint64_t task) {
  alone_.Remove(task);
  states_.Hold(task);
}

bool WaitingTasks::Adopt(uint64_t task) {
  // What was never handed out, is held, has ended or is given up needs nobody.
  if (!Unwait(task)) return false;
  states_.Hold(task);
  return true;
}

bool WaitingTasks::Unwait(uint64_t task) {
  for (RangeSet* waiting : {&again_, &alone_, &resting_}) {
    if (!waiting->Contains(task)) continue;
    waiting->Remove(task);
    return true;
  }
  return RemoveLarger(task, task + 1) || back_off_.Remove(task);
}

bool WaitingTasks::RemoveLarger(uint64_t begin, uint64_t end) {
  bool has_removed = false;
  for (auto size = larger_.begin(); size != larger_.end();) {
    RangeSet& tasks = size->second;
    const uint64_t before = tasks.size();
    tasks.Remove(begin, end);
    has_removed = has_removed || tasks.size() < before;
    size = tasks.empty() ? larger_.erase(size) : std::next(size);
  }
  return has_removed;
}

void WaitingTasks::Unplace(uint64_t begin, uint64_t end) {
  for (RangeSet* waiting : {&again_, &alone_, &resting_, &cancelled_}) {
    if (!waiting->empty()) waiting->Remove(begin, end);
  }
  if (!larger_.empty()) RemoveLarger(begin, end);
}

void WaitingTasks::Clear() {
  for (RangeSet* waiting : {&again_, &alone_, &resting_, &cancelled_}) waiting->Clear();
  larger_.clear();
  back_off_.Clear();
  finalising_.clear();
}

uint64_t WaitingTasks::CountAgain() const {
  uint64_t tasks = again_.size();
  for (const auto& [memory, larger] : larger_) tasks += larger.size();
  return tasks;
}

uint64_t WaitingTasks::MemoryWanted() const {
  const uint64_t lonely = alone_.empty() ? 0 : troubles_.MemoryOf(alone_.ranges().begin()->first);
  const uint64_t most = std::max(lonely, larger_.empty() ? 0 : larger_.rbegin()->first);
  return most > troubles_.memory_bytes() ? most : 0;
}

const std::string* WaitingTasks::QuarantineOf(uint64_t task) const {
  const auto found = finalising_.find(task);
  const bool lost = found != finalising_.end() && found->second.status() == pb::LOST;
  return lost ? &found->second.cause() : nullptr;
}

int WaitingTasks::CountPlaces(uint64_t task) const {
  int larger = 0;
  for (const auto& [memory, tasks] : larger_) larger += tasks.Contains(task) ? 1 : 0;
  return larger + again_.Contains(task) + alone_.Contains(task) + resting_.Contains(task) +
         back_off_.Contains(task) + cancelled_.Contains(task) + finalising_.contains(task);
}

}  // namespace fanmill::ventilator
