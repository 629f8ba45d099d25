#include "controller/book/book_recovery.h"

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
      return updates_.ApplyWish(now, record.batch(), outbox);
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

void BookRecovery::RecoverReport(Instant now, const pb::BookRecord& record, Outbox& outbox) {
  const pb::BatchReport& report = record.report();
  if (!report.final() &&
      !state_.reports.HasEnded(report.batch())) {  // its end was told, perhaps. R97
    state_.Count("R97");
    Batch& batch = RecoverBatch(report.batch());
    batch.summary = report.summary();
    batch.end_recovered = true;
    batch.progress = FinalProgress(batch.progress, report);
  }
  ends_.ApplyReport(now, record, outbox);
}

void BookRecovery::RecoverMember(Instant now, uint64_t row, const pb::MemberFact& fact) {
  compaction_.NoteRow(fact.role(), fact.incarnation(), row);
  const bool is_timed = fact.boot() != 0 && fact.boot() == state_.options.boot;
  const Instant at = is_timed ? Instant(Micros(static_cast<int64_t>(fact.at_us()))) : kNever;
  Member* member = state_.members.Find(fact.role(), fact.incarnation());
  if (member == nullptr && !fact.left()) {
    member = &state_.members.Add(now, fact.role(), fact.incarnation(), fact.hello());
    member->asked = state_.wishes.wish() != pb::RUN;
    for (auto& [id, batch] : state_.batches) {
      if (member->role == pb::WORKER && batch.started) starts_.Serve(batch, *member, at);
    }
  }
  if (!fact.left()) state_.members.RecoverJoin(now, *member, fact.hello());
  if (member != nullptr && fact.left()) {
    state_.worker_wishes.End(fact.incarnation());
    member->death = fact.death();
    state_.members.Leave(now, *member);
    RecordAway(*member, at, state_.batches);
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
