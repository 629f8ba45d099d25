#include "ventilator/order/followers.h"

#include <utility>

#include "lib/core/range_algebra.h"

namespace fanmill::ventilator {

// A batch that has not started misses the news, and judges all its tasks at its start instead.
void Followers::Settle(Instant now, bool workers_may_return, Outbox& outbox) {
  if (earlier_.empty()) return;
  for (const auto& [id, batch] : mill_.active) {
    if (batch->outcomes != nullptr && batch->outcomes->HasNews()) {
      with_news_.push_back(batch->outcomes);
    }
    if (batch->gate == nullptr || !batch->life.IsRunning()) continue;
    Outcomes& outcomes = earlier_.Of(*batch);
    const Batch* earlier = mill_.Find(batch->spec.order().after_each());
    if (earlier != nullptr && earlier->life.sealed()) outcomes.SetTasks(earlier->accepted());
    if (outcomes.HasNews()) with_news_.push_back(&outcomes);
    Advance(*batch, outcomes, outbox);
  }
  for (Outcomes* outcomes : with_news_) outcomes->ClearNews();
  with_news_.clear();
  if (!workers_may_return) PassCleared(copies_.Settle(now), outbox);
}

void Followers::Advance(Batch& batch, const Outcomes& outcomes, Outbox& outbox) {
  Gate& gate = *batch.gate;
  if (outcomes.is_all_new()) {
    Judge(batch, outcomes, gate.blocked());
  } else if (outcomes.HasNews()) {
    Judge(batch, outcomes,
          Intersect(gate.partners().PositionsOf(outcomes.NewNumbers()), gate.blocked()));
  }
  if (gate.admitted() < batch.life.durable()) {
    RangeSet added;
    added.Add(gate.admitted(), batch.life.durable());
    added = Subtract(batch.states.WithoutEnded(std::move(added)), batch.states.cancels().tasks());
    Judge(batch, outcomes, gate.Admit(batch.life.durable(), std::move(added)));
    mill_.feed_all = true;  // The batch may have become dry, or blocked.
  }
  if (gate.OnDurable(intake_.durable())) mill_.feed_all = true;
  if (!batch.spec.no_rerun()) Extend(batch, UINT64_MAX, outbox);
}

void Followers::Judge(Batch& batch, const Outcomes& outcomes, const RangeSet& tasks) {
  if (tasks.empty()) return;
  const TaskNumbers& partners = batch.gate->partners();
  Outcomes::Verdicts verdicts = outcomes.Judge(partners.NumbersOf(tasks));
  Pass(batch, copies_.Screen(batch.spec.order().after_each(), std::move(verdicts.ok)));
  if (verdicts.doomed.empty()) return;
  mill_.Count("R170", verdicts.doomed.size());
  batch.CancelTasks(partners.PositionsOf(verdicts.doomed));
  mill_.facts_news = true;
  if (batch.blocked() == 0) mill_.feed_all = true;
}

void Followers::PassCleared(const CopyCheck::Tasks& cleared, Outbox& outbox) {  // R193
  if (cleared.empty()) return;
  mill_.Count("R193");
  for (const auto& [id, batch] : mill_.active) {
    const auto partners = cleared.find(batch->spec.order().after_each());
    if (partners == cleared.end() || !batch->life.IsRunning()) continue;
    Pass(*batch, earlier_.Of(*batch).Judge(partners->second).ok);  // R110 may have undone some.
    if (!batch->spec.no_rerun()) Extend(*batch, UINT64_MAX, outbox);
  }
}

void Followers::Pass(Batch& batch, const RangeSet& partners) {
  Gate& gate = *batch.gate;
  const RangeSet tasks = Intersect(gate.partners().PositionsOf(partners), gate.blocked());
  if (tasks.empty()) return;
  mill_.Count("R170", tasks.size());
  gate.Pass(tasks);
  if (batch.spec.no_rerun()) mill_.feed_all = true;  // The Feeder finds slots for them first.
}

void Followers::MoveFrontiers(const Intake::IdleSlots& idle_slots, Outbox& outbox) {
  if (earlier_.empty()) return;
  for (const auto& [id, batch] : mill_.active) {
    if (batch->gate == nullptr || !batch->spec.no_rerun() || !batch->life.IsRunning()) continue;
    if (mill_.IsShuttingDown() || batch->life.IsStopped()) {
      pb::Frontier row = batch->RewindGate();
      if (row.has_removed()) Write(*batch, std::move(row), outbox);
    } else if (!batch->HasWork() && batch->AwaitsFrontier()) {
      Extend(*batch, idle_slots(*batch), outbox);
    }
  }
}

// A batch writes one row at a time, so a row covers more tasks when they pass quickly.
void Followers::Extend(Batch& batch, uint64_t most, Outbox& outbox) {
  Gate& gate = *batch.gate;
  if (most == 0 || gate.passed().empty() || !gate.writing().empty()) return;
  gate.set_row(Write(batch, gate.Write(most), outbox));
}

uint64_t Followers::Write(const Batch& batch, pb::Frontier row, Outbox& outbox) {
  pb::ManifestRecord record;
  record.set_batch(batch.id);
  *record.mutable_frontier() = std::move(row);
  return intake_.WriteRow(std::move(record), outbox);
}

}  // namespace fanmill::ventilator
