#include "ventilator/order/copy_check.h"

#include <algorithm>
#include <utility>

#include "lib/core/range_algebra.h"

namespace fanmill::ventilator {

RangeSet CopyCheck::Screen(uint32_t id, RangeSet numbers) {
  const Batch* batch = mill_.Find(id);
  if (batch == nullptr) return numbers;
  // A cancelled batch has forgotten its suspects, whose copies may still use their grace period.
  const bool suspects_all = batch->life.cancelled();
  if (!suspects_all && batch->copies.suspects().empty()) return numbers;
  const RangeSet tasks = batch->numbers.PositionsOf(numbers);
  const RangeSet suspects =
      batch->numbers.NumbersOf(suspects_all ? tasks : Intersect(tasks, batch->copies.suspects()));
  for (const auto& [begin, end] : suspects.ranges()) next_round_[id].Add(begin, end);
  return Subtract(std::move(numbers), suspects);
}

void CopyCheck::OnReport(Instant now, uint64_t incarnation, const pb::LeaseReport& report) {
  Lane* lane = round_.empty() ? nullptr : lanes_.ByIncarnation(incarnation);
  if (lane == nullptr) return;
  Question& question = questions_[lane->token];
  if (question.is_answered || report.sequence() < question.sequence) return;
  // A chunk that has not arrived within a lease is lost. R34
  question.is_answered =
      report.lane_through() >= question.chunk || now >= begun_ + mill_.options.lease;
  for (const pb::RunningTask& task : report.running()) KeepForNextRound(task.batch(), task.task());
  for (const pb::HeldChunk& held : report.held()) {
    if (held.finished() || !round_.contains(held.batch())) continue;
    const auto chunk = lane->chunks.find(held.chunk());
    if (chunk == lane->chunks.end()) {  // Its tasks may start until the worker has dropped it.
      question.is_answered = false;
      continue;
    }
    const TaskList& tasks = chunk->second.tasks;
    RangeSet unfinished;
    RangeSet::Unpack(held.unfinished(), tasks.size(), &unfinished);
    if (!held.has_unfinished()) unfinished.Add(0, tasks.size());
    for (const auto& [begin, end] : unfinished.ranges()) {
      for (uint64_t i = begin; i < end; ++i) KeepForNextRound(held.batch(), tasks[i]);
    }
  }
  if (!question.is_answered) lanes_.Changed(now, *lane);
}

CopyCheck::Tasks CopyCheck::Settle(Instant now) {
  BeginRound(now);
  const auto awaits = [this](const auto& entry) { return Awaits(entry.second); };
  if (round_.empty() || std::ranges::any_of(lanes_.all(), awaits)) return {};
  Tasks cleared = std::exchange(round_, {});
  BeginRound(now);
  return cleared;
}

// The next pings carry the question, so their pace limits that of the rounds.
void CopyCheck::BeginRound(Instant now) {
  if (!round_.empty() || next_round_.empty()) return;
  round_.swap(next_round_);
  begun_ = now;
  questions_.clear();
  for (auto& [token, lane] : lanes_.all()) {
    // After the ping, the worker of a lane without chunks drops all that arrive late. R41
    questions_[token] = {lane.asks + 1, lane.chunks.empty() ? 0 : lane.sent_through};
    lanes_.Changed(now, lane);
  }
}

bool CopyCheck::Awaits(const Lane& lane) const {
  const auto question = questions_.find(lane.token);
  if (lane.IsOverdue() || (question != questions_.end() && question->second.is_answered)) {
    return false;
  }
  const auto is_busy = [&lane](const auto& entry) { return lane.IsBusyWith(entry.first); };
  return !lane.stripped || std::ranges::any_of(round_, is_busy);  // as in R148
}

void CopyCheck::KeepForNextRound(uint32_t id, uint64_t task) {
  const auto checked = round_.find(id);
  const Batch* batch = mill_.Find(id);
  if (checked == round_.end() || batch == nullptr) return;
  const uint64_t number = batch->numbers.NumberOf(task);
  if (!checked->second.Contains(number)) return;
  checked->second.Remove(number);
  next_round_[id].Add(number);
}

}  // namespace fanmill::ventilator
