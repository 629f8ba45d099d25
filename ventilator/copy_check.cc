#include "ventilator/copy_check.h"

#include <algorithm>

namespace fanmill::ventilator {

void CheckCopies(Instant now, Mill& mill, Lanes& lanes, Leases& leases, bool workers_may_return,
                 Outbox& outbox) {
  if (!std::exchange(mill.has_copies, false)) return;
  for (const auto& entry : mill.batches) {
    Batch& batch = *entry.second;
    Copies& copies = batch.copies;
    if (!batch.life.live() || copies.stage() == Copies::Stage::kNone) continue;
    mill.has_copies = true;
    const auto may_run = [&batch](const auto& lane) { return lane.second.MayRun(batch.id); };
    if (!batch.HasAllEnds()) {
      copies.set_stage(Copies::Stage::kPossible);
    } else if (copies.stage() == Copies::Stage::kPossible) {
      mill.Count("R148");
      copies.set_stage(Copies::Stage::kChecking);
      for (auto& [token, lane] : lanes.all()) {
        lane.awaited_report = leases.AskNow(now, lane, outbox);
      }
    }
    if (copies.stage() == Copies::Stage::kChecking && !workers_may_return &&
        std::ranges::none_of(lanes.all(), may_run)) {
      copies.set_stage(Copies::Stage::kNone);
      mill.facts_news = true;
    }
  }
}

}  // namespace fanmill::ventilator
