// Which batches the sink knows, and which of them are over though nobody closed them: a ventilator
// that lost its tasks closes nothing any more.
#include <algorithm>
#include <string>
#include <utility>

#include "sink/ledger.h"

namespace fanmill {

// The batch, made when new. Null when there is no place for it.
Batch* Ledger::BatchFor(uint32_t number, Instant now, Outbox& outbox) {
  if (Batch* known = batches_.Find(number)) return known;
  const auto is_gone = [this](uint32_t each) { return IsGone(*batches_.Find(each)); };
  if (batches_.full()) deletions_.MakePlace(is_gone, SceneNow(now, outbox));
  if (Batch* made = batches_.Make(number)) {
    told_of_no_place_ = false;
    return made;
  }
  Count("stray_batch");
  if (batches_.full() && !std::exchange(told_of_no_place_, true)) {
    notices_.push_back("the sink already has " + std::to_string(batches_.all().size()) +
                       " batches, the maximum, and cannot forget any of them yet; it accepts no "
                       "results of other batches until more of these have ended");
  }
  return nullptr;
}

// R17. Not of what was only heard of in results, which need not come from a worker.
uint32_t Ledger::LastOpened() const {
  const auto& all = batches_.all();
  const auto last = std::find_if(all.rbegin(), all.rend(), [](const auto& entry) {
    return entry.second.fold.opened() || entry.second.fold.stamp() != 0;
  });
  return last == all.rend() ? 0 : last->first;
}

// R69. Before the first state nothing is gone, nor while the ledger is read: its rows count.
// Nor does a state tell of a batch that began after the controller had made it.
bool Ledger::IsGone(const Batch& batch) const {
  const uint32_t number = batch.fold.batch();
  return phase_ != Phase::kRecovering && member_.answered() > batch.begun_at &&
         number <= member_.state().batches_through() && !listed_.contains(number);
}

// R69. One that was not begun may be forming: a controller that restarted hears of it later.
void Ledger::CloseIfGone(Batch& batch, Instant now, Outbox& outbox) {
  if (batch.fold.closed() || batch.closing || !batch.begun || !IsGone(batch)) return;
  Count("R69");
  notices_.push_back("batch " + std::to_string(batch.fold.batch()) +
                     " has ended according to the controller, but the ventilator has not closed "
                     "it; the sink closes it");
  Close(batch, !batch.fold.IsComplete(), batch.fold.tasks(), now, outbox);
}

// A reply without a state says that the one before is still true.
void Ledger::JudgeBegun(Instant now, Outbox& outbox) {
  for (auto number = begun_.begin(); number != begun_.end();) {
    Batch* const batch = batches_.Find(*number);
    if (batch != nullptr) CloseIfGone(*batch, now, outbox);
    number = batch == nullptr || batch->fold.closed() ? begun_.erase(number) : std::next(number);
  }
}

void Ledger::CloseGone(Instant now, Outbox& outbox) {
  listed_.clear();
  for (const pb::BatchState& known : member_.state().batches()) listed_.insert(known.batch());
  JudgeBegun(now, outbox);
}

}  // namespace fanmill
