#include "monitor/dashboard/timeline.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fanmill::dashboard {
namespace {

constexpr double kMergedBarSeconds = 0.25;  // short attempts merge up to this length
constexpr double kBarTolerance = 0.05;      // between the clocks of two replies
constexpr double kRateSeconds = 5;
constexpr double kOverdueFactor = 4;
constexpr double kOverdueSecondsMin = 1;

uint64_t AttemptsOf(const pb::WorkerDetails& worker) {
  return worker.ok() + worker.failed() + worker.repeated();
}

Bar::Fate FateOf(const pb::Attempt& attempt) {
  if (attempt.fate() == pb::Attempt::SUCCEEDED) return Bar::kOk;
  return attempt.fate() == pb::Attempt::ENDED_TASK ? Bar::kFailed : Bar::kRepeated;
}

// The sink may have the result of a task that the ventilator still lists.
bool HasEndedSince(const WorkerLine& worker, uint32_t slot, const Bar& running) {
  const auto bars = worker.ended.find(slot);
  if (bars == worker.ended.end() || bars->second.empty()) return false;
  const Bar& last = bars->second.back();
  return last.to > std::max(running.from + kBarTolerance, (running.from + running.to) / 2);
}

void ForgetBefore(double limit, WorkerLine& worker) {
  std::erase_if(worker.seconds, [limit](const auto& second) { return second.at < limit; });
  for (auto& [slot, bars] : worker.ended) {
    while (bars.size() > 1 && bars.front().to < limit) bars.pop_front();  // the last one has `nth`
  }
}

// One entry may stand for several short tasks, each with its own serial.
uint64_t LastSerialOf(const pb::Attempt& attempt) {
  return attempt.serial() + std::max(attempt.tasks(), 1U) - 1;
}

}  // namespace

std::string WorkerLine::name() const {
  return member.name().empty() ? absl::StrCat(member.host(), ":", member.pid()) : member.name();
}

double WorkerLine::rate() const {
  double attempts = 0;
  double window = 0;
  for (size_t i = seconds.size(); i > 1 && window < kRateSeconds; --i) {
    attempts += static_cast<double>(seconds[i - 1].ended);
    window = seconds.back().at - seconds[i - 2].at;
  }
  return window > 0 ? attempts / window : 0;
}

void Timeline::OnMembers(double at, const pb::CommandReply& status) {
  std::set<uint64_t> present;
  for (const pb::Member& member : status.members()) {
    if (member.role() != pb::WORKER || member.gone()) continue;
    present.insert(member.incarnation());
    incarnations_[member.number()] = member.incarnation();
    WorkerLine& worker = workers_[member.incarnation()];
    worker.member = member;
    worker.gone = 0;
    // The ventilator's count replaces it.
    worker.busy = std::max(member.running(), member.busy_slots());
    worker.seconds.push_back({at, worker.busy});
  }
  const double limit = at - kTimelineSeconds;
  std::erase_if(workers_, [limit](const auto& entry) {
    return entry.second.gone > 0 && entry.second.gone < limit;
  });
  std::erase_if(incarnations_, [&](const auto& entry) { return !workers_.contains(entry.second); });
  slots_ = 0;
  for (auto& [incarnation, worker] : workers_) {
    if (!present.contains(incarnation) && worker.gone == 0) {
      worker.gone = at;
      worker.busy = 0;
    }
    ForgetBefore(limit, worker);
    slots_ += worker.member.slots();
  }
}

void Timeline::OnAttempts(double at, double started, const pb::BatchDetails& before,
                          const pb::BatchDetails& details) {
  std::map<uint32_t, uint64_t> counted;
  for (const pb::WorkerDetails& worker : before.workers()) {
    counted[worker.number()] = AttemptsOf(worker);
  }
  for (const pb::WorkerDetails& counts : details.workers()) {
    WorkerLine* worker = Find(counts.number());
    if (!before.has_summary() || worker == nullptr || worker->seconds.empty()) continue;
    worker->seconds.back().ended +=
        AttemptsOf(counts) - std::min(AttemptsOf(counts), counted[counts.number()]);
  }

  uint64_t seen = before.attempts().empty() ? 0 : LastSerialOf(*before.attempts().rbegin());
  for (const pb::Attempt& attempt : details.attempts()) {
    if (attempt.serial() <= seen) continue;
    const double from = started + InSeconds(attempt.start_us());
    const double to = from + InSeconds(attempt.run_us()) * attempt.tasks();
    if (attempt.serial() != seen + 1 || attempt.slot() == 0 || slots_ > kDrawnSlotsMax) {
      incomplete_until_ = std::max(incomplete_until_, std::min(at, to) + kTimelineSeconds);
    }
    seen = LastSerialOf(attempt);
    WorkerLine* worker = Find(attempt.worker());
    if (worker == nullptr || slots_ > kDrawnSlotsMax || to < at - kTimelineSeconds) continue;
    AddBar(at, *worker, attempt.slot(), {from, to, FateOf(attempt)});
  }
}

void Timeline::AddBar(double at, WorkerLine& worker, uint32_t slot, Bar bar) {
  if (slot == 0 || slot > worker.member.slots()) return;
  std::deque<Bar>& bars = worker.ended[slot];
  if (!bars.empty()) {
    Bar& last = bars.back();
    const bool follows = std::abs(bar.from - last.to) < kBarTolerance;
    if (follows && last.fate == bar.fate && bar.to - last.from < kMergedBarSeconds) {
      last.to = std::max(last.to, bar.to);
      return;
    }
    bar.nth = last.nth + 1;
  }
  bars.push_back(bar);
  if (bars.size() <= kBarsPerSlotMax) return;
  incomplete_until_ = std::max(incomplete_until_, std::min(at, bars.front().to) + kTimelineSeconds);
  bars.pop_front();
}

void Timeline::OnActivity(double at, const pb::ActivityReply& activity,
                          const std::map<uint32_t, double>& usual) {
  for (const pb::WorkerActivity& active : activity.workers()) {
    WorkerLine* worker = Find(active.number());
    if (worker == nullptr || worker->gone > 0) continue;
    worker->busy = worker->seconds.back().busy = active.busy();
    worker->running.clear();
  }
  for (const pb::ActiveTask& task : activity.tasks()) {
    WorkerLine* worker = Find(task.worker());
    if (worker == nullptr || worker->gone > 0) continue;
    const double age = InSeconds(task.age_us());
    double expected = InSeconds(task.expected_us());
    if (expected == 0) expected = usual.contains(task.batch()) ? usual.at(task.batch()) : HUGE_VAL;
    const bool is_overdue = age > std::max(kOverdueSecondsMin, kOverdueFactor * expected);
    worker->running[task.slot()] = {at - age, at, is_overdue ? Bar::kOverdue : Bar::kRunning};
  }
  for (auto& [incarnation, line] : workers_) {
    WorkerLine& worker = line;  // clang 16 cannot capture a binding
    std::erase_if(worker.running, [&worker](const auto& entry) {
      return HasEndedSince(worker, entry.first, entry.second);
    });
    if (worker.gone == 0) continue;
    // These attempts were lost with their worker.
    for (const auto& [slot, bar] : std::exchange(worker.running, {})) {
      AddBar(at, worker, slot, {bar.from, bar.to, Bar::kRepeated});
    }
  }
}

void Timeline::OnDeath(uint32_t worker, double at, const std::string& cause) {
  for (auto& [incarnation, line] : workers_) {
    const bool was_there = !line.seconds.empty() && line.seconds.front().at <= at;
    if (line.member.number() != worker || line.gone < at || !was_there) continue;
    line.gone = at;
    line.death = cause;
  }
}

bool Timeline::HasBars(double at) const {
  return slots_ <= kDrawnSlotsMax && at >= incomplete_until_;
}

WorkerLine* Timeline::Find(uint32_t number) {
  const auto found = incarnations_.find(number);
  return found == incarnations_.end() ? nullptr : &workers_.at(found->second);
}

}  // namespace fanmill::dashboard
