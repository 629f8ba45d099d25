#include "controller/batch/batch_updates.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/limits.h"
#include "lib/core/names.h"
#include "lib/core/printable.h"
#include "lib/core/range_algebra.h"

namespace fanmill::control {
namespace {

pb::BatchProgress Trimmed(pb::BatchProgress progress) {
  progress.set_name(Printable(progress.name(), kTextBytesMax));
  progress.set_owner(Printable(progress.owner(), kNameBytesMax));
  if (progress.has_halted()) {
    progress.mutable_halted()->set_why(Printable(progress.halted().why(), kTextBytesMax));
  }
  progress.set_scarce(Printable(progress.scarce(), kTextBytesMax));
  progress.set_late_copies(Printable(progress.late_copies(), kReasonBytesMax));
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

void BatchUpdates::OnNewVentilator() {
  told_.Clear();
  sequence_ = 0;
  for (auto& [id, batch] : state_.batches) {  // R274
    batch.earlier_input += Believable(batch.progress.input_us());
    batch.earlier_input = Believable(batch.earlier_input.count());
    batch.progress.clear_input_us();
  }
}

// Returns the batches whose progress it has taken.
RangeSet BatchUpdates::TakeListed(Instant now, const pb::Heartbeat& heartbeat, Outbox& outbox) {
  RangeSet listed;
  std::vector<uint32_t> missed_cancels;
  for (const pb::BatchProgress& progress : heartbeat.batches()) {
    if (state_.IsOfOtherBatch(progress)) continue;  // R216
    if (state_.reports.HasMissedCancel(progress)) missed_cancels.push_back(progress.batch());
    if (state_.reports.HasEnded(progress.batch())) listed.Add(progress.batch());
    Batch* batch = BatchFor(progress);
    if (batch == nullptr) continue;
    listed.Add(batch->id);
    batch->unlisted = kNever;
    if (!batch->end_recovered) batch->progress = Trimmed(progress);
    batch->progress.set_group(progress.group());  // A recovered end lacks it.
    batch->opened = std::min(batch->opened, now - Believable(progress.age_us()));
    if (!progress.closed() || batch->closed) continue;
    if (batch->ask_due == kNever) sink_.AskSummary(now, *batch, outbox);
    // R96: The sink may have lost this end before the controller has learned of the batch.
    batch->ledger_due = std::min(batch->ledger_due, now + state_.options.lease);
  }
  state_.view.SetMissedCancels(std::move(missed_cancels));
  return listed;
}

// R172
void BatchUpdates::OnProgress(Instant now, const pb::Heartbeat& heartbeat, Outbox& outbox) {
  // An earlier controller may have answered newer heartbeats.
  const bool is_old = heartbeat.sequence() < sequence_ ||
                      state_.view.IsOfEarlierController(heartbeat.state_version());
  if (is_old) {  // Its facts are old, yet its batches may become quiet.
    for (const pb::BatchProgress& progress : heartbeat.batches()) told_.Remove(progress.batch());
    return;
  }
  sequence_ = heartbeat.sequence();
  RangeSet quiet;
  RangeSet::Unpack(heartbeat.quiet(), uint64_t{1} << 32, &quiet);
  told_ = Intersect(told_, quiet);
  const RangeSet listed = TakeListed(now, heartbeat, outbox);
  for (const auto& [begin, end] : listed.ranges()) told_.Add(begin, end);
  state_.unknown = Subtract(quiet, told_);
  if (state_.unknown.empty()) state_.view.SetKnowsAllBatches();
  const RangeSet lost = Subtract(Subtract(state_.queue.numbers(), told_), quiet);
  for (const auto& [begin, end] : lost.ranges()) {
    for (uint64_t id = begin; id < end; ++id) {
      state_.queue.Wake(state_.batches, static_cast<uint32_t>(id));
    }
  }
  for (auto& [id, batch] : state_.batches) {
    if (state_.unknown.Contains(id)) continue;
    batch.listed = told_.Contains(id);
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
  state_.queue.Wake(state_.batches, id);
  const auto found = state_.batches.find(id);
  if (found != state_.batches.end()) return &found->second;
  if (state_.batches.size() + state_.queue.batches().size() >= state_.options.batches_max) {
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
  do {
    state_.queue.WakeReleased(state_.batches, RoomForCancels());
    for (auto& [id, batch] : state_.batches) CheckEnd(now, batch, outbox);
    starts_.StartBatches(now, outbox);
  } while (state_.queue.has_released() && RoomForCancels() > 0);
}

// Each message costs a look at every active batch, so thousands of followers end in portions. R169
size_t BatchUpdates::RoomForCancels() const {
  const auto cancels = static_cast<size_t>(std::ranges::count_if(
      state_.batches, [](const auto& entry) { return !entry.second.cancel_reason.empty(); }));
  return state_.options.cancels_max - std::min(cancels, state_.options.cancels_max);
}

void BatchUpdates::OnDurable(Instant now, Outbox& outbox) {
  const bool has_woken = std::ranges::any_of(
      state_.batches, [](const auto& entry) { return entry.second.phase == pb::FORMING; });
  if (has_woken || state_.queue.has_released()) CheckBatches(now, outbox);
}

void BatchUpdates::CheckEnd(Instant now, Batch& batch, Outbox& outbox) {
  ends_.CancelIfEarlierFailed(now, batch, outbox);
  ends_.TryEnd(now, batch, outbox);
  ends_.TryReport(now, batch, outbox);
}

// A row of the batch is durable: now it is so. The signal goes first: a kill must be quick.
void BatchUpdates::ApplyWish(Instant now, const pb::BatchWish& wish, Outbox& outbox) {
  const auto found = state_.batches.find(wish.batch());
  if (found == state_.batches.end()) return;  // ended meanwhile
  Batch& batch = found->second;
  starts_.ApplyStart(now, wish, batch, outbox);
  if (wish.generation() != 0) ends_.ApplyKill(wish, batch, outbox);
  state_.queue.WakeFollowers(state_.batches, batch.id);
  if (state_.recovered) CheckEnd(now, batch, outbox);
}

void BatchUpdates::Tick(Instant now, Outbox& outbox) {
  for (auto& [id, batch] : state_.batches) {
    if (now >= batch.ask_due) sink_.AskSummary(now, batch, outbox);
    if (now >= batch.accounts_due) ends_.TryReport(now, batch, outbox);
  }
  if (now >= starts_.NextDeadline()) starts_.StartBatches(now, outbox);
}

Instant BatchUpdates::NextDeadline() const {
  Instant next = starts_.NextDeadline();
  for (const auto& [id, batch] : state_.batches) {
    next = std::min(next, batch.ask_due);
    if (IsEnd(batch.phase)) next = std::min(next, batch.accounts_due);
  }
  return next;
}

}  // namespace fanmill::control
