#include "ventilator/steering/steering.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "lib/core/access.h"
#include "lib/core/range_algebra.h"
#include "lib/core/sharing.h"
#include "ventilator/intake/room.h"
#include "ventilator/steering/holders.h"

namespace fanmill::ventilator {
namespace {

constexpr Duration kHaltAwaitsSeal = Seconds(1);

void SettleHalt(Mill& mill, Batch& batch, Instant now) {  // R156
  HaltState& halt = batch.halt;
  if (batch.life.halted() && halt.first_heartbeat == 0) {
    halt.first_heartbeat = mill.member.newest() + 1;
    mill.member.News(now);
  }
  const bool is_settled = batch.HasAllEnds() && mill.member.answered() >= halt.first_heartbeat;
  if (std::exchange(halt.is_settled, is_settled) != is_settled) mill.facts_news = true;
}

// A retry can complete a halted batch only if that batch has all its input. A stream may never end,
// so it gets only a moment.
bool AwaitsSeal(const Mill& mill, const Batch& batch, Instant now) {
  if (batch.life.sealed()) return false;
  if (now < batch.opened + kHaltAwaitsSeal) return true;
  return batch.spec.halt().awaits_seal() && !batch.life.deserted() && Room(mill).For(&batch) > 0;
}

pb::Steered Refuse(const std::string& error) {
  pb::Steered reply;
  reply.set_error(error);
  return reply;
}

pb::Steered NotFound(const std::string& error) {
  pb::Steered reply = Refuse(error);
  reply.set_not_found(true);
  return reply;
}

std::string BatchText(uint32_t batch) { return "batch " + std::to_string(batch); }

pb::Steered NotLive(const Batch& batch) {
  return NotFound(BatchText(batch.id) +
                  (batch.life.cancelled() ? " was already cancelled" : " has already ended"));
}

pb::Steered AllEnded(const Batch& batch, const RangeSet& tasks) {
  const std::string of = " of " + BatchText(batch.id);
  if (tasks.size() > 1) {
    return NotFound("these " + std::to_string(tasks.size()) + " tasks" + of +
                    " have already ended");
  }
  const uint64_t number = batch.numbers.NumberOf(tasks.ranges().begin()->first);
  return NotFound("task " + std::to_string(number) + of + " has already ended");
}

std::string ChangeText(const Batch& batch, const pb::SteerBatch& change,
                       const std::string& sender) {
  const std::string by = sender.empty() ? "" : " by " + sender;
  if (change.action() == pb::SteerBatch::PAUSE) return BatchText(batch.id) + " is paused" + by;
  if (change.action() == pb::SteerBatch::RESUME) return BatchText(batch.id) + " is resumed" + by;
  RangeSet tasks;
  RangeSet::Unpack(change.tasks(), UINT64_MAX, &tasks);
  const std::string first = "task " + std::to_string(batch.id) + "." +
                            std::to_string(batch.numbers.NumberOf(tasks.ranges().begin()->first));
  if (tasks.size() == 1) return first + " is cancelled" + by;
  return first + " and " + std::to_string(tasks.size() - 1) + " more are cancelled" + by;
}

// Returns those of the tasks that a cancel would change.
RangeSet StillOpen(const Batch& batch, const RangeSet& tasks) {
  if (!batch.life.live()) return {};
  RangeSet open = batch.states.WithoutEnded(Subtract(tasks, batch.states.cancels().tasks()));
  for (const auto& [task, failure] : batch.waiting.finalising()) open.Remove(task);
  return open;
}

// Lists the lanes for which `holds` returns true. Returns true if there is none.
template <class Holds>
bool ListHolders(Instant now, const Lanes& lanes, const Holds& holds, pb::Steered& reply) {
  for (const auto& [token, lane] : lanes.all()) {
    if (reply.holders_size() == kHoldersMax) break;
    if (holds(lane)) *reply.add_holders() = DescribeHolder(now, lane);
  }
  return reply.holders().empty();
}

}  // namespace

// ---- requests -----------------------------------------------------------------------------------

void Steering::OnRequest(PeerId from, const Wire& wire) {
  const pb::SteerBatch& request = wire.envelope->steer();
  // After a restart, only the sink knows which tasks have ended.
  const bool withdraws = request.action() == pb::SteerBatch::WITHDRAW_TASKS;
  const bool names_tasks = withdraws || request.action() == pb::SteerBatch::CANCEL_TASKS;
  const bool is_early = !mill_.member.joined() || (names_tasks && !facts_.AllAnswered());
  if (is_early || requests_.size() == kSteersWaitingMax) return mill_.Count("steer_dropped");
  const Batch* batch = mill_.Find(request.batch());
  const bool had_batch = batch != nullptr || stored_.Has(request.batch());
  requests_.push_back({from, request, SenderOf(wire), had_batch});
  requests_.back().steer.set_client(wire.envelope->epoch());
  if (withdraws && batch != nullptr) requests_.back().tasks = batch->accepted();
}

void Steering::Settle(Instant now, bool workers_may_return, Outbox& outbox) {
  if (change_.batch() != 0 && intake_.durable() >= change_row_) ApplyChange(now, outbox);
  while (change_.batch() == 0 && !requests_.empty() && !AwaitsTasks(requests_.front())) {
    if (Serve(now, requests_.front(), workers_may_return, outbox)) requests_.pop_front();
  }
  if (mill_.has_halts && facts_.AllAnswered()) CheckHalts(now, outbox);
}

// Returns true if the request came after an append that has to be durable first. R113, R204
bool Steering::AwaitsTasks(const Request& request) const {
  const Batch* batch = mill_.Find(request.steer.batch());
  return batch != nullptr && batch->life.live() && batch->fresh.Usable() < request.tasks &&
         mill_.journal_room > 0;
}

// Sends the reply and returns true, or writes the change that the request needs first.
bool Steering::Serve(Instant now, const Request& request, bool workers_may_return, Outbox& outbox) {
  const pb::SteerBatch& steer = request.steer;
  Batch* batch = request.had_batch ? mill_.Find(steer.batch()) : nullptr;
  const bool existed = steer.batch() != 0 && steer.batch() <= intake_.batches_through();
  pb::Steered reply;
  if (IsAboutSharing(steer) && existed) {
    reply = JudgeSharing(request);
  } else if (batch == nullptr) {
    reply = NotFound(existed ? BatchText(steer.batch()) + " has already ended"
                             : "there is no " + BatchText(steer.batch()) +
                                   "; to see all batches: fanmill list");
  } else if (steer.action() == pb::SteerBatch::CANCEL_TASKS) {
    reply = JudgeCancel(now, *batch, steer);
  } else if (steer.action() == pb::SteerBatch::WITHDRAW_TASKS) {
    reply = JudgeWithdrawal(*batch, steer);
  } else {
    reply = JudgePause(now, *batch, steer, workers_may_return);
    if (change_.batch() == 0) batch->pauses.Add(steer.client(), steer.request());
  }
  if (change_.batch() != 0 && mill_.journal_room == 0) {
    change_.Clear();
    reply = Refuse(mill_.DiskFullText());
  }
  if (change_.batch() != 0) {
    pb::ManifestRecord record;
    record.set_batch(steer.batch());
    *record.mutable_steered() = change_;
    // A checkpoint that covers the row must have its effect. R297
    if (IsAboutSharing(change_))
      mill_.SetShared(change_.batch(), change_.action() == pb::SteerBatch::SHARE);
    change_row_ = intake_.WriteRow(std::move(record), outbox);
    return false;
  }
  if (reply.complete()) mill_.member.News(now);  // The user's next `status` shows the counts.
  reply.set_batch(steer.batch());
  reply.set_request(steer.request());
  pb::Envelope envelope = mill_.NewEnvelope();
  *envelope.mutable_steered() = std::move(reply);
  outbox.Send(request.client, std::move(envelope));
  return true;
}

// This function and the next three return the reply, or set `change_`.
pb::Steered Steering::JudgeCancel(Instant now, const Batch& batch, const pb::SteerBatch& steer) {
  RangeSet tasks;
  if (!RangeSet::Unpack(steer.tasks(), UINT64_MAX, &tasks) || tasks.empty()) {
    return Refuse("the request names no task of " + BatchText(batch.id));
  }
  if (const auto beyond = RangeFrom(tasks, batch.accepted()); beyond != tasks.ranges().end()) {
    const uint64_t number = batch.numbers.NumberOf(std::max(beyond->first, batch.accepted()));
    return NotFound(BatchText(batch.id) + " has no task " + std::to_string(number));
  }
  const Cancels& cancels = batch.states.cancels();
  if (const RangeSet open = StillOpen(batch, tasks); !open.empty()) {
    if (open.ranges().rbegin()->second > batch.fresh.next() + kCancelAheadMax) {
      return Refuse("only the next " + std::to_string(kCancelAheadMax) + " tasks of " +
                    BatchText(batch.id) + " can be cancelled; name fewer, or cancel the batch");
    }
    if (cancels.tasks().range_count() + open.range_count() > kCancelledRangesMax) {
      return Refuse("the cancelled tasks of " + BatchText(batch.id) + " would form more than " +
                    std::to_string(kCancelledRangesMax) +
                    " separate ranges; name fewer, or cancel the batch");
    }
    change_.set_batch(batch.id);
    *change_.mutable_tasks() = open.Pack();
    return {};
  }
  const RangeSet cancelled = Intersect(tasks, cancels.tasks());
  if (cancelled.empty()) return batch.life.live() ? AllEnded(batch, tasks) : NotLive(batch);
  pb::Steered reply;
  reply.set_tasks(Subtract(cancelled, cancels.ok()).size());
  const bool has_copies = MayHaveCopies(batch, cancelled);
  const auto holds = [&](const Lane& lane) {
    return HoldsAny(lane, batch.id, cancelled) || (has_copies && lane.awaited_report != 0);
  };
  // The user's next command should find the ends, so the request waits for a sink that works.
  const bool sink_works = !mill_.SinkIsSilent(now) && !mill_.IsSinkFull();
  const bool awaits_ends = batch.life.IsRunning() && sink_works &&
                           !Subtract(Subtract(cancelled, cancels.failed()), cancels.ok()).empty();
  reply.set_complete(ListHolders(now, lanes_, holds, reply) && !awaits_ends &&
                     !batch.waiting.IsAnyResting(cancelled));
  return reply;
}

// The tasks are cancelled at once, so that none is handed out before the row is durable. R204
pb::Steered Steering::JudgeWithdrawal(Batch& batch, const pb::SteerBatch& steer) {
  RangeSet tasks;
  RangeSet::Unpack(steer.tasks(), UINT64_MAX, &tasks);
  const std::tuple id(steer.client(), batch.id, steer.request());
  if (std::ranges::find(withdrawals_, id) == withdrawals_.end()) {
    withdrawals_.push_back(id);
    if (withdrawals_.size() > kWithdrawalsKnownMax) withdrawals_.pop_front();
    RangeSet unstarted = batch.NeverStarted(tasks);
    unstarted.Remove(batch.fresh.next() + kCancelAheadMax, UINT64_MAX);
    const uint64_t ranges = batch.states.cancels().tasks().range_count() + unstarted.range_count();
    if (!unstarted.empty() && ranges <= kCancelledRangesMax && mill_.journal_room > 0) {
      change_.set_batch(batch.id);
      change_.set_action(pb::SteerBatch::WITHDRAW_TASKS);
      *change_.mutable_tasks() = unstarted.Pack();
      mill_.Activate(batch);
      batch.CancelTasks(unstarted);
      batch.withdrawing = std::move(unstarted);
      return {};
    }
  }
  pb::Steered reply;
  *reply.mutable_withdrawn() = Intersect(tasks, batch.withdrawn).Pack();
  return reply;
}

pb::Steered Steering::JudgePause(Instant now, const Batch& batch, const pb::SteerBatch& steer,
                                 bool workers_may_return) {
  const bool pause = steer.action() == pb::SteerBatch::PAUSE;
  pb::Steered reply;
  if (!batch.life.live()) {
    // The last tasks may end between a request and its repetition.
    // After a cancel, a worker that has not heard of it may still start a task.
    const bool is_done =
        pause ? batch.life.paused() && !batch.life.cancelled() : batch.life.resumed();
    if (!is_done) return NotLive(batch);
    reply.set_complete(true);
  } else if (batch.life.halted() && !pause) {
    return Refuse(BatchText(batch.id) + " was stopped by --halt and cannot be resumed");
  } else if (batch.life.paused() != pause) {
    if (batch.pauses.Covers(steer.client(), steer.request())) {
      return Refuse(BatchText(batch.id) + (pause ? " was resumed" : " was paused") +
                    " again by a later command");
    }
    change_ = steer;
    change_.clear_tasks();
  } else if (pause) {
    const bool has_copies = batch.copies.stage() != Copies::Stage::kNone;
    const auto holds = [&](const Lane& lane) {
      return lane.Unstarted(batch.id) > 0 || (has_copies && lane.awaited_report != 0);
    };
    const bool awaits_workers = has_copies && workers_may_return;
    reply.set_complete(ListHolders(now, lanes_, holds, reply) && !awaits_workers);
  } else {
    reply.set_complete(true);
  }
  return reply;
}

pb::Steered Steering::JudgeSharing(const Request& request) {
  const uint32_t batch = request.steer.batch();
  const bool shares = request.steer.action() == pb::SteerBatch::SHARE;
  const bool is_stored = request.had_batch && stored_.Has(batch);
  if (mill_.shared.Contains(batch) == shares) {
    pb::Steered reply;
    reply.set_complete(facts_.SinkKnowsShared());
    return reply;
  }
  if (!is_stored) {
    return Refuse(BatchText(batch) +
                  " cannot be shared, because its values were deleted (disk space, --keep, or "
                  "fanmill prune); submit it again with --share");
  }
  change_.set_batch(batch);
  change_.set_action(request.steer.action());
  return {};
}

void Steering::ApplyChange(Instant now, Outbox& outbox) {
  const pb::SteerBatch change = std::exchange(change_, {});
  if (IsAboutSharing(change)) {
    mill_.Count("R297");
    const std::string& sender = requests_.front().sender;
    const bool shares = change.action() == pb::SteerBatch::SHARE;
    return mill_.notices.push_back(BatchText(change.batch()) +
                                   (shares ? " is shared" : " is made private") +
                                   (sender.empty() ? "" : " by " + sender));
  }
  Batch* batch = mill_.Find(change.batch());
  if (batch != nullptr && change.action() == pb::SteerBatch::WITHDRAW_TASKS) {
    mill_.Count("R204");
    batch->withdrawn = Unite(std::move(batch->withdrawn), std::exchange(batch->withdrawing, {}));
    mill_.facts_news = mill_.feed_all = true;
    return;
  }
  if (batch == nullptr || !batch->life.live()) return;
  mill_.Activate(*batch);
  mill_.notices.push_back(ChangeText(*batch, change, requests_.front().sender));  // R236
  if (change.action() == pb::SteerBatch::CANCEL_TASKS) {
    mill_.Count("R154");
    RangeSet tasks;
    RangeSet::Unpack(change.tasks(), UINT64_MAX, &tasks);
    batch->CancelTasks(tasks);
    mill_.facts_news = true;
  } else {
    mill_.Count("R155");
    batch->life.SetPaused(change.action() == pb::SteerBatch::PAUSE);
    ListStopped(*batch, outbox);
  }
  if (change.action() != pb::SteerBatch::RESUME) AskHolders(now, *batch, outbox);
  mill_.feed_all = true;
  mill_.member.News(now);
}

// ---- halts --------------------------------------------------------------------------------------

void Steering::CheckHalts(Instant now, Outbox& outbox) {
  mill_.has_halts = false;
  for (const auto& [id, batch] : mill_.active) {
    if (!batch->spec.has_halt() || !batch->life.live()) continue;
    mill_.has_halts = true;
    HaltIfDue(now, *batch, outbox);
    if (batch->spec.halt().on_ok()) SettleHalt(mill_, *batch, now);
    if (!batch->halt.is_durable || batch->halt.wants_cancel || batch->HasAllEnds()) continue;
    if (AwaitsSeal(mill_, *batch, now)) continue;
    const bool is_busy =
        batch->states.held() > 0 || batch->waiting.resting() > 0 || batch->waiting.AwaitsEnds();
    if (is_busy && !batch->spec.halt().now()) continue;
    batch->halt.wants_cancel = true;
    mill_.member.News(now);
  }
}

void Steering::HaltIfDue(Instant now, Batch& batch, Outbox& outbox) {
  if (!batch.spec.has_halt() || batch.life.halted() || batch.life.cancelled()) return;
  const std::optional<pb::Halted> reason = batch.WouldHalt(0, 0);
  if (!reason.has_value()) return;
  mill_.Count("R156");
  batch.Halt(*reason);
  pb::ManifestRecord record;
  record.set_batch(batch.id);
  *record.mutable_halted() = *reason;
  intake_.WriteRow(std::move(record), outbox);
  ListStopped(batch, outbox);
  AskHolders(now, batch, outbox);
  mill_.feed_all = true;
  mill_.member.News(now);
}

// ---- workers ------------------------------------------------------------------------------------

void Steering::ListStopped(const Batch& batch, Outbox& outbox) {
  const bool is_stopped = batch.RecallsTasks() && !batch.life.closed();
  if (mill_.stopped.Contains(batch.id) == is_stopped) return;
  if (is_stopped) {
    mill_.stopped.Add(batch.id);
  } else {
    mill_.stopped.Remove(batch.id);
  }
  leases_.NotifyAll(outbox);
}

void Steering::AskHolders(Instant now, const Batch& batch, Outbox& outbox) {
  const bool has_copies = batch.copies.stage() != Copies::Stage::kNone;
  for (auto& [token, lane] : lanes_.all()) {
    const bool is_concerned = batch.RecallsTasks()
                                  ? lane.windows.Unfinished(batch.id) > 0
                                  : HoldsAny(lane, batch.id, batch.states.cancels().tasks());
    if (!is_concerned && !has_copies) continue;
    RecallIfNeeded(lane, batch, outbox);
    lanes_.Changed(now, lane);
    const uint64_t report = leases_.AskNow(now, lane, outbox);
    if (has_copies) lane.awaited_report = report;
  }
}

void Steering::OnReport(uint64_t incarnation, const pb::LeaseReport& report, Outbox& outbox) const {
  // A worker answers each recall with a report that was not asked for.
  const Lane* lane = report.sequence() == 0 ? nullptr : lanes_.ByIncarnation(incarnation);
  if (lane == nullptr) return;
  for (const uint32_t id : lane->busy_with) {
    const Batch* batch = mill_.Find(id);
    if (batch != nullptr && batch->life.live()) RecallIfNeeded(*lane, *batch, outbox);
  }
}

void Steering::RecallIfNeeded(const Lane& lane, const Batch& batch, Outbox& outbox) const {
  if (batch.RecallsTasks() && (lane.Unstarted(batch.id) > 0 || !batch.copies.suspects().empty()))
    leases_.Recall(lane, batch.id, kTasksPerBatchMax, outbox);
}

}  // namespace fanmill::ventilator
