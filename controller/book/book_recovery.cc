#include "controller/book/book_recovery.h"

#include <utility>

#include "lib/core/names.h"

namespace fanmill::control {

void BookRecovery::OnRecovered(Instant now, const JournalRecovered& page, Outbox& outbox) {
  if (state_.recovered) return state_.Count("unexpected");
  Outbox nobody;  // what it would tell was told before, and stands in the state
  for (const JournalRow& row : page.rows) {
    state_.book.Recovered(row.sequence);
    pb::BookRecord record;
    if (!record.ParseFromArray(row.bytes.bytes.data(), static_cast<int>(row.bytes.bytes.size()))) {
      state_.Count("bad_row");
      continue;
    }
    Recover(now, row.sequence, record, nobody);
  }
  if (!page.last) return;
  state_.book.Recovered(page.written);
  state_.recovered = true;
  state_.members.HeardAll(now, admission_.HeartbeatEvery(pb::WORKER));  // each has a lease to speak
  if (!state_.members.Everybody().empty()) ask_all_at_ = After(now, state_.options.ask_all_after);
  for (auto& [id, batch] : state_.batches) {
    batch.ask_due = batch.started || IsEnd(batch.phase) ? now : kNever;
    if (IsEnd(batch.phase)) batch.accounts_due = After(now, state_.options.account_wait);
  }
  if (state_.wishes.wish() != pb::RUN) {
    state_.Notice(
        "the controller stopped during a shutdown of this cluster; the shutdown continues");
  }
  ResumeBatches(now, outbox);
  compaction_.ForgetMembers(outbox);
  compaction_.ForgetReports(outbox);
  sink_.ConnectFacts(now, outbox);
  shutdowns_.AdvanceShutdown(now, outbox);
}

bool BookRecovery::Tick(Instant now) {
  if (now < ask_all_at_) return false;
  ask_all_at_ = kNever;
  return true;
}

void BookRecovery::Recover(Instant now, uint64_t row, const pb::BookRecord& record,
                           Outbox& outbox) {
  switch (record.fact_case()) {
    case pb::BookRecord::kBatch: {
      state_.wishes.SawGeneration(record.batch().generation());
      const uint32_t id = record.batch().batch();
      if (id == 0 || state_.reports.HasEnded(id)) return state_.Count("bad_row");
      pb::BatchProgress& progress = RecoverBatch(id).progress;
      progress.set_stamp(record.batch().stamp());
      if (progress.owner().empty()) progress.set_owner(record.batch().owner());  // R232
      if (record.has_job()) RestoreJob(record.job(), progress);                  // R244
      updates_.ApplyWish(now, record.batch(), outbox);
      return RecoverTimes(now, record.batch(), state_.batches.at(id));
    }
    case pb::BookRecord::kWorker:
      return RecoverWorkerWish(row, record.worker(), outbox);
    case pb::BookRecord::kWhole:
      state_.wishes.SawGeneration(record.whole().generation());
      if (record.whole().wish() == pb::RUN) {
        state_.wishes.Reset();
        state_.worker_wishes = {};
        return state_.members.BeginAfresh();
      }
      return shutdowns_.ApplyClusterWish(now, record.whole(), outbox);
    case pb::BookRecord::kPinned:
      return state_.members.Pin(record.pinned().role(), record.pinned().directory());
    case pb::BookRecord::kReport:
      return RecoverReport(now, record, outbox);
    case pb::BookRecord::kReceipt:
      if (record.has_submitter())  // R275
        state_.submitters[record.receipt().batch()] = record.submitter();
      return receipts_.RecoverReceipt(row, record.receipt());
    case pb::BookRecord::kMember:
      return RecoverMember(now, row, record.member());
    case pb::BookRecord::kBygone:
      return compaction_.RecoverBygone(row, record);
    default:
      return state_.Count("bad_row");
  }
}

Batch& BookRecovery::RecoverBatch(uint32_t id) {
  state_.view.HearOf(id);
  Batch& batch = state_.batches[id];
  batch.id = id;
  batch.progress.set_batch(id);
  return batch;
}

// R91
void BookRecovery::RecoverTimes(Instant now, const pb::BatchWish& wish, Batch& batch) {
  const Instant start = wish.has_start()
                            ? state_.clock.Recover(now, wish.start())
                            : state_.clock.RecoverOld(now, wish.boot(), wish.start_us());
  if (!batch.started || start == kNever) return;
  batch.start = start;
  batch.start_guessed = false;
  batch.opened = start - Believable(wish.queued_us());
  const Instant resumed = state_.clock.Recover(now, wish.resumed());
  if (resumed == kNever) return;
  SpanSum& down_us = batch.servers[ServerIndex(pb::CONTROLLER)].silent_us;
  down_us = {};
  down_us.Add({resumed - Believable(wish.down_us()), resumed}, start);
  RecordLostWorkers(resumed, /*has_rebooted=*/false, batch);
}

// R273. The new row ties the start to this boot, and keeps the downtime for the next controller.
void BookRecovery::ResumeBatches(Instant now, Outbox& outbox) {
  const bool was_down = state_.waits.Begin(now, state_.clock.DownSince(now));
  const bool has_rebooted = state_.clock.has_rebooted();
  for (auto& [id, batch] : state_.batches) {
    if (!batch.started || batch.start_guessed || IsEnd(batch.phase)) continue;
    RecordLostWorkers(now, has_rebooted, batch);
    if (!state_.options.clock.HasDate() || !(was_down || has_rebooted)) continue;
    pb::BookRecord record = WishOf(batch);
    record.clear_job();  // An earlier row has it.
    pb::BatchWish& wish = *record.mutable_batch();
    *wish.mutable_start() = state_.clock.MomentOf(batch.start);
    *wish.mutable_resumed() = state_.clock.MomentOf(now);
    wish.set_queued_us(AgeUs(batch, batch.start));
    wish.set_down_us(batch.servers[ServerIndex(pb::CONTROLLER)].silent_us.Until(now));
    state_.book.Write(std::move(record), id, outbox);
  }
}

// A reboot or a restore may have ended any worker, which must not count beside its successor. The
// first heartbeat of a survivor takes this back.
void BookRecovery::RecordLostWorkers(Instant at, bool has_rebooted, Batch& batch) {
  for (auto& [incarnation, served] : batch.served) {
    if (has_rebooted || state_.members.Find(pb::WORKER, incarnation) == nullptr) {
      served.attendance.RecordSilence(at);
    }
  }
}

void BookRecovery::RecoverReport(Instant now, const pb::BookRecord& record, Outbox& outbox) {
  const pb::BatchReport& report = record.report();
  if (!report.final() &&
      !state_.reports.HasEnded(report.batch())) {  // its end was told, perhaps. R97
    state_.Count("R97");
    Batch& batch = RecoverBatch(report.batch());
    batch.summary = report.summary();
    batch.end_recovered = true;
    batch.progress = FinalProgress(batch.progress, report);
    for (const pb::ServerWaits& server : report.servers()) {
      batch.servers[ServerIndex(server.role())] = {SpanSum(server.silent_us()),
                                                   SpanSum(server.commits().count()),
                                                   SpanSum(server.commits().us())};
    }
  }
  ends_.ApplyReport(now, record, outbox);
}

void BookRecovery::RecoverMember(Instant now, uint64_t row, const pb::MemberFact& fact) {
  compaction_.NoteRow(fact.role(), fact.incarnation(), row);
  const Instant at = fact.has_at() ? state_.clock.Recover(now, fact.at())
                                   : state_.clock.RecoverOld(now, fact.boot(), fact.at_us());
  Member* member = state_.members.Find(fact.role(), fact.incarnation());
  if (member == nullptr && !fact.left()) {
    member = &state_.members.Add(now, fact.role(), fact.incarnation(), fact.hello());
    member->asked = state_.wishes.wish() != pb::RUN;
    for (auto& [id, batch] : state_.batches) {
      if (member->role == pb::WORKER && batch.started) starts_.Serve(batch, *member, at);
    }
  }
  if (!fact.left()) {
    state_.members.RecoverJoin(now, *member, fact.hello());
    member->is_recovered = true;
    fact.silent() ? RecordAway(*member, at, state_.batches) : RecordReturn(*member, state_.batches);
  }
  if (member != nullptr && fact.left()) {
    state_.worker_wishes.End(fact.incarnation());
    member->death = fact.death();
    state_.members.Leave(now, *member);
    if (at != kNever) RecordAway(*member, at, state_.batches);
    // Before a shutdown nobody asks after those who left: they need not come back from the book.
    if (state_.wishes.wish() == pb::RUN && fact.role() == pb::WORKER) {
      state_.members.workers().erase(fact.incarnation());
    } else if (fact.role() != pb::WORKER) {
      member->confirmed = true;
    }
  }
}

// The row names a number, which belonged to the worker that joined last with it.
void BookRecovery::RecoverWorkerWish(uint64_t row, const pb::WorkerWish& wish, Outbox& outbox) {
  state_.wishes.SawGeneration(wish.generation());
  uint64_t newest_row = 0;
  uint64_t owner = 0;
  for (const auto& [incarnation, worker] : state_.members.workers()) {
    if (worker.left || worker.hello.number() != wish.number()) continue;
    const uint64_t joined = compaction_.NewestRow(incarnation);
    if (joined <= newest_row) continue;
    newest_row = joined;
    owner = incarnation;
  }
  if (owner == 0) return state_.Count("bad_row");
  compaction_.NoteRow(pb::WORKER, owner, row);
  state_.worker_wishes.Ask(owner, wish);
  shutdowns_.ApplyWorkerWish(wish, outbox);
}

}  // namespace fanmill::control
