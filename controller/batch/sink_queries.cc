#include "controller/batch/sink_queries.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "controller/batch/submitter_waits.h"
#include "controller/status/status_replies.h"
#include "lib/core/check.h"
#include "lib/core/names.h"

namespace fanmill::control {
namespace {

// R96: the sink that closed it has lost its ledger since; the ventilator remembers how it ended.
void TakeEndFromProgress(Batch& batch) {
  batch.summary.set_known(true);
  batch.summary.set_closed(true);
  batch.summary.set_cancelled(batch.progress.cancelled());
  batch.summary.set_tasks(batch.progress.tasks());
  batch.summary.set_ok(batch.progress.ok());
  batch.summary.set_failed(batch.progress.failed());
  batch.summary.set_cancelled_tasks(batch.progress.cancelled_tasks());
}

}  // namespace

void SinkQueries::ConnectFacts(Instant now, Outbox& outbox) {
  if (state_.members.sink() == nullptr) return;
  facts_ = state_.members.sink()->hello.endpoints().facts();
  facts_asked_ = kNever;
  outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kFacts, facts_});
  for (auto& [id, batch] : state_.batches) {
    if (batch.ask_due != kNever) AskSummary(now, batch, outbox);
    batch.ledger_due = After(now, state_.options.lease);  // R96
  }
}

// R96: by now the ventilator has told of everything that the sink before this one acknowledged.
void SinkQueries::CheckLedger(Instant now, Batch& batch, Outbox& outbox) {
  if (now < batch.ledger_due || !batch.listed || batch.closed) return;
  batch.ledger_due = kNever;
  batch.checks_ledger = true;
  if (batch.ask_due == kNever) AskSummary(now, batch, outbox);
}

void SinkQueries::AskSummary(Instant now, Batch& batch, Outbox& outbox) {
  batch.ask_due = now + state_.options.ask_every;
  if (facts_.empty()) return;
  if (facts_asked_ == kNever) facts_asked_ = now;
  if (now - facts_asked_ > state_.options.lease) {
    facts_asked_ = now;  // for a lease no answer: the connection may be dead for ever
    outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kFacts, facts_});
  }
  pb::Envelope envelope = state_.NewReply();
  envelope.mutable_summary_request()->set_batch(batch.id);
  envelope.mutable_summary_request()->set_wants_ends(batch.progress.has_job());  // R244
  outbox.Send(PeerId{Channel::kFacts}, std::move(envelope));
}

void SinkQueries::OnSummary(Instant now, const pb::BatchSummary& summary, Outbox& outbox) {
  facts_asked_ = kNever;
  const auto found = state_.batches.find(summary.batch());
  if (found == state_.batches.end()) return;  // a repeated answer
  Batch& batch = found->second;
  if (batch.closed) return;
  if (state_.IsOfOtherBatch(summary)) {  // R216: The batch ends as the ventilator reports.
    batch.checks_ledger = true;
    if (batch.progress.cancelled())
      batch.cancel_reason = "the sink has another batch with its number";
    pb::BatchSummary unknown;
    unknown.set_batch(batch.id);
    return OnSummary(now, unknown, outbox);
  }
  if (!IsEnd(batch.phase)) {
    batch.summary = Bounded(summary);
  } else if (!summary.closed()) {  // R97: a sink that has lost it takes nothing back
    return TellReports(now, summary.batch(), outbox);
  }
  const bool is_after_its_start = std::exchange(batch.checks_ledger, false);
  if (is_after_its_start && !summary.closed() && batch.progress.closed()) {
    TakeEndFromProgress(batch);
  }
  // One who asked for a report wants no more than this; a batch told to be closed asks on.
  if (!batch.progress.closed()) batch.ask_due = kNever;
  const Duration end_age = Believable(summary.end_age_us());
  if (batch.start_guessed && summary.opened()) {
    const Duration since_end = summary.closed() ? end_age : Duration{0};
    batch.start = now - since_end - Believable(summary.elapsed_us());
    batch.start_guessed = false;
    state_.view.Changed();
  }
  if (batch.summary.known() && batch.summary.closed()) {
    batch.end = EndOrNow(batch, now - end_age);  // The book may know the end. R91
    batch.closed = true;
    batch.ask_due = kNever;
    batch.accounts_due = now + state_.options.account_wait;
    state_.ChangedForAll(outbox);  // the workers owe their accounts now
    ends_.TryEnd(now, batch, outbox);
    ends_.TryReport(now, batch, outbox);
  }
  TellReports(now, summary.batch(), outbox);
}

bool SinkQueries::Report(Instant now, PeerId from, const pb::Command& command,
                         pb::CommandReply& reply, Outbox& outbox) {
  const uint32_t id = command.batch();
  if (const Reports::Ended* ended = state_.reports.Find(id)) {
    reply.set_done(true);
    *reply.mutable_report() = ended->report;
    return true;
  }
  const auto found = state_.batches.find(id);
  if (found == state_.batches.end()) {
    if (!state_.reports.HasEnded(id)) {
      SayNotLive(state_, id, reply);
    } else {
      reply.set_error(absl::StrCat("the report of batch ", id, " was deleted: only the newest ",
                                   state_.options.reports_max, " reports are kept"));
    }
    return true;
  }
  Batch& batch = found->second;
  if (!batch.closed && !facts_.empty() && !command.skips_sink() &&
      report_waiters_.size() < state_.options.report_waiters_max) {
    AskSummary(now, batch, outbox);
    report_waiters_.push_back({from, command.request(), id, now + state_.options.report_wait});
    return false;
  }
  reply.set_done(true);
  *reply.mutable_report() = state_.ReportOf(now, batch);
  return true;
}

// Answers who waits for the report of `batch`, and everybody whose patience is over.
void SinkQueries::TellReports(Instant now, uint32_t batch, Outbox& outbox) {
  std::erase_if(report_waiters_, [&](const ReportWaiter& waiter) {
    if (waiter.batch != batch && now < waiter.deadline) return false;
    pb::Envelope envelope = state_.NewReply();
    envelope.set_stamp(state_.StampOf(waiter.batch));
    pb::CommandReply& reply = *envelope.mutable_command_reply();
    reply.set_request(waiter.request);
    reply.set_done(true);
    const auto found = state_.batches.find(waiter.batch);
    const Reports::Ended* ended = state_.reports.Find(waiter.batch);
    if (found != state_.batches.end()) {
      *reply.mutable_report() = state_.ReportOf(now, found->second);
    } else if (ended != nullptr) {
      *reply.mutable_report() = ended->report;
    }
    AddSubmitterWaits(state_, reply);
    outbox.Send(waiter.from, std::move(envelope));
    return true;
  });
}

void SinkQueries::CheckInvariants() const {
  FANMILL_CHECK(report_waiters_.size() <= state_.options.report_waiters_max);
}

}  // namespace fanmill::control
