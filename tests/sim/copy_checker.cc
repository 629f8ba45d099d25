#include "tests/sim/copy_checker.h"

#include <algorithm>
#include <string>

namespace fanmill::sim {
namespace {

// A worker is reachable if its reports have arrived for a while, without a longer gap.
constexpr Duration kReportGapMax = Millis(1500);
constexpr Duration kReachableAfter = Seconds(2);

std::string CopyText(std::pair<uint32_t, uint64_t> task) {
  return "task " + std::to_string(task.second) + " of batch " + std::to_string(task.first);
}

}  // namespace

void CopyChecker::OnStart(Place place, uint32_t batch, uint64_t task) {
  const Instant now = scheduler_.now();
  const auto [last, is_first] = last_start_.try_emplace({batch, task});
  if (!is_first) coverage_.Count("seen.started_again");
  running_[place] = {{batch, task}, now, is_first ? Duration::max() : now - last->second.at};
  last->second = {place, now};
  cut_short_.erase({batch, task});
}

void CopyChecker::OnStoppedAsCopy(Place place) {
  const auto& [task, started, delay] = running_.at(place);
  coverage_.Count(closed_.contains(task.first) ? "seen.copy_stopped_late" : "seen.copy_stopped");
  if (last_start_.at(task).place == place && delay >= Duration{0}) cut_short_.insert(task);
}

// The ventilator knows the start of an attempt only from its age by the worker's clock. R149
void CopyChecker::OnClockLeap(uint64_t incarnation, Duration leap) {
  for (auto& [place, copy] : running_) {
    if (place.first == incarnation) copy.delay -= leap;
  }
}

void CopyChecker::OnDied(uint64_t incarnation) {
  std::erase_if(running_, [&](const auto& entry) { return entry.first.first == incarnation; });
}

void CopyChecker::OnReport(uint64_t incarnation) {
  const Instant now = scheduler_.now();
  Contact& contact = contacts_.try_emplace(incarnation, Contact{now, now}).first->second;
  if (now - contact.last > kReportGapMax) contact.since = now;
  contact.last = now;
}

void CopyChecker::OnClosed(uint32_t batch, bool cancelled) {  // R148, R149
  if (!closed_.insert(batch).second || cancelled || cancelled_.contains(batch)) return;
  for (const Task& task : cut_short_) {
    if (task.first != batch || checker_.WasCancelAsked(batch, task.second)) continue;
    checker_.Fail("the last copy of " + CopyText(task) + " was stopped");
  }
  for (const auto& [place, copy] : running_) {
    const auto contact = contacts_.find(place.first);
    if (copy.task.first != batch || contact == contacts_.end()) continue;
    const auto [since, last] = contact->second;
    const bool is_reachable = scheduler_.now() - last <= kReportGapMax &&
                              last - std::max(since, copy.started) >= kReachableAfter;
    if (is_reachable) checker_.Fail("a copy of " + CopyText(copy.task) + " outlasts its batch");
  }
}

void CopyChecker::OnReleased(uint32_t batch, const RangeSet& tasks) {  // R193
  std::set<std::optional<Task>> partners;
  for (const auto& [begin, end] : tasks.ranges()) {
    for (uint64_t task = begin; task < end; ++task)
      partners.insert(checker_.PartnerOf(batch, task));
  }
  for (const auto& [place, copy] : running_) {
    const auto contact = contacts_.find(place.first);
    if (!partners.contains(copy.task) || contact == contacts_.end()) continue;
    const auto [since, last] = contact->second;
    if (scheduler_.now() - last > kReportGapMax || last - since < kReachableAfter) continue;
    checker_.Fail("a follower was released beside a copy of " + CopyText(copy.task));
  }
}

}  // namespace fanmill::sim
