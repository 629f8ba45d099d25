#include "ventilator/dispatcher.h"

#include <algorithm>
#include <set>

#include "lib/core/check.h"
#include "lib/core/count_text.h"
#include "ventilator/activity.h"
#include "ventilator/intake/owners.h"
#include "ventilator/intake/worker_spec.h"
#include "ventilator/lanes/acks.h"
#include "ventilator/lanes/links.h"
#include "ventilator/schedule/groups.h"

namespace fanmill {

using ventilator::Batch;

void Dispatcher::Start(Instant now, Outbox& outbox) { mill_.member.Start(now, outbox); }

void Dispatcher::Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) {
  NotePause(now);
  const size_t first = outbox.sent().size();
  Take(now, from, message, outbox);
  Settle(now, first, outbox);
}

void Dispatcher::Take(Instant now, PeerId from, const Message& message, Outbox& outbox) {
  if (const auto* piece = std::get_if<JournalCheckpoint>(&message)) {
    if (!intake_.OnCheckpoint(now, *piece)) RestartWithAllRows(outbox);
    return;
  }
  if (const auto* page = std::get_if<JournalRecovered>(&message)) {
    return OnRecovered(now, *page, outbox);
  }
  if (const auto* wire = std::get_if<Wire>(&message)) {
    return OnWire(now, from, *wire, outbox);
  }
  if (const auto* file = std::get_if<JournalSecrets>(&message)) return secrets_.OnFile(*file);
  if (std::holds_alternative<StopAsked>(message)) return OnStopAsked();
  if (std::holds_alternative<BadFrame>(message)) return mill_.Count("bad_frame");  // R1
  if (!intake_.recovered()) return;
  if (std::holds_alternative<Signal>(message)) return mill_.member.OnSignal(now);  // R13
  if (const auto* durable = std::get_if<JournalDurable>(&message)) {
    intake_.OnDurable(now, *durable, outbox);
  } else if (const auto* opened = std::get_if<LaneOpened>(&message)) {
    opening_.OnOpened(now, *opened, outbox);
    visitors_.OnOpened(*opened);
  } else if (const auto* room = std::get_if<JournalRoom>(&message)) {
    mill_.journal_room = room->bytes;
    intake_.TellRoom(outbox);
  } else if (const auto* rows = std::get_if<JournalRows>(&message)) {
    OnRows(*rows, outbox);
  } else if (const auto* failed = std::get_if<LaneFailed>(&message)) {
    opening_.OnFailed(now, *failed);
    visitors_.OnFailed(*failed, outbox);
  } else if (const auto* lost = std::get_if<Undeliverable>(&message)) {
    leases_.OnUndeliverable(now, *lost);
    intake_.OnUndeliverable(*lost);
    if (lost->unreachable) conversations_.ForgetPeer(lost->to);
  } else {
    mill_.Count("unexpected");
  }
}

void Dispatcher::OnWire(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Envelope& envelope = *wire.envelope;
  // The controller alone may be believed before the manifest was read: it says who we are.
  if (from.channel == Channel::kControl) return OnControl(now, envelope, outbox);
  if (!intake_.recovered()) return;
  if (!mill_.member.IsOurs(envelope.cluster())) return mill_.Count("R3");
  if (from.channel == Channel::kLease &&
      ventilator::TakeLaneCredit(now, lanes_, from, envelope, outbox))
    return;
  if (from.channel == Channel::kLease && envelope.has_slice())
    output_reads_.OnSlice(now, envelope.epoch());
  const std::optional<Message> message = conversations_.Receive(now, from, wire, outbox);
  if (!message.has_value()) return;
  const auto* const whole = std::get_if<Wire>(&*message);
  whole != nullptr ? OnWhole(now, from, *whole, outbox) : mill_.Count("bad_frame");
}

void Dispatcher::OnWhole(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Envelope& envelope = *wire.envelope;
  const bool of_sink = from.channel == Channel::kAcks || from.channel == Channel::kFacts;
  if (of_sink && facts_.IsOld(envelope.epoch())) return mill_.Count("old_sink");  // R110
  if (const uint32_t batch = StampedBatch(envelope);
      StampsDiffer(envelope.stamp(), intake_.StampOf(batch))) {
    if (from.channel != Channel::kIntake) return mill_.Count("R213");
    mill_.Count("R215");
    return outbox.Send(from, LostBatchReply(mill_.member.identity(), batch, envelope.stamp()));
  }
  if (of_sink && envelope.has_refused()) return OnRefused("the sink", envelope.refused().reason());
  if (from.channel == Channel::kLease) return OnLease(now, from, wire, outbox);
  if (from.channel == Channel::kIntake) return OnIntake(now, from, wire, outbox);
  if (from.channel == Channel::kAcks && envelope.has_ack()) {
    return OnAck(now, envelope.ack(), outbox);
  }
  if (from.channel == Channel::kFacts && envelope.has_facts_reply()) {
    stored_.OnResultsDeleted(envelope.facts_reply().deleted(), earlier_, outbox);
    for (const pb::BatchClosed& closed : facts_.OnReply(now, envelope.facts_reply(), outbox)) {
      CloseBatch(now, closed, outbox);
    }
    for (const uint32_t batch : envelope.facts_reply().taken()) CloseTaken(now, batch, outbox);
    return WakeResting(now);
  }
  mill_.Count("unexpected");
}

// ---- the controller -----------------------------------------------------------------------------

void Dispatcher::OnControl(Instant now, const pb::Envelope& envelope, Outbox& outbox) {
  for (const uint32_t batch : envelope.heartbeat_reply().taken()) ForgetTaken(now, batch, outbox);
  switch (mill_.member.Handle(now, envelope, outbox)) {
    case Member::Event::kNothing:
      break;
    case Member::Event::kWelcomed:
      opening_.Expect(envelope.welcome().workers());
      [[fallthrough]];
    case Member::Event::kNewState:
      if (intake_.recovered()) OnState(now, outbox);
      break;
    case Member::Event::kRefused:  // R14
      OnRefused("the controller at " + mill_.options.controller, mill_.member.refused());
      break;
  }
  heartbeats_.OnControl(now, envelope);
  if (mill_.member.FarewellAnswered()) done_ = true;  // R102
}

void Dispatcher::OnRefused(const std::string& server, const std::string& reason) {  // R14, R217
  mill_.notices.push_back(server + " rejected this ventilator: " + reason);
  is_refused_ = done_ = true;
}

void Dispatcher::OnState(Instant now, Outbox& outbox) {
  const pb::ClusterState& state = mill_.member.state();
  facts_.OnState(now, outbox);
  for (const pb::BatchState& wanted : state.batches()) {
    Batch* batch = mill_.BatchOf(wanted);
    if (batch == nullptr || batch->life.closed()) continue;
    if (wanted.generation() > 0) {
      CancelBatch(now, *batch, outbox);
    } else if (wanted.started() && !batch->life.started()) {
      batch->earlier_end = wanted.earlier_end();
      StartBatch(now, *batch, outbox);
    }
  }
  ForgetSettled(outbox);
  mill_.feed_all = true;  // a wish may have been made or unmade
  if (state.wish() == pb::RUN || state.leave_stage() < 2 || leave_at_ != kNever) return;
  mill_.Count("R102");
  leave_at_ = now + mill_.options.leave_after;
  mill_.member.News(now);
}

void Dispatcher::StartBatch(Instant now, Batch& batch, Outbox& outbox) {  // R91
  mill_.Count("R91");
  mill_.Activate(batch);
  batch.life.Start();
  mill_.has_halts |= batch.spec.has_halt();
  intake_.WriteStarted(batch, outbox);
  facts_.OpenBatch(batch.id, outbox);
  mill_.facts_news = true;
  mill_.member.News(now);
}

void Dispatcher::CancelBatch(Instant now, Batch& batch, Outbox& outbox) {  // R92
  if (batch.life.cancelled()) return;
  mill_.Count("R92");
  mill_.Activate(batch);
  batch.Cancel();
  secrets_.Delete(batch.id, outbox);
  lanes_.Forget(batch.id);
  mill_.facts_news = true;
  mill_.member.News(now);
}

void Dispatcher::CloseBatch(Instant now, const pb::BatchClosed& closed, Outbox& outbox) {
  Batch* batch = mill_.BatchOf(closed);
  if (batch == nullptr || batch->life.closed()) return;
  mill_.Count(closed.cancelled() ? "R74" : "R73");
  mill_.Close(*batch, closed);
  secrets_.Delete(batch->id, outbox);
  lanes_.Forget(closed.batch());
  facts_.Forget(closed.batch());
  earlier_.OnClosed(*batch, closed);
  steering_.HaltIfDue(now, *batch, outbox);  // Its last tasks may have met the condition.
  steering_.ListStopped(*batch, outbox);
  intake_.WriteClosed(closed, outbox);
  mill_.member.News(now);
  mill_.feed_all = true;
  ForgetOldest(outbox);
}

// Another server has an older batch with this number, so the batch cannot run. R216
void Dispatcher::CloseTaken(Instant now, uint32_t number, Outbox& outbox) {
  Batch* const batch = mill_.Find(number);
  if (batch == nullptr || batch->life.closed()) return;
  mill_.Count("R216");
  mill_.notices.push_back(LostBatchText(number));
  pb::BatchClosed closed;
  closed.set_batch(number);
  closed.set_cancelled(true);
  closed.set_cancelled_tasks(batch->accepted());
  CloseBatch(now, closed, outbox);
}

// The controller would start the followers at the end of its own batch with this number. R216
void Dispatcher::ForgetTaken(Instant now, uint32_t number, Outbox& outbox) {
  std::vector<uint32_t> lost = {number};
  for (const auto& [id, batch] : mill_.batches) {
    const bool follows = std::ranges::count(batch->spec.order().after(), number) > 0;
    if (follows && !batch->life.started()) lost.push_back(id);
  }
  for (const uint32_t id : lost) {
    CloseTaken(now, id, outbox);
    if (Batch* const batch = mill_.Find(id)) intake_.SettleBatch(*batch, outbox);
    mill_.Erase(id);
  }
}

// R95: a batch that ended and is in the state no more has its report with the controller. Before
// that a restarted ventilator must still be able to tell how it ended.
void Dispatcher::ForgetSettled(Outbox& outbox) {
  std::set<uint32_t> wanted;
  for (const pb::BatchState& batch : mill_.member.state().batches()) wanted.insert(batch.batch());
  for (const auto& [id, batch] : mill_.active) {
    if (batch->life.closed() && !wanted.contains(id)) intake_.SettleBatch(*batch, outbox);
  }
}

void Dispatcher::ForgetOldest(Outbox& outbox) {
  while (mill_.closed.size() > mill_.options.closed_kept_max) {
    intake_.SettleBatch(*mill_.Find(mill_.closed.front()), outbox);
    mill_.Erase(mill_.closed.front());
  }
}

// ---- workers, clients, the sink -----------------------------------------------------------------

void Dispatcher::OnLease(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::Envelope& envelope = *wire.envelope;
  const uint64_t incarnation = envelope.epoch();
  switch (envelope.body_case()) {
    case pb::Envelope::kLeaseHello:
      if (envelope.lease_hello().visitor())
        return visitors_.OnHello(now, from, incarnation, outbox);
      if (!facts_.AllAnswered()) return mill_.Count("R56");  // the worker asks again
      opening_.OnHello(now, from, wire, outbox);
      return WakeResting(now);
    case pb::Envelope::kLeaseReport:
      if (!facts_.AllAnswered()) return mill_.Count("R56");
      round_trips_.OnReport(now, incarnation, envelope.lease_report());
      reports_.OnReport(now, from, incarnation, envelope.lease_report(), outbox);
      copy_check_.OnReport(now, incarnation, envelope.lease_report());
      return steering_.OnReport(incarnation, envelope.lease_report(), outbox);
    case pb::Envelope::kPeeked:
      return output_reads_.OnPeeked(incarnation, envelope.peeked(), outbox);
    case pb::Envelope::kFinished:
      return reports_.OnFinished(now, from, incarnation, envelope.finished());
    case pb::Envelope::kSpecRequest:
      if (auto* lane = lanes_.ByIncarnation(incarnation)) lanes_.Heard(now, from, *lane);
      return AnswerSpec(from, envelope.spec_request().batch(), outbox);
    case pb::Envelope::kDeathReport:
      opening_.NoteDeath(incarnation);
      leases_.OnDeath(now, incarnation, envelope.death_report(), outbox);
      return WakeResting(now);
    default:
      return mill_.Count("unexpected");
  }
}

void Dispatcher::AnswerSpec(PeerId to, uint32_t batch, Outbox& outbox) {  // R25
  const Batch* known = mill_.Find(batch);
  pb::Envelope envelope = mill_.NewEnvelope();
  pb::SpecReply& reply = *envelope.mutable_spec_reply();
  reply.set_batch(batch);
  if (known != nullptr && known->life.live()) {
    if (known->life.lacks_secrets()) return;  // The worker waits for the cancel. R237
    if (!known->life.started() && !known->spec.order().after_any().empty()) return;  // R278
    *reply.mutable_spec() = ventilator::SpecForWorker(*known, secrets_);
    envelope.set_stamp(known->stamp);
  } else {
    reply.set_unknown(true);
  }
  outbox.Send(to, std::move(envelope));
}

void Dispatcher::OnIntake(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  if (auto refusal = ventilator::RefuseOtherOwner(mill_, intake_, stored_, wire)) {
    mill_.Count("R236");
    return outbox.Send(from, *std::move(refusal));
  }
  const pb::Envelope& envelope = *wire.envelope;
  switch (envelope.body_case()) {
    case pb::Envelope::kProbeRequest:
      return round_trips_.OnRequest(now, from, envelope.probe_request(), outbox);
    case pb::Envelope::kOpenBatch:
      return intake_.OnOpen(now, from, ventilator::WithTrueOwner(wire), outbox);
    case pb::Envelope::kAppend:
      if (is_stopping_) return;  // The client repeats it for the next ventilator. R113
      return intake_.OnAppend(now, from, envelope.append(), outbox);
    case pb::Envelope::kSeal:
      return intake_.OnSeal(now, from, envelope.seal(), outbox);
    case pb::Envelope::kActivityRequest:  // R146
      return outbox.Send(from, ventilator::AnswerActivity(now, mill_, lanes_, wire));
    case pb::Envelope::kSteer:
      return steering_.OnRequest(from, wire);
    case pb::Envelope::kEstimates:
      return outbox.Send(from, ventilator::AnswerEstimates(mill_, envelope.estimates()));
    case pb::Envelope::kOutputRequest:
      return output_reads_.OnRequest(now, from, envelope.output_request(), outbox);
    case pb::Envelope::kValuesRequest:
      return value_reads_.OnRequest(from, wire, outbox);
    default:
      return mill_.Count("unexpected");
  }
}

void Dispatcher::OnAck(Instant now, const pb::Ack& ack, Outbox& outbox) {
  mill_.sink_heard = now;
  mill_.SetSinkRoom(ack.room_bytes());
  for (const uint32_t id : ack.yielding()) {  // R231
    if (auto* const batch = mill_.Find(id)) batch->lacks_sink_room = true;
  }
  facts_.Acked(ack.sequence());
  mill_.sink_durable = ack.sequence();
  ventilator::ApplyAck(now, mill_, lanes_, ack);
  ventilator::ForwardCredits(now, mill_, lanes_, ack, outbox);
  stored_.DeleteSpent(mill_.options.spent_bytes, outbox);
  for (const pb::ProbeEcho& echo : ack.probes()) {
    if (!echo.timed()) opening_.OnEcho(now, echo, outbox);
  }
  for (const pb::ProbeEcho& echo : ack.probes()) {
    visitors_.OnEcho(echo, outbox);
    round_trips_.OnEcho(now, echo);
  }
  for (const pb::BatchClosed& closed : ack.closed()) CloseBatch(now, closed, outbox);
}

// ---- start, stop, time --------------------------------------------------------------------------

void Dispatcher::OnRecovered(Instant now, const JournalRecovered& page, Outbox& outbox) {
  if (lost_row_) return;  // without their checkpoint, the rows are incomplete
  intake_.OnRecovered(now, page, outbox);
  if (!page.last) return;
  secrets_.OnRecovered(outbox);
  ForgetOldest(outbox);
  for (const auto& [id, batch] : mill_.batches) steering_.ListStopped(*batch, outbox);
  facts_.AskAll();
  if (!facts_.AllAnswered()) {
    mill_.notices.push_back("read " + CountText(mill_.batches.size(), "batch") +
                            " from the manifest; asking the sink which of their tasks are done");
  }
  OnState(now, outbox);  // what was heard meanwhile
}

void Dispatcher::OnRows(const JournalRows& rows, Outbox& outbox) {
  value_reads_.OnRows(rows, outbox);
  earlier_.OnRows(rows);
  if (!refill_.OnRows(rows)) RestartWithAllRows(outbox);
}

void Dispatcher::RestartWithAllRows(Outbox& outbox) {  // R111
  if (done_) return;
  lost_row_ = done_ = true;
  outbox.Send(PeerId{Channel::kJournal}, JournalReadAll{});
  mill_.notices.push_back(
      "rows of the manifest can no longer be read; check the disk. The ventilator restarts with "
      "the rows that it can read");
}

void Dispatcher::OnStopAsked() {
  if (std::exchange(is_stopping_, true)) {  // A second request does not wait for the disk. R113
    done_ = true;
    return;
  }
  const auto live = std::ranges::count_if(
      mill_.batches, [](const auto& entry) { return entry.second->life.live(); });
  mill_.notices.push_back(
      "the ventilator is stopping. Workers finish the tasks that they hold; unfinished batches (" +
      std::to_string(live) + ") wait until it is restarted with the same --state");
}

// What every step ends with.
void Dispatcher::Settle(Instant now, size_t first, Outbox& outbox) {
  if (intake_.recovered()) {
    earlier_.Settle(outbox);
    if (facts_.AllAnswered()) followers_.Settle(now, workers_may_return_, outbox);
    steering_.Settle(now, workers_may_return_, outbox);
    if (facts_.AllAnswered()) {
      secrets_.CancelLost(now);
      refill_.Ask(outbox);
    }
    if (!mill_.lacks_bytes && feeder_.Feed(now, outbox)) {
      const auto idle_slots = [&](const Batch& batch) { return feeder_.IdleSlots(batch); };
      intake_.MoveFrontiers(idle_slots, outbox);
      followers_.MoveFrontiers(idle_slots, outbox);
      intake_.TellRoom(outbox);
    }
    reports_.CheckCopies(now, workers_may_return_, outbox);
  }
  intake_.WriteLosses(outbox);
  facts_.NoteNews(now);
  conversations_.Divert(now, first, outbox);
  if (is_stopping_ && !intake_.IsWritingTasks()) done_ = true;  // R113
  due_ = std::max(now, NextDeadline());  // what is overdue already is so for a pause noted
}

void Dispatcher::Tick(Instant now, Outbox& outbox) {
  NotePause(now);
  const size_t first = outbox.sent().size();
  if (intake_.recovered()) {
    mill_.member.Tick(now, outbox, [&](pb::Heartbeat& heartbeat) {
      heartbeats_.Fill(now, heartbeat);
      heartbeat.set_leaving(leave_at_ != kNever);
    });
    facts_.Tick(now, outbox);
    leases_.Tick(now, outbox);
    intake_.Tick(now, outbox);
    stored_.Tick(now, outbox);
    visitors_.Tick(now, outbox);
    conversations_.Tick(now, outbox);
    WakeResting(now);
    mill_.EndWaitsForLargerJobs(now);
    if (now >= leave_at_) done_ = true;
  }
  Settle(now, first, outbox);
}

void Dispatcher::WakeResting(Instant now) {  // R56
  if (!workers_may_return_ || !facts_.AllAnswered()) return;
  // After a move, a worker needs one lease to give up the old address. A name server may keep that
  // address for minutes, but without any worker, a wait costs little.
  const int leases_behind_door = lanes_.all().empty() ? 60 : 4;
  const int leases = mill_.options.has_door && opening_.ExpectsAny() ? leases_behind_door : 1;
  rest_until_ = std::min(rest_until_, now + leases * mill_.options.lease);
  const bool may_come =
      mill_.has_copies && !mill_.options.workers_are_new && !opening_.AllAreBack();
  if (may_come && now < rest_until_) return;
  workers_may_return_ = false;
  rest_until_ = kNever;
  for (auto& [id, batch] : mill_.active) {
    if (batch->waiting.resting() == 0) continue;
    mill_.Count("redelivered", batch->waiting.resting());
    batch->waiting.WakeResting();
    mill_.feed_all = mill_.facts_news = true;
  }
}

void Dispatcher::NotePause(Instant now) {  // R55
  if (due_ == kNever || now - due_ <= mill_.options.pause_min) return;
  const Duration pause = now - due_;
  mill_.Count("R55");
  mill_.notices.push_back("this process was suspended for " + std::to_string(pause.count() / 1000) +
                          " ms; the deadlines of other processes are extended by that time");
  mill_.member.Excuse(pause);
  mill_.sink_heard = After(mill_.sink_heard, pause);
  leases_.Excuse(pause);
  facts_.Excuse(pause);
  for (const auto& [id, batch] : mill_.active) batch->input.Excuse(pause);
  rest_until_ = After(rest_until_, pause);
  due_ = now;
}

Instant Dispatcher::NextDeadline() const {
  if (!intake_.recovered() || done_) return kNever;
  return std::min({mill_.member.NextDeadline(), facts_.NextDeadline(), lanes_.NextDeadline(),
                   intake_.NextDeadline(), mill_.lacks_bytes ? kNever : feeder_.NextDeadline(),
                   visitors_.NextDeadline(), conversations_.NextDeadline(), mill_.larger_job_due,
                   rest_until_, leave_at_});
}

void Dispatcher::CheckInvariants() const {
  if (!intake_.recovered()) return;  // Recovery places the tasks after its last page.
  for (const auto& [id, batch] : mill_.batches) batch->CheckInvariants();
  lanes_.CheckInvariants();
  intake_.CheckInvariants();
  secrets_.CheckInvariants();
}

}  // namespace fanmill
