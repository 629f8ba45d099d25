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
  const bool has_place = deletions_.MakePlace(begun_, SceneNow(now, outbox));
  if (Batch* made = has_place ? batches_.Make(number) : nullptr) {
    told_of_no_place_ = false;
    return made;
  }
  Count("stray_batch");
  if (!has_place && !std::exchange(told_of_no_place_, true)) {
    notices_.push_back(room_.WhyNoBatch());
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

// R69. No batch is gone while the ledger is read, because its rows count.
void Ledger::CloseGone(Instant now, Outbox& outbox) {
  if (phase_ == Phase::kRecovering) return;
  for (Batch* const batch : begun_.FindGone()) {
    Count("R69");
    notices_.push_back("batch " + std::to_string(batch->fold.batch()) +
                       " has ended according to the controller, but the ventilator has not closed "
                       "it; the sink closes it");
    const Ending ending = batch->fold.IsComplete() ? Ending::kComplete : Ending::kCancelled;
    Close(*batch, ending, batch->fold.tasks(), now, outbox);
  }
}

}  // namespace fanmill
