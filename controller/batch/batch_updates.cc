#include "controller/batch/batch_updates.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/limits.h"
#include "lib/core/names.h"
#include "lib/core/printable.h"

namespace fanmill::control {
namespace {

pb::BatchProgress Trimmed(pb::BatchProgress progress) {
  progress.set_name(Printable(progress.name(), kTextBytesMax));
  progress.set_owner(Printable(progress.owner(), kNameBytesMax));
  if (progress.has_halted()) {
    progress.mutable_halted()->set_why(Printable(progress.halted().why(), kTextBytesMax));
  }
  progress.set_waiting(Printable(progress.waiting(), kReasonBytesMax));
  for (std::string& text : *progress.mutable_set_aside()) {
    text = Printable(text, 2 * kTextBytesMax);
  }
  if (progress.handler().size() > kNameBytesMax) {
    progress.set_handler(Printable(progress.handler(), kTextBytesMax));
  }
  return progress;
}

}  // namespace

void BatchUpdates::OnProgress(Instant now, const pb::Heartbeat& heartbeat, Outbox& outbox) {
  state_.listed = true;
  for (auto& [id, batch] : state_.batches) batch.listed = false;
  std::vector<uint32_t> missed_cancels;
  for (const pb::BatchProgress& progress : heartbeat.batches()) {
    if (state_.reports.HasMissedCancel(progress)) missed_cancels.push_back(progress.batch());
    Batch* batch = BatchFor(progress);
    if (batch == nullptr) continue;
    batch->listed = true;
    batch->unlisted = kNever;
    if (!batch->end_recovered) batch->progress = Trimmed(progress);
    batch->opened = std::min(batch->opened, now - Believable(progress.age_us()));
    if (progress.closed() && !batch->closed && batch->ask_due == kNever) {
      sink_.AskSummary(now, *batch, outbox);
    }
  }
  state_.view.SetMissedCancels(std::move(missed_cancels));
  for (auto& [id, batch] : state_.batches) {
    if (!batch.listed && batch.unlisted == kNever) {
      batch.unlisted = now;
      if (!batch.closed && batch.ask_due == kNever) sink_.AskSummary(now, batch, outbox);
    }
    ends_.GiveUpIfLost(now, batch, outbox);
    ends_.CancelIfHalted(batch, outbox);
    sink_.CheckLedger(now, batch, outbox);
  }
  CheckBatches(now, outbox);
}

Batch* BatchUpdates::BatchFor(const pb::BatchProgress& progress) {
  const uint32_t id = progress.batch();
  if (id == 0 || state_.reports.HasEnded(id)) return nullptr;
  const auto found = state_.batches.find(id);
  if (found != state_.batches.end()) return &found->second;
  if (state_.batches.size() >= state_.options.batches_max) {
    state_.Count("batches_full");
    return nullptr;
  }
  Batch& batch = state_.batches[id];
  batch.id = id;
  state_.view.Changed();
  state_.view.HearOf(id);
  return &batch;
}

void BatchUpdates::CheckBatches(Instant now, Outbox& outbox) {
  for (auto& [id, batch] : state_.batches) CheckBatch(now, batch, outbox);
}

void BatchUpdates::CheckBatch(Instant now, Batch& batch, Outbox& outbox) {
  starts_.TryStart(now, batch, outbox);
  ends_.TryEnd(now, batch, outbox);
  ends_.TryReport(now, batch, outbox);
}

// A row of the batch is durable: now it is so. The signal goes first: a kill must be quick.
void BatchUpdates::ApplyWish(Instant now, const pb::BatchWish& wish, Outbox& outbox) {
  const auto found = state_.batches.find(wish.batch());
  if (found == state_.batches.end()) return;  // ended meanwhile
  Batch& batch = found->second;
  starts_.ApplyStart(now, wish, batch, outbox);
  if (wish.generation() != 0) ends_.ApplyKill(wish.generation(), batch, outbox);
  if (state_.recovered) CheckBatch(now, batch, outbox);
}

void BatchUpdates::Tick(Instant now, Outbox& outbox) {
  for (auto& [id, batch] : state_.batches) {
    if (now >= batch.ask_due) sink_.AskSummary(now, batch, outbox);
    starts_.TryStart(now, batch, outbox);
    if (now >= batch.accounts_due) ends_.TryReport(now, batch, outbox);
  }
}

Instant BatchUpdates::NextDeadline() const {
  Instant next = kNever;
  for (const auto& [id, batch] : state_.batches) {
    next = std::min({next, batch.ask_due, starts_.StartDue(batch)});
    if (IsEnd(batch.phase)) next = std::min(next, batch.accounts_due);
  }
  return next;
}

}  // namespace fanmill::control
