#include "controller/batch/batch_ends.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "controller/batch/batch_order.h"
#include "controller/batch/confirmation.h"
#include "controller/batch/owners.h"
#include "controller/status/status_replies.h"
#include "lib/core/access.h"
#include "lib/core/handlers.h"
#include "lib/core/names.h"
#include "lib/core/printable.h"

namespace fanmill::control {
namespace {

// The sink may be ahead of the ventilator, and cannot tell the withdrawn calls of a tool from
// failures. R234
bool MayHaveNewWithdrawals(const Batch& batch) {
  const pb::BatchProgress& progress = batch.progress;
  return batch.phase == pb::RUNNING && batch.listed && IsTool(progress.handler()) &&
         !progress.closed() && progress.failed() < batch.summary.failed();
}

}  // namespace

// R92
bool BatchEnds::CancelBatch(Instant now, PeerId from, const Wire& wire, pb::CommandReply& reply,
                            Outbox& out) {
  const uint32_t id = wire.envelope->command().batch();
  const auto name = [&](const std::vector<pb::Member>& lacking) {
    for (pb::Member& named : StillUnconfirmed(lacking, state_.members, now)) {
      *reply.add_members() = std::move(named);
    }
  };
  const auto found = state_.batches.find(id);
  if (found == state_.batches.end() || IsEnd(found->second.phase)) {
    const Reports::Ended* ended = state_.reports.Find(id);
    if (found == state_.batches.end() && !state_.reports.HasEnded(id)) {
      SayNotLive(state_, id, reply);
      return true;
    }
    const bool live = found != state_.batches.end();
    const pb::BatchPhase phase = live ? found->second.phase
                                 : ended != nullptr
                                     ? ended->report.phase()
                                     : state_.reports.ends().PhaseOf(id).value_or(pb::DONE);
    reply.set_done(phase == pb::BATCH_CANCELLED);
    if (!reply.done()) {
      reply.set_error(HasEndedText(id, phase) + ": there is nothing to cancel");
    }
    if (live) *reply.add_states() = StateOf(found->second, now);
    if (!live && ended != nullptr) *reply.add_states() = StateOfEnded(ended->report);
    if (live) name(Unconfirmed(found->second, state_.members));
    if (!live && ended != nullptr) name(ended->unconfirmed);
    return true;
  }
  Batch& batch = found->second;
  if (batch.generation == 0) {
    if (!batch.kill_asked && !batch.end_asked) {
      batch.cancelled_by = SenderOf(wire);  // R232
      state_.Notice(absl::StrCat("batch ", id, " is cancelled by ", SenderText(wire)));
      WriteKill(batch, out);
    }
    state_.WaitForBook(from, wire);
    return false;
  }
  BatchPage(state_, now, reply).Add(batch);
  for (const auto& [incarnation, worker] : state_.members.workers()) {
    if (!worker.live()) continue;
    pb::Member& shown = *reply.add_members();
    shown = ToMember(worker, now);
    shown.set_confirmed(ConfirmationOf(worker, &batch) == Confirmation::kGiven);
  }
  name(Unconfirmed(batch, state_.members));
  return true;
}

// R96: the ventilator has no manifest of it any more. Called when the ventilator speaks.
void BatchEnds::GiveUpIfLost(Instant now, Batch& batch, Outbox& outbox) {
  if (batch.listed || batch.closed || now < After(batch.unlisted, state_.options.lease)) return;
  if (IsEnd(batch.phase) || batch.generation != 0 || batch.kill_asked) return;
  state_.Count("R96");
  batch.cancel_reason = batch.lost = "the ventilator has lost its tasks";
  state_.Notice(absl::StrCat("batch ", batch.id, " is cancelled: ", batch.lost));
  WriteKill(batch, outbox);
}

// R156, R237
void BatchEnds::CancelIfHalted(Batch& batch, Outbox& outbox) {
  if (!batch.progress.wants_cancel() || IsEnd(batch.phase) || batch.end_asked) return;
  if (batch.generation != 0 || batch.kill_asked) return;
  state_.Count("R156");
  if (batch.progress.cancel_reason().empty()) {
    state_.Notice(absl::StrCat("batch ", batch.id, " is halted: ", batch.progress.halted().why()));
  } else {
    batch.cancel_reason = Printable(batch.progress.cancel_reason(), kReasonBytesMax);
    state_.Notice(absl::StrCat("batch ", batch.id, " is cancelled: ", batch.cancel_reason));
  }
  WriteKill(batch, outbox);
}

// R169. The submitter has some time to add all tasks, so that a user can retry the whole batch.
void BatchEnds::CancelIfEarlierFailed(Instant now, Batch& batch, Outbox& outbox) {
  if (batch.phase != pb::FORMING || batch.kill_asked || batch.end_asked) return;
  if (!batch.listed || batch.progress.started()) return;
  if (!batch.progress.sealed() && now < After(batch.opened, state_.options.lease)) return;
  batch.cancel_reason = JudgeOrder(state_, batch).failure;
  if (batch.cancel_reason.empty()) return;
  state_.Count("R169");
  state_.Notice(absl::StrCat("batch ", batch.id, " is cancelled: ", batch.cancel_reason));
  WriteKill(batch, outbox);
}

void BatchEnds::WriteKill(Batch& batch, Outbox& outbox) {
  batch.kill_asked = true;
  pb::BookRecord record = WishOf(batch);
  record.mutable_batch()->set_cancel_reason(batch.cancel_reason);
  record.mutable_batch()->set_cancelled_by(batch.cancelled_by);
  record.mutable_batch()->set_generation(state_.wishes.NewGeneration());
  state_.book.Write(std::move(record), batch.id, outbox);
}

void BatchEnds::ApplyKill(const pb::BatchWish& wish, Batch& batch, Outbox& outbox) {
  if (!Move(batch, BatchEvent::kKillDurable)) return;
  state_.Count("R92");
  batch.generation = wish.generation();
  batch.cancel_reason = wish.cancel_reason();
  batch.cancelled_by = wish.cancelled_by();
  state_.Send({Signal::Topic::kBatch, batch.id, Signal::Verb::kKill, batch.generation}, outbox);
  state_.view.Changed();
}

// A killed batch ends with the last receipt of those who are there; who lacks is named. R92
void BatchEnds::TryEnd(Instant now, Batch& batch, Outbox& outbox) {
  if (IsEnd(batch.phase) || batch.end_asked) return;
  // After a restart, only the ventilator knows the owner, the order and a halt. R97
  if (!batch.listed && batch.unlisted == kNever) return;
  // A batch that its ventilator has forgotten for good cannot be closed: only its kill ends it.
  const bool orphan = batch.phase == pb::DRAINING && batch.unlisted != kNever &&
                      now >= After(batch.unlisted, state_.options.lease);
  if (!batch.closed && !orphan) return;
  if (now < batch.accounts_due && MayHaveNewWithdrawals(batch)) return;
  const bool killed = batch.phase == pb::DRAINING || batch.kill_asked;
  if (killed && !AllReceipts(batch, state_.members)) return;
  if (!batch.closed) {
    batch.closed = true;
    batch.ask_due = kNever;
    batch.end = now;
    batch.summary.set_cancelled(true);
    // After a restart of this controller the sink alone knows how many there were.
    const uint64_t tasks = std::max(batch.progress.tasks(), batch.summary.tasks());
    const uint64_t terminal = batch.summary.ok() + batch.summary.failed();
    batch.summary.set_tasks(tasks);
    batch.summary.set_cancelled_tasks(tasks - std::min(terminal, tasks));
    batch.accounts_due = now;
  }
  WriteEnd(now, batch, outbox);
}

// R97: nobody is told of an end that a restart could take back.
void BatchEnds::WriteEnd(Instant now, Batch& batch, Outbox& outbox) {
  batch.end_asked = true;
  pb::BookRecord record;
  *record.mutable_report() = state_.ReportOf(now, batch);
  record.mutable_report()->set_phase(*NextPhase(batch.phase, EndOf(batch.summary)));
  record.mutable_report()->set_final(false);
  state_.book.Write(std::move(record), batch.id, outbox);
}

// A report is durable: that the batch has ended, or all that there is to tell of it.
void BatchEnds::ApplyReport(Instant now, const pb::BookRecord& record, Outbox& outbox) {
  state_.reports.ends().AddStandIns(record.report());
  if (record.report().final()) return Retire(record, outbox);
  const auto found = state_.batches.find(record.report().batch());
  if (found == state_.batches.end()) return;
  const pb::BatchSummary& summary = record.report().summary();
  const uint64_t withdrawn = std::min(record.report().withdrawn(), summary.failed());
  Move(found->second, EndOf(summary, withdrawn));
  if (found->second.phase == pb::DONE) {
    state_.queue.WakeFollowers(state_.batches, found->first);
  } else {
    state_.queue.ReleaseFollowers(found->first);
  }
  state_.view.Changed();
  if (!state_.recovered) return;
  state_.Notice(absl::StrCat("batch ", record.report().batch(), " ended: ok ", summary.ok(),
                             ", failed ", summary.failed() - withdrawn, ", cancelled ",
                             summary.cancelled_tasks()));
  TryReport(now, found->second, outbox);
}

// R95
void BatchEnds::TryReport(Instant now, Batch& batch, Outbox& outbox) {
  if (!IsEnd(batch.phase) || batch.report_asked) return;
  // After a restart it is the sink that knows when the batch ended, and the accounts end then.
  const bool outstanding = !batch.closed || AccountsOutstanding(batch, state_.members);
  // R254: A full link may delay the account of a living worker.
  const Instant latest = After(batch.end, state_.options.account_wait_max);
  batch.accounts_due =
      std::max(batch.accounts_due, std::min(state_.members.excused_until(), latest));
  if (now < batch.accounts_due && outstanding) return;
  state_.Count("R95");
  batch.report_asked = true;
  batch.accounts_due = kNever;
  pb::BookRecord record;
  *record.mutable_report() = state_.ReportOf(now, batch);
  record.mutable_report()->set_final(true);  // whoever was there and said nothing is given up
  if (batch.phase == pb::DONE && EndOf(batch.summary) == BatchEvent::kEndedFailed) {
    record.mutable_report()->set_phase(pb::BATCH_FAILED);  // R234
  }
  record.mutable_report()->set_ended_unix_us(state_.clock.UnixUs(EndOrNow(batch, now)));  // R235
  if (batch.generation != 0) {
    for (pb::Member& lacking : Unconfirmed(batch, state_.members)) {
      state_.Count("unconfirmed");
      *record.add_unconfirmed() = std::move(lacking);
    }
  }
  state_.book.Write(std::move(record), batch.id, outbox);
}

// The report is durable: the state needs the batch no more.
void BatchEnds::Retire(const pb::BookRecord& reported, Outbox& outbox) {
  pb::BatchReport report = reported.report();
  if (report.withdrawn() > 0 &&
      EndOf(report.summary(), report.withdrawn()) == BatchEvent::kEndedDone) {
    report.set_phase(pb::DONE);  // R234
  }
  if (!state_.reports.HasEnded(report.batch())) state_.history.Add(report);
  if (report.has_job()) state_.jobs.Add(RecordOfEndedJob(report));  // R244
  const auto found = state_.batches.find(report.batch());
  state_.view.HearOf(report.batch());
  pb::BatchProgress progress;
  uint64_t generation = 0;
  if (found != state_.batches.end()) {
    generation = found->second.generation;
    progress = found->second.progress;
    progress.set_waiting(found->second.lost);
  }
  state_.reports.Keep(report, progress, generation,
                      {reported.unconfirmed().begin(), reported.unconfirmed().end()});
  if (found != state_.batches.end()) {
    state_.batches.erase(found);
    state_.view.Changed();
  }
  if (!state_.recovered) return;
  compaction_.ForgetMembers(outbox);
  compaction_.ForgetReports(outbox);
}

}  // namespace fanmill::control
