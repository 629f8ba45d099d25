#include "tests/sim/gang_checker.h"

#include <algorithm>
#include <set>

namespace fanmill::sim {

void GangChecker::OnHanded(uint64_t incarnation, uint32_t machine, const BatchPlan& plan,
                           uint64_t part, const v1::GangPlace& place) {
  const auto [entry, is_first] = gangs_.try_emplace(plan.index, Gang{place, {}});
  Gang& gang = entry->second;
  Expect(gang.parts.emplace(part, Part{incarnation}).second, plan, "a part has moved");
  const auto own = static_cast<int>(part);
  Expect(place.hosts(own) == HostNameOf(machine) && place.addresses(own) == AddressOf(machine),
         plan, "a part is not at its place");
  Expect(place.SerializeAsString() == gang.place.SerializeAsString(), plan,
         "its parts have different places");
  const std::set<std::string> hosts(place.hosts().begin(), place.hosts().end());
  Expect(hosts.size() == plan.parts, plan, "two parts share a host");
  if (!is_first) return;
  for (const auto& [index, other] : gangs_) {
    if (index == plan.index) continue;
    Expect(other.place.key() != place.key(), plan, "another gang has its key");
    if (!other.Runs()) continue;
    coverage_.Count("seen.gangs_side_by_side");
    Expect(other.place.port() != place.port(), plan, "another running gang has its ports");
  }
}

void GangChecker::OnPrepared(const BatchPlan& plan, uint64_t part) {
  Part& own = gangs_.at(plan.index).parts.at(part);
  own.stage = Stage::kPrepared;
  own.was_prepared = true;
}

void GangChecker::OnStart(const BatchPlan& plan, uint64_t part) {
  Gang& gang = gangs_.at(plan.index);
  const auto was_prepared = [](const auto& entry) { return entry.second.was_prepared; };
  Expect(std::ranges::count_if(gang.parts, was_prepared) == plan.parts, plan,
         "a part has started before all were prepared");
  gang.parts.at(part).stage = Stage::kStarted;
  coverage_.Count("seen.part_started");
  const Duration waited = scheduler_.now().time_since_epoch() - plan.opens;
  Expect(waited <= plan.starts_within, plan,
         "a part has started only after " + std::to_string(waited / Millis(1)) + " ms");
}

void GangChecker::OnEnd(const BatchPlan& plan, uint64_t part, bool is_ok) {
  gangs_.at(plan.index).parts.at(part).stage = is_ok ? Stage::kSucceeded : Stage::kBrokenOff;
}

void GangChecker::OnGone(uint64_t incarnation) {
  for (auto& [index, gang] : gangs_) {
    for (auto& [number, part] : gang.parts) {
      if (part.incarnation != incarnation || part.stage >= Stage::kSucceeded) continue;
      part.stage = Stage::kBrokenOff;
      coverage_.Count("seen.part_died");
    }
  }
}

bool GangChecker::Waits(const BatchPlan& batch, uint64_t task) {
  const auto is_awaited = [&](const BatchPlan& other) {
    return other.caller == batch.index && !checker_.HasClosed(other.index);
  };
  if (std::ranges::any_of(plan_.batches, is_awaited)) return true;
  if (batch.parts == 0 || batch.FateOf(task) != Fate::kOk) return false;
  return std::ranges::any_of(gangs_.at(batch.index).parts, [](const auto& entry) {
    return entry.second.stage != Stage::kStarted && entry.second.stage != Stage::kSucceeded;
  });
}

void GangChecker::CheckFaultFree() {
  for (const BatchPlan& plan : plan_.batches) {
    const auto cancels = [](const SteerStep& step) { return !step.tasks.empty(); };
    const bool may_be_cancelled = plan.cancel_after.has_value() || !plan.after.empty() ||
                                  std::ranges::any_of(plan.steps, cancels) || plan_.midway();
    const bool may_fail = plan.fails_percent + plan.flaky_percent + plan.greedy_percent > 0 ||
                          (plan.lacking | plan.full) != 0 || plan.has_files || plan_.sink_disk != 0;
    if (plan.parts == 0 || may_be_cancelled || may_fail) continue;
    const auto has_succeeded = [](const auto& entry) {
      return entry.second.stage == Stage::kSucceeded;
    };
    Expect(std::ranges::count_if(gangs_[plan.index].parts, has_succeeded) == plan.parts, plan,
           "without a fault, not all parts have succeeded");
    coverage_.Count("seen.gang_had_to_succeed");
  }
}

bool GangChecker::Gang::Runs() const {
  return std::ranges::any_of(
      parts, [](const auto& entry) { return entry.second.stage < Stage::kSucceeded; });
}

void GangChecker::Expect(bool holds, const BatchPlan& gang, const std::string& what) {
  if (!holds) checker_.Fail("plan " + std::to_string(gang.index) + ": " + what);
}

// A part is stopped or cancelled only after the result of a failure. R286
bool Checker::IsEndOfFailedGang(const Seen& seen, const v1::TerminalRow& row) {
  const auto is_cause = [&](const auto& entry) {
    const v1::TerminalRow& other = entry.second;
    return other.status() != v1::OK && other.status() != v1::CANCELLED &&
           other.note() != v1::STOPPED_PART;
  };
  return (row.status() == v1::CANCELLED || row.note() == v1::STOPPED_PART) &&
         (std::ranges::any_of(seen.terminal, is_cause) || !seen.cancels_asked.empty());
}

}  // namespace fanmill::sim
