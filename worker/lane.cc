#include "worker/lane.h"

#include <algorithm>
#include <utility>

#include "lib/core/limits.h"
#include "lib/core/padding.h"

namespace fanmill::worker {
namespace {

constexpr Duration kLeaseMax = Seconds(600);  // whatever the ventilator says

pb::Envelope EchoOnLane(const Identity& worker, uint64_t lane, uint64_t nonce, bool timed) {
  pb::Envelope envelope = NewEnvelope(worker);
  envelope.mutable_probe_echo()->set_lane(lane);
  envelope.mutable_probe_echo()->set_nonce(nonce);
  envelope.mutable_probe_echo()->set_timed(timed);
  return envelope;
}

// Returns 0 only if there is no limit. R168
uint64_t TimeLeftUs(Instant now, Instant stopped_at) {
  if (stopped_at == kNever) return 0;
  if (stopped_at <= now) return 1;
  return std::min(static_cast<uint64_t>((stopped_at - now).count()), kDurationMax);
}

}  // namespace

Lane::Lane(SessionContext context, const Leaving& leaving, HeldChunks& held, SlotAccounts& accounts,
           BatchTable& batches, ResultSpool& results, TaskFlow& tasks)
    : context_(context),
      leaving_(leaving),
      held_(held),
      accounts_(accounts),
      batches_(batches),
      results_(results),
      tasks_(tasks) {}

void Lane::Know(Instant now, uint64_t epoch, const std::string& endpoint, Outbox& outbox) {
  if (endpoint.empty() || epoch < epoch_) return;
  const bool elsewhere = endpoint != endpoint_;
  const bool newer = epoch > epoch_;
  if (!elsewhere && !newer) return;
  endpoint_ = endpoint;
  epoch_ = epoch;
  hello_wait_ = context_.options.hello_every;
  if (elsewhere) {
    ConnectLease(outbox);
    silent_since_ = now;
  }
  Lose(now);
}

void Lane::OnLane(Instant now, std::shared_ptr<const pb::Envelope> envelope, Outbox& outbox) {
  const uint64_t lane = envelope->has_probe() ? envelope->probe().lane() : envelope->tasks().lane();
  if (envelope->role() != pb::VENTILATOR || lane != token_) return context_.Count("R22");
  doubts_socket_ = false;
  if (!IsOfLane(envelope->epoch())) return context_.Count("R22");
  lane_heard_ = now;
  if (envelope->has_probe()) return OnProbe(now, envelope->probe(), outbox);
  if (envelope->has_tasks()) return OnChunk(now, std::move(envelope), outbox);
  context_.Count("stray");
}

void Lane::OnProbe(Instant now, const pb::Probe& probe, Outbox& outbox) {
  if (probe.timed()) {  // R138
    Report(now, 0, outbox, probe.nonce());
    pb::Envelope echo = EchoOnLane(context_.member.identity(), token_, probe.nonce(), true);
    // The sink copies the echo into its ack, so the padding goes into the envelope.
    if (doctor::IsPadded(probe)) doctor::Pad(echo, doctor::kLargeProbeBytes);
    return outbox.Send(PeerId{Channel::kResults}, std::move(echo));
  }
  context_.Count("R23");  // R23
  nonce_ = probe.nonce();
  // If probes keep coming for a lease, none of the echoes gets through.
  const bool echoes_are_lost = now >= echo_due_;
  if (echoes_are_lost || echo_due_ == kNever) echo_due_ = now + lease_;
  if (!results_.has_sink()) return;  // echoed when there is one
  // Where results wait, R42 minds the socket.
  if (echoes_are_lost && !held_.HasResults()) results_.Reconnect(outbox);
  Echo(outbox);
}

void Lane::Echo(Outbox& outbox) const {
  if (!nonce_.has_value()) return;
  outbox.Send(PeerId{Channel::kResults},
              EchoOnLane(context_.member.identity(), token_, *nonce_, false));
}

void Lane::OnChunk(Instant now, std::shared_ptr<const pb::Envelope> envelope, Outbox& outbox) {
  const pb::TaskChunk& chunk = envelope->tasks();
  Hint(now, chunk.state_version());
  if (chunk.chunk() <= durable_) return context_.Count("R22");
  through_ = std::max(through_, chunk.chunk());
  newest_chunk_ = std::max(newest_chunk_, chunk.chunk());
  OnDurable(now, chunk.durable_through(), outbox);
  if (batches_.IsDead(chunk.batch())) return context_.Count("R93");
  if (leaving_.leaving()) return context_.Count("chunk_while_leaving");
  if (held_.Find(chunk.chunk()) != nullptr) return context_.Count("chunk_again");
  if (held_.chunks().size() >= context_.options.chunks_max) return context_.Count("chunks_full");
  const bool draining = leaving_.wish() != pb::RUN;
  if (tasks_.HoldChunk(now, std::move(envelope), token_, draining, outbox)) ReportSoon();
}

void Lane::OnLease(Instant now, const pb::Envelope& envelope, Outbox& outbox) {
  if (envelope.role() != pb::VENTILATOR) return context_.Count("stray");
  if (envelope.epoch() < epoch_) return context_.Count("stale_epoch");
  silent_since_ = std::max(silent_since_, now);
  lease_heard_ = now;
  switch (envelope.body_case()) {
    case pb::Envelope::kLeaseGrant:
      if (const uint64_t round = envelope.lease_grant().round(); round != 0 && round != round_)
        return context_.Count("stale_grant");  // R276
      if (!Grant(now, envelope.epoch(), envelope.lease_grant(), outbox)) context_.Count("R21");
      batches_.OnGrant(now);
      return OnVerdicts(now, envelope.lease_grant().verdicts(), outbox);
    case pb::Envelope::kLeaseReply:
      return OnReply(now, envelope, outbox);
    case pb::Envelope::kRecall:
      if (!IsOfLane(envelope.epoch())) return context_.Count("stale_epoch");
      report_due_ = true;
      return tasks_.OnRecall(now, envelope.recall(), outbox);
    case pb::Envelope::kSpecReply:
      if (tasks_.OnSpec(now, envelope.spec_reply(), outbox)) ReportSoon();
      return;
    default:
      return context_.Count("stray");
  }
}

bool Lane::Grant(Instant now, uint64_t epoch, const pb::LeaseGrant& grant, Outbox& outbox) {
  if (grant.lease_us() != 0) {
    lease_ = std::clamp(Micros(static_cast<int64_t>(grant.lease_us())), Millis(100), kLeaseMax);
  }
  paused_ = false;
  // R55: The grant may have waited in a buffer during a pause.
  if (answered_pauses_ < pauses_) AwaitAnswer(now);
  hello_wait_ = context_.options.hello_every;
  epoch_ = std::max(epoch_, epoch);
  // Granted again before anything was sent on it: its socket is there already, unless a restarted
  // relay has given the lane another port.
  const bool again = !std::exchange(doubts_socket_, false) && token_ == grant.lane() &&
                     lane_endpoint_ == grant.endpoint();
  if (granted_ && again) return false;
  granted_ = true;
  lane_heard_ = now;
  if (again) return true;
  token_ = grant.lane();
  lane_endpoint_ = grant.endpoint();
  ready_ = false;
  nonce_.reset();
  echo_due_ = kNever;
  through_ = 0;
  durable_ = 0;
  outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kLane, grant.endpoint(), {}, token_});
  return true;
}

void Lane::OnReply(Instant now, const pb::Envelope& envelope, Outbox& outbox) {
  const pb::LeaseReply& reply = envelope.lease_reply();
  Hint(now, reply.state_version());
  if (reply.unknown()) {  // R20
    if (!granted_) return;
    context_.Count("R20");
    return Lose(now);
  }
  if (!IsOfLane(envelope.epoch())) return context_.Count("stale_epoch");
  if (paused_ && !reply.ask() && reply.pause() >= pauses_) {  // R55
    paused_ = false;
    answered_pauses_ = pauses_;
    old_copies_ = reply.stop();
  }
  SetReady(now, reply.ready());
  if (reply.ready()) {
    accounts_.BecomeReady(now);
    context_.Count("ready");  // shows a doctor that the ring has worked
  }
  TakeIdleCauses(now, reply, outbox);
  OnDurable(now, reply.durable_through(), outbox);
  OnVerdicts(now, reply.verdicts(), outbox);
  for (const pb::RunningTask& task : reply.stop()) tasks_.StopCopy(task, outbox);
  if (tasks_.Cancel(now, reply.cancelled(), outbox) && !reply.ask()) ReportSoon();
  if (tasks_.Yield(now, reply.yielding()) && !reply.ask()) ReportSoon();
  if (!reply.ask()) return;
  // It said when its next word comes, at the latest: its silence counts from then on.
  silent_since_ = now + std::min(Micros(static_cast<int64_t>(reply.next_us())), kLeaseMax);
  Report(now, reply.sequence(), outbox);
}

void Lane::TakeIdleCauses(Instant now, const pb::LeaseReply& reply, Outbox& outbox) {
  RangeSet dry;
  RangeSet backing_off;
  if (RangeSet::Unpack(reply.dry(), UINT32_MAX, &dry) &&
      RangeSet::Unpack(reply.backing_off(), UINT32_MAX, &backing_off)) {
    accounts_.SetWhyIdle(now, dry, backing_off);
  }
  accounts_.SetIdleCauses(now, reply.idle());
  if (RangeSet halted; RangeSet::Unpack(reply.halted(), UINT32_MAX, &halted)) {
    accounts_.SetHalted(now, halted);
    if (!halted.empty() || !reply.prepared().empty()) tasks_.SteerParts(reply, halted, outbox);
  }
  if (RangeSet paused; RangeSet::Unpack(reply.paused(), UINT32_MAX, &paused)) {
    tasks_.SetPaused(now, std::move(paused), outbox);
  }
}

void Lane::SetReady(Instant now, bool ready) {
  if (ready_ && !ready) lane_heard_ = now;
  if (ready) {
    nonce_.reset();
    echo_due_ = kNever;
  }
  ready_ = ready;
}

void Lane::OnVerdicts(Instant now, const Verdicts& verdicts, Outbox& outbox) {
  for (const pb::Verdict& verdict : verdicts) {
    HeldChunk* const chunk = held_.Find(verdict.chunk());
    if (chunk == nullptr) continue;
    if (verdict.kind() == pb::DROP) {
      context_.Count("R40");
      tasks_.Drop(now, *chunk, outbox);
    } else if (verdict.kind() == pb::RESEND) {
      results_.Resend(now, *chunk, verdict.ended(), outbox);
    }
  }
}

void Lane::OnDurable(Instant now, uint64_t through, Outbox& outbox) {  // R41
  if (through <= durable_) return;
  durable_ = through;
  for (auto next = held_.chunks().begin(); next != held_.chunks().end();) {
    HeldChunk& chunk = (next++)->second;
    if (chunk.id() > through) return;
    if (chunk.lane != token_) continue;
    context_.Count("R41");
    tasks_.Drop(now, chunk, outbox);
  }
}

void Lane::Lose(Instant now) {
  if (granted_) ++round_;
  granted_ = false;
  ready_ = false;
  paused_ = false;
  word_due_ = now;
  silent_since_ = std::min(silent_since_, now);  // nobody promised a word any more
}

void Lane::Pause(Instant now, Duration pause) {
  silent_since_ += pause;
  lane_heard_ += pause;
  lease_heard_ += pause;
  echo_due_ = After(echo_due_, pause);
  ++pauses_;
  if (granted_) AwaitAnswer(now);
}

bool Lane::MayRunOldCopies() const {  // R220
  return paused_ || answered_pauses_ < pauses_ ||
         std::ranges::any_of(old_copies_, [this](const auto& task) { return tasks_.Runs(task); });
}

void Lane::AwaitAnswer(Instant now) {
  paused_ = true;
  word_due_ = now;
  paused_until_ = now + lease_;
}

void Lane::Tick(Instant now, Outbox& outbox) {
  if (endpoint_.empty()) return;
  const bool deaf = granted_ && !ready_ && now >= lane_heard_ + lease_;
  if (deaf) doubts_socket_ = true;
  // R20: libzmq may have given up on that socket for ever.
  if (deaf || now >= silent_since_ + lease_) {
    silent_since_ = now;
    ConnectLease(outbox);
    Lose(now);
  }
  if (paused_ && now >= paused_until_) Lose(now);
  // Congestion excuses a long silence, but the socket may be dead. The lane stays. R254
  if (granted_ && now >= lease_heard_ + kDeadPathLeases * lease_) {
    lease_heard_ = now;
    ConnectLease(outbox);
    ReportSoon();
  }
  // After a new connection, the ventilator cannot ask before the worker has sent something. R254
  if (granted_ && now > reported_ + 2 * lease_ && now + lease_ < silent_since_) ReportSoon();
  if (now >= ReminderDue()) ReportSoon();
  if ((granted_ && !paused_) || now < word_due_) return;
  word_due_ = now + hello_wait_;
  if (granted_) return ReportSoon();
  hello_wait_ = std::min(hello_wait_ * 2, lease_ / 2);
  SayHello(now, outbox);
}

Instant Lane::ReminderDue() const {
  const Instant due = silent_since_ + lease_ / 4;
  return granted_ && reported_ < due ? due : kNever;
}

Instant Lane::NextDeadline() const {
  if (endpoint_.empty()) return kNever;
  Instant due = std::min(silent_since_ + lease_, ReminderDue());
  if (granted_ && !ready_) due = std::min(due, lane_heard_ + lease_);
  if (paused_) due = std::min(due, paused_until_);
  if (!granted_ || paused_) due = std::min(due, word_due_);
  return due;
}

void Lane::SayHello(Instant now, Outbox& outbox) {  // R20
  if (leaving_.leaving()) return;
  pb::Envelope envelope = NewEnvelope(context_.member.identity());
  pb::LeaseHello& hello = *envelope.mutable_lease_hello();
  hello.set_number(context_.member.number());
  hello.set_name(context_.options.name);
  hello.set_host(context_.options.host);
  hello.set_slots(context_.options.slots);
  for (const std::string& handler : context_.options.handlers) hello.add_handlers(handler);
  if (results_.DescribeChunks(true, hello.mutable_held()) != 0) context_.Count("held_cut");
  hello.set_revision(kRevision);  // R153
  hello.set_spool_bytes(context_.options.spool_bytes);
  *hello.mutable_offer() = context_.options.ToOffer();  // R164
  hello.set_time_left_us(TimeLeftUs(now, context_.options.stopped_at));
  hello.set_is_job(context_.options.is_job);
  // R283: The other hosts may have no route into the network behind a relay.
  if (!context_.member.state().relay_has_flows()) hello.set_address(context_.options.address);
  hello.set_round(round_);
  hello.set_newest_chunk(newest_chunk_);
  outbox.Send(PeerId{Channel::kLease}, std::move(envelope));
}

void Lane::ReportIfDue(Instant now, Outbox& outbox) {
  if (told_full_ && results_.SpoolRoom() > 0) report_due_ = true;
  if (std::exchange(report_due_, false) && granted_) Report(now, 0, outbox);
}

void Lane::Report(Instant now, uint64_t sequence, Outbox& outbox, uint64_t probe) {
  pb::Envelope envelope = NewEnvelope(context_.member.identity());
  pb::LeaseReport& report = *envelope.mutable_lease_report();
  report.set_sequence(sequence);
  report.set_probe(probe);
  report.set_round(round_);
  report.set_named_through(results_.DescribeChunks(false, report.mutable_held()));
  if (report.named_through() != 0) context_.Count("held_cut");
  for (uint32_t slot = 0; slot < tasks_.schedule().slots(); ++slot) {
    const Bite* bite = tasks_.schedule().InSlot(slot);
    if (bite == nullptr || bite->next == bite->end) continue;
    pb::RunningTask& running = *report.add_running();
    running.set_slot(slot + 1);
    running.set_chunk(bite->chunk);
    running.set_index(bite->next);
    running.set_has_not_begun(bite->awaits_begin);
    running.set_batch(bite->batch);
    const HeldChunk& chunk = *held_.Find(bite->chunk);
    running.set_stamp(chunk.stamp());
    running.set_task(chunk.source->tasks.task(bite->next));
    if (!chunk.items.empty()) running.set_items(chunk.items);
    running.set_age_us(static_cast<uint64_t>(std::max<int64_t>(0, (now - bite->since).count())));
  }
  report.set_lane_through(through_);
  report.set_draining(leaving_.wish() != pb::RUN);
  report.set_spool_room_bytes(results_.SpoolRoom());
  results_.flow().Describe(now, *report.mutable_flow());
  report.set_paused(paused_);
  if (paused_) report.set_pause(pauses_);
  reported_ = now;
  told_full_ = results_.SpoolRoom() == 0;
  outbox.Send(PeerId{Channel::kLease}, std::move(envelope));
}

void Lane::Hint(Instant now, uint64_t state_version) {
  if (state_version == 0 || state_version == context_.member.state().version()) return;
  if (state_version == hinted_version_) return;
  hinted_version_ = state_version;
  context_.member.News(now);
}

void Lane::ConnectLease(Outbox& outbox) const {
  outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kLease, endpoint_});
}

}  // namespace fanmill::worker
