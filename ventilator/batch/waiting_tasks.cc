#include "ventilator/batch/waiting_tasks.h"

#include <algorithm>
#include <optional>

#include "lib/core/limits.h"

namespace fanmill::ventilator {

WaitingTasks::WaitingTasks(uint32_t batch, const pb::Spec& spec, uint64_t seed, TaskStates& states,
                           Troubles& troubles, HostRecord& hosts)
    : batch_(batch),
      no_rerun_(spec.no_rerun()),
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
  } else {
    again_.Add(task);
  }
}

void WaitingTasks::PlaceStarted(uint64_t task, const char* cause) {
  if (no_rerun_) troubles_.GiveUp(task, cause);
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

void WaitingTasks::FinaliseCancelled(size_t most) {
  while (!cancelled_.empty() && finalising_.size() < most) {
    const auto [begin, end] = cancelled_.TakeRun(most - finalising_.size());
    for (uint64_t task = begin; task < end; ++task) {
      // The epoch stays 0, which no attempt has. The sink would show the result of that attempt.
      pb::AttemptFailure& failure = finalising_[task];
      failure.set_batch(batch_);
      failure.set_task(task);
      failure.set_attempt(std::max(troubles_.NextAttempt(task) - 1, 1u));
      failure.set_status(pb::CANCELLED);
    }
  }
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

std::pair<uint64_t, uint64_t> WaitingTasks::PeekFor(Instant now, const std::string& host,
                                                    const RangeSet& waiting) {
  constexpr int kPassedOverMax = 64;  // tasks that a host should not get, before one that it may
  int passed_over = 0;
  for (const auto& [first, last] : waiting.ranges()) {
    for (uint64_t begin = first; begin < last; ++begin) {
      const uint64_t end = troubles_.FirstBarred(now, begin, last, host, hosts_);
      if (end > begin) return {begin, end};
      if (++passed_over == kPassedOverMax) return {0, 0};
    }
  }
  return {0, 0};
}

void WaitingTasks::TakeAgain(uint64_t begin, uint64_t end) {
  again_.Remove(begin, end);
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
  return back_off_.Remove(task);
}

void WaitingTasks::Unplace(uint64_t begin, uint64_t end) {
  for (RangeSet* waiting : {&again_, &alone_, &resting_, &cancelled_}) {
    if (!waiting->empty()) waiting->Remove(begin, end);
  }
}

void WaitingTasks::Clear() {
  for (RangeSet* waiting : {&again_, &alone_, &resting_, &cancelled_}) waiting->Clear();
  back_off_.Clear();
  finalising_.clear();
}

const std::string* WaitingTasks::QuarantineOf(uint64_t task) const {
  const auto found = finalising_.find(task);
  const bool lost = found != finalising_.end() && found->second.status() == pb::LOST;
  return lost ? &found->second.cause() : nullptr;
}

int WaitingTasks::CountPlaces(uint64_t task) const {
  return again_.Contains(task) + alone_.Contains(task) + resting_.Contains(task) +
         back_off_.Contains(task) + cancelled_.Contains(task) + finalising_.contains(task);
}

}  // namespace fanmill::ventilator
