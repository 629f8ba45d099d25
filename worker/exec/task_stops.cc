#include "worker/exec/task_stops.h"

#include "lib/os/clock.h"
#include "worker/exec/exec_command.h"

namespace fanmill {
namespace {

constexpr Duration kSweepEvery = Millis(1);

}  // namespace

// The mark also finds the processes that successful tasks have left in other sessions.
void TaskStops::AddBatch(uint32_t batch) {
  Batch added{Sweep(batch == 0 ? "" : BatchMark(batch))};
  ++batches_.try_emplace(batch, std::move(added)).first->second.requests;
}

void TaskStops::AddAttempt(Sweep sweep, std::optional<uint32_t> waiting_slot) {
  attempts_.push_back({std::move(sweep), waiting_slot});
}

Sweep* TaskStops::SweepOf(uint32_t batch) {
  const auto found = batches_.find(batches_.contains(batch) ? batch : 0);
  return found == batches_.end() ? nullptr : &found->second.sweep;
}

bool TaskStops::IsResting() const { return next_round_ != kNever && Now() < next_round_; }

std::vector<TaskStops::SweptSlot> TaskStops::SweepAttempts() {
  std::vector<SweptSlot> swept;
  attempts_.remove_if([&swept](Attempt& attempt) {
    if (!attempt.sweep.Pass()) return false;
    if (attempt.slot.has_value()) swept.push_back({*attempt.slot, attempt.sweep.left()});
    return true;
  });
  next_round_ = attempts_.empty() ? kNever : After(Now(), kSweepEvery);
  return swept;
}

std::vector<TaskStops::SweptBatch> TaskStops::SweepBatches(
    absl::FunctionRef<bool(uint32_t)> has_ended) {
  std::vector<SweptBatch> swept;
  for (auto& [number, batch] : batches_) {
    if (!has_ended(number)) continue;  // The end of its last task wakes the caller.
    if (Pass(number, batch)) {
      swept.push_back({number, batch.sweep.left(), batch.requests});
    } else {
      next_round_ = After(Now(), kSweepEvery);
    }
  }
  for (const SweptBatch& each : swept) batches_.erase(each.batch);
  return swept;
}

// It reports the leftovers after the kill, so that the guardian does not report them again.
bool TaskStops::Pass(uint32_t number, Batch& batch) {
  std::vector<Leftover> leftovers;
  const bool is_first = !std::exchange(batch.has_begun, true);
  if (is_first && number == 0 && on_leftovers_) leftovers = FindLeftovers();
  const bool is_over = batch.sweep.Pass();
  if (!leftovers.empty()) on_leftovers_(std::move(leftovers));
  return is_over;
}

void TaskStops::ExtendDeadlines(Duration pause) {
  for (Attempt& attempt : attempts_) attempt.sweep.Excuse(pause);
  for (auto& [number, batch] : batches_) batch.sweep.Excuse(pause);
}

}  // namespace fanmill
