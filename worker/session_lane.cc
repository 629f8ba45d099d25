// The session's talk with the ventilator: probes and chunks over the lane; hello, reports,
// verdicts, recalls, specs over the lease.
#include <algorithm>

#include "lib/core/limits.h"
#include "lib/core/padding.h"
#include "lib/core/task_set.h"
#include "worker/session.h"

namespace fanmill {
namespace {

pb::Envelope EchoOnLane(const Identity& worker, uint64_t lane, uint64_t nonce, bool timed) {
  pb::Envelope envelope = NewEnvelope(worker);
  envelope.mutable_probe_echo()->set_lane(lane);
  envelope.mutable_probe_echo()->set_nonce(nonce);
  envelope.mutable_probe_echo()->set_timed(timed);
  return envelope;
}

}  // namespace

void Session::OnLane(Instant now, std::shared_ptr<const pb::Envelope> envelope, Outbox& outbox) {
  const uint64_t lane = envelope->has_probe() ? envelope->probe().lane() : envelope->tasks().lane();
  const bool ours = envelope->role() == pb::VENTILATOR && lane_.IsOfLane(envelope->epoch()) &&
                    lane == lane_.token();
  if (!ours) return Count("R22");
  lane_.HeardLane(now);
  if (envelope->has_probe()) return OnProbe(now, envelope->probe(), outbox);
  if (envelope->has_tasks()) return OnChunk(now, std::move(envelope), outbox);
  Count("stray");
}

void Session::OnProbe(Instant now, const pb::Probe& probe, Outbox& outbox) {
  if (probe.timed()) {  // R138
    Report(now, 0, outbox, probe.nonce());
    pb::Envelope echo = EchoOnLane(member_.identity(), lane_.token(), probe.nonce(), true);
    // The sink copies the echo into its ack, so the padding goes into the envelope.
    if (doctor::IsPadded(probe)) doctor::Pad(echo, doctor::kLargeProbeBytes);
    return outbox.Send(PeerId{Channel::kResults}, std::move(echo));
  }
  Count("R23");  // R23
  // Where results wait, R42 minds the socket.
  const bool echoes_are_lost = lane_.OnProbe(now, probe.nonce());
  if (sink_endpoint_.empty()) return;  // echoed when there is one
  if (echoes_are_lost && !held_.HasResults()) {
    Count("results_socket_anew");
    outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kResults, sink_endpoint_});
  }
  Echo(probe.nonce(), false, outbox);
}

void Session::Echo(uint64_t nonce, bool timed, Outbox& outbox) {
  outbox.Send(PeerId{Channel::kResults},
              EchoOnLane(member_.identity(), lane_.token(), nonce, timed));
}

void Session::OnChunk(Instant now, std::shared_ptr<const pb::Envelope> envelope, Outbox& outbox) {
  const pb::TaskChunk& chunk = envelope->tasks();
  Hint(now, chunk.state_version());
  if (chunk.chunk() <= lane_.durable()) return Count("R22");
  lane_.CameThrough(chunk.chunk());
  OnDurable(now, chunk.durable_through(), outbox);
  if (dead_.IsDead(chunk.batch())) return Count("R93");
  if (leaving_.leaving()) return Count("chunk_while_leaving");
  if (held_.Find(chunk.chunk()) != nullptr) return Count("chunk_again");
  if (held_.chunks().size() >= options_.chunks_max) return Count("chunks_full");
  HoldChunk(now, std::move(envelope), outbox);
}

void Session::HoldChunk(Instant now, std::shared_ptr<const pb::Envelope> envelope, Outbox& outbox) {
  const uint32_t batch = envelope->tasks().batch();
  worker::HeldChunk& chunk =
      *held_.Add(std::make_shared<const worker::TaskSource>(std::move(envelope)), lane_.token());
  accounts_.TasksCame(now, batch);
  if (leaving_.wish() != pb::RUN) {  // R100
    chunk.GiveBack(chunk.waiting());
    report_due_ = true;
  } else if (const auto [asked, fresh] =
                 specs_.try_emplace(batch, SpecAsked{nullptr, now, options_.ask_every});
             asked->second.spec != nullptr) {
    schedule_.Enqueue(chunk);
  } else if (fresh) {  // R25
    Count("R25");
    AskSpecs(now, outbox);
  }
  Changed(now, chunk);
}

void Session::OnLease(Instant now, const pb::Envelope& envelope, Outbox& outbox) {
  if (envelope.role() != pb::VENTILATOR) return Count("stray");
  if (!lane_.IsCurrent(envelope.epoch())) return Count("stale_epoch");
  lane_.Heard(now);
  switch (envelope.body_case()) {
    case pb::Envelope::kLeaseGrant:
      return OnGrant(now, envelope, outbox);
    case pb::Envelope::kLeaseReply:
      return OnReply(now, envelope, outbox);
    case pb::Envelope::kRecall:
      if (!lane_.IsOfLane(envelope.epoch())) return Count("stale_epoch");
      return OnRecall(now, envelope.recall());
    case pb::Envelope::kSpecReply:
      return OnSpec(now, envelope.spec_reply(), outbox);
    default:
      return Count("stray");
  }
}

void Session::OnGrant(Instant now, const pb::Envelope& envelope, Outbox& outbox) {
  const pb::LeaseGrant& grant = envelope.lease_grant();
  if (!lane_.Grant(now, envelope.epoch(), grant, outbox)) Count("R21");
  for (auto& [batch, asked] : specs_) asked = {asked.spec, now, options_.ask_every};
  specs_due_ = now;
  OnVerdicts(now, grant.verdicts(), outbox);
}

void Session::OnReply(Instant now, const pb::Envelope& envelope, Outbox& outbox) {
  const pb::LeaseReply& reply = envelope.lease_reply();
  Hint(now, reply.state_version());
  if (reply.unknown()) {  // R20
    if (!lane_.granted()) return;
    Count("R20");
    return lane_.Lose(now);
  }
  if (!lane_.IsOfLane(envelope.epoch())) return Count("stale_epoch");
  if (!reply.ask()) lane_.Answered();
  lane_.SetReady(now, reply.ready());
  if (reply.ready()) {
    accounts_.BecomeReady(now);
    Count("ready");  // shows a doctor that the ring has worked
  }
  RangeSet dry;
  RangeSet backing_off;
  if (RangeSet::Unpack(reply.dry(), UINT32_MAX, &dry) &&
      RangeSet::Unpack(reply.backing_off(), UINT32_MAX, &backing_off)) {
    accounts_.SetWhyIdle(now, dry, backing_off);
  }
  OnDurable(now, reply.durable_through(), outbox);
  OnVerdicts(now, reply.verdicts(), outbox);
  for (const pb::RunningTask& task : reply.stop()) StopCopy(task, outbox);
  if (!reply.ask()) return;
  lane_.Expect(now, Micros(static_cast<int64_t>(reply.next_us())));
  Report(now, reply.sequence(), outbox);
}

void Session::OnVerdicts(Instant now,
                         const google::protobuf::RepeatedPtrField<pb::Verdict>& verdicts,
                         Outbox& outbox) {
  bool socket_is_new = false;
  for (const pb::Verdict& verdict : verdicts) {
    worker::HeldChunk* const chunk = held_.Find(verdict.chunk());
    if (chunk == nullptr) continue;
    if (verdict.kind() == pb::DROP) {
      Count("R40");
      Drop(now, *chunk, outbox);
    } else if (verdict.kind() == pb::RESEND) {
      Resend(*chunk, &socket_is_new, outbox);
    }
  }
}

void Session::StopCopy(const pb::RunningTask& task, Outbox& outbox) {  // R149
  const uint32_t slot = task.slot() - 1;
  const worker::Bite* bite = slot < schedule_.slots() ? schedule_.InSlot(slot) : nullptr;
  if (bite == nullptr || bite->chunk != task.chunk() || bite->next != task.index()) return;
  Count("R149");
  outbox.Send(PeerId{Channel::kExecutor}, StopAttempt{slot, task.chunk(), task.index()});
}

void Session::OnDurable(Instant now, uint64_t through, Outbox& outbox) {  // R41
  if (through <= lane_.durable()) return;
  lane_.Durable(through);
  for (auto next = held_.chunks().begin(); next != held_.chunks().end();) {
    worker::HeldChunk& chunk = (next++)->second;
    if (chunk.id() > through) return;
    if (chunk.lane != lane_.token()) continue;
    Count("R41");
    Drop(now, chunk, outbox);
  }
}

void Session::OnRecall(Instant now, const pb::Recall& recall) {  // R43
  Count("R43");
  uint64_t left = recall.tasks();
  for (auto last = held_.chunks().rbegin(); last != held_.chunks().rend() && left > 0; ++last) {
    worker::HeldChunk& chunk = last->second;
    if (chunk.batch() != recall.batch() || chunk.waiting() == 0) continue;
    left -= chunk.GiveBack(static_cast<uint32_t>(std::min<uint64_t>(left, chunk.waiting())));
    Changed(now, chunk);
  }
  report_due_ = true;
}

void Session::OnSpec(Instant now, const pb::SpecReply& reply, Outbox& outbox) {
  const auto asked = specs_.find(reply.batch());
  if (asked == specs_.end() || asked->second.spec != nullptr) return Count("spec_again");
  const std::vector<uint64_t> chunks = held_.OfBatch(reply.batch());
  if (reply.unknown()) {  // R25
    specs_.erase(asked);
    for (const uint64_t id : chunks) Drop(now, *held_.Find(id), outbox);
    return;
  }
  asked->second.spec = std::make_shared<const pb::Spec>(reply.spec());
  for (const uint64_t id : chunks) schedule_.Enqueue(*held_.Find(id));
}

void Session::AskSpecs(Instant now, Outbox& outbox) {
  specs_due_ = kNever;
  if (!lane_.granted()) return;  // a grant makes them due
  for (auto& [batch, asked] : specs_) {
    if (asked.spec != nullptr) continue;
    if (now >= asked.ask_due) {
      pb::Envelope envelope = NewEnvelope(member_.identity());
      envelope.mutable_spec_request()->set_batch(batch);
      outbox.Send(PeerId{Channel::kLease}, std::move(envelope));
      asked.ask_due = now + asked.wait;
      asked.wait = std::min(asked.wait * 2, options_.lease / 2);
    }
    specs_due_ = std::min(specs_due_, asked.ask_due);
  }
}

void Session::SayHello(Outbox& outbox) {  // R20
  if (leaving_.leaving()) return;
  pb::Envelope envelope = NewEnvelope(member_.identity());
  pb::LeaseHello& hello = *envelope.mutable_lease_hello();
  hello.set_number(member_.number());
  hello.set_name(options_.name);
  hello.set_host(options_.host);
  hello.set_slots(options_.slots);
  for (const std::string& handler : options_.handlers) hello.add_handlers(handler);
  if (held_.Describe(true, transfer_, hello.mutable_held()) != 0) Count("held_cut");
  hello.set_spool_bytes(options_.spool_bytes);
  outbox.Send(PeerId{Channel::kLease}, std::move(envelope));
}

void Session::Report(Instant now, uint64_t sequence, Outbox& outbox, uint64_t probe) {
  pb::Envelope envelope = NewEnvelope(member_.identity());
  pb::LeaseReport& report = *envelope.mutable_lease_report();
  report.set_sequence(sequence);
  report.set_probe(probe);
  report.set_named_through(held_.Describe(false, transfer_, report.mutable_held()));
  if (report.named_through() != 0) Count("held_cut");
  for (uint32_t slot = 0; slot < schedule_.slots(); ++slot) {
    const worker::Bite* bite = schedule_.InSlot(slot);
    if (bite == nullptr || bite->next == bite->end) continue;
    pb::RunningTask& running = *report.add_running();
    running.set_slot(slot + 1);
    running.set_chunk(bite->chunk);
    running.set_index(bite->next);
    running.set_batch(bite->batch);
    running.set_task(held_.Find(bite->chunk)->source->tasks.task(bite->next));
    running.set_age_us(static_cast<uint64_t>(std::max<int64_t>(0, (now - bite->since).count())));
  }
  report.set_lane_through(lane_.through());
  report.set_draining(leaving_.wish() != pb::RUN);
  report.set_spool_room_bytes(SpoolRoom());
  report.set_paused(lane_.paused());
  told_full_ = SpoolRoom() == 0;
  outbox.Send(PeerId{Channel::kLease}, std::move(envelope));
}

void Session::SayFinished(Instant now, Outbox& outbox) {
  if (now < words_due_) return;
  words_due_ = kNever;
  for (const auto& [batch, word] : std::exchange(words_, {})) {
    if (!lane_.granted()) continue;
    pb::Envelope envelope = NewEnvelope(member_.identity());
    pb::Finished& finished = *envelope.mutable_finished();
    finished.set_batch(batch);
    PackDeltas(word.chunks, finished.mutable_chunks());
    finished.set_tasks(word.tasks);
    finished.set_failed(word.failed);
    finished.set_run_us(word.run_us);
    finished.set_idle_slots(schedule_.idle());
    outbox.Send(PeerId{Channel::kLease}, std::move(envelope));
  }
}

}  // namespace fanmill
