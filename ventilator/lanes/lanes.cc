#include "ventilator/lanes/lanes.h"

#include <algorithm>
#include <bit>

#include "lib/core/check.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::ventilator {

// ---- opening ------------------------------------------------------------------------------------

Lane* Lanes::ByIncarnation(uint64_t incarnation) {
  const auto found = by_incarnation_.find(incarnation);
  return found == by_incarnation_.end() ? nullptr : found->second;
}

void Lanes::OnHello(Instant now, PeerId from, uint64_t incarnation, const pb::LeaseHello& hello,
                    Outbox& outbox) {
  if (hello.slots() == 0 || hello.slots() > kSlotsPerWorkerMax || incarnation == 0 ||
      std::ranges::find(dead_, incarnation) != dead_.end()) {
    return mill_.Count("bad_hello");
  }
  Lane* lane = ByIncarnation(incarnation);
  if (lane == nullptr && lanes_.size() >= mill_.options.lanes_max) {
    return RefuseLane(hello);
  }
  Chunks before;
  if (lane != nullptr) before = TakeChunks(*lane);
  if (lane != nullptr && lane->sent_through != 0) {  // R21
    mill_.Count("R21");
    Close(now, lane->token, {}, outbox);
    lane = nullptr;
  }
  if (lane == nullptr) lane = &NewLane(incarnation, outbox);
  Introduce(now, from, hello, *lane);
  lane->grant.clear_verdicts();
  for (const pb::HeldChunk& held : hello.held()) {
    const Row row = TakeOver(now, *lane, held, before);
    mill_.Count(RuleOf(row));
    pb::Verdict& verdict = *lane->grant.add_verdicts();
    verdict.set_chunk(held.chunk());
    verdict.set_kind(row == Row::kDropDone ? pb::DROP
                     : row == Row::kResume ? pb::RESEND
                                           : pb::ADOPT);
  }
  for (auto& [id, chunk] : before) LoseAll(now, *lane, chunk, Loss::kLost);  // not even there
  if (missing_.has_value()) missing_->erase(incarnation);
  if (!lane->endpoint.empty()) Grant(*lane, outbox);
}

void Lanes::Expect(const google::protobuf::RepeatedField<uint64_t>& workers) {
  if (workers.empty()) return;
  missing_.emplace(workers.begin(), workers.end());
  for (const uint64_t dead : dead_) missing_->erase(dead);
  for (const auto& [incarnation, lane] : by_incarnation_) missing_->erase(incarnation);
}

// At the first, and then ever more rarely: it asks again and again.
void Lanes::RefuseLane(const pb::LeaseHello& hello) {
  mill_.Count("too_many_lanes");
  if (!std::has_single_bit(mill_.counters.at("too_many_lanes"))) return;
  mill_.notices.push_back("no lane for worker " + Printable(hello.name(), 64) + ": " +
                          std::to_string(lanes_.size()) +
                          " workers are connected, the maximum for the limit of open files and the "
                          "number of lane ports; raise ulimit -n or widen --lane-ports");
}

Lane& Lanes::NewLane(uint64_t incarnation, Outbox& outbox) {
  const auto draw = [this] {
    return mill_.options.draw_token ? mill_.options.draw_token() : random_.Next();
  };
  uint64_t token = draw();
  while (token == 0 || lanes_.contains(token)) token = draw();
  Lane& lane = lanes_[token];
  lane.token = token;
  lane.incarnation = incarnation;
  lane.nonce = random_.Next();
  by_incarnation_[incarnation] = &lane;
  outbox.Send(PeerId{Channel::kNet}, OpenLane{token});
  return lane;
}

void Lanes::Introduce(Instant now, PeerId from, const pb::LeaseHello& hello, Lane& lane) {
  SetReady(now, lane, false);
  lane.draining = lane.spool_full = false;
  lane.running.clear();
  lane.awaited_report = lane.asks + 1;
  lane.opened = now;
  lane.number = hello.number();
  lane.name = hello.name();
  lane.host = hello.host();
  lane.slots = hello.slots();
  lane.handlers.assign(hello.handlers().begin(), hello.handlers().end());
  lane.spool_bytes = hello.spool_bytes();
  Heard(now, from, lane);
  Changed(now, lane);
  ProbeFrom(now, lane);
}

// The lane's chunks, which are outstanding on it no more; who holds their tasks is for the caller.
Lanes::Chunks Lanes::TakeChunks(Lane& lane) {
  for (const auto& [id, chunk] : lane.chunks) lane_of_chunk_.erase(id);
  lane.unfinished = lane.undurable_bytes = 0;
  return std::exchange(lane.chunks, {});
}

void Lanes::Heard(Instant now, PeerId from, Lane& lane) {
  if (lane.lease != from) {
    const auto old = lane_of_peer_.find(lane.lease.id);
    if (old != lane_of_peer_.end() && old->second == &lane) lane_of_peer_.erase(old);
    lane.lease = from;
    lane_of_peer_[from.id] = &lane;
  }
  lane.heard = now;
  lane.grace = lane.patience = Duration{0};
  lane.asked = kNever;
  lane.unreachable = kNever;
  lane.stripped = false;
}

void Lanes::OnOpened(Instant now, const LaneOpened& opened, Outbox& outbox) {
  const auto found = lanes_.find(opened.lane);
  if (found == lanes_.end()) return;
  found->second.endpoint = opened.endpoint;
  ProbeFrom(now, found->second);
  Grant(found->second, outbox);
}

void Lanes::OnFailed(Instant now, const LaneFailed& failed) {
  const auto found = lanes_.find(failed.lane);
  if (found == lanes_.end()) return;
  Lane& lane = found->second;
  mill_.Count("lane_failed");
  mill_.notices.push_back(
      "no lane for worker " + Printable(lane.name, 64) + ": " + failed.reason +
      ". The worker retries; to make room, free a port in the range of --lane-ports, or stop a "
      "worker");
  Chunks before = TakeChunks(lane);
  for (auto& [id, chunk] : before) LoseAll(now, lane, chunk, Loss::kLost);
  SetReady(now, lane, false);
  Erase(lane);
}

void Lanes::Grant(Lane& lane, Outbox& outbox) {
  pb::Envelope envelope = mill_.NewEnvelope();
  lane.grant.set_lane(lane.token);
  lane.grant.set_endpoint(lane.endpoint);
  lane.grant.set_lease_us(static_cast<uint64_t>(mill_.options.lease.count()));
  *envelope.mutable_lease_grant() = lane.grant;
  outbox.Send(lane.lease, std::move(envelope));
}

void Lanes::OnAnyWord(Instant now, PeerId from, uint64_t incarnation) {
  if (Lane* lane = ByIncarnation(incarnation)) Heard(now, from, *lane);
}

// ---- ready --------------------------------------------------------------------------------------

// The first is most often lost, since the worker is only just connecting.
void Lanes::ProbeFrom(Instant now, Lane& lane) {
  lane.probe_due = now;
  lane.probe_wait = mill_.options.probe_soon;
  Wake(lane, now);
}

void Lanes::Probe(Instant now, Lane& lane, Outbox& outbox) {  // R23
  pb::Envelope envelope = mill_.NewEnvelope();
  envelope.mutable_probe()->set_lane(lane.token);
  envelope.mutable_probe()->set_nonce(lane.nonce);
  outbox.Send(PeerId{Channel::kLane, lane.token}, std::move(envelope));
  lane.probe_due = now + lane.probe_wait;
  lane.probe_wait = std::min(lane.probe_wait * 2, mill_.options.probe_every);
}

void Lanes::OnEcho(Instant now, const pb::ProbeEcho& echo, Outbox& outbox) {
  const auto found = lanes_.find(echo.lane());
  if (found == lanes_.end() || found->second.nonce != echo.nonce())
    return mill_.Count("stray_echo");
  Lane& lane = found->second;
  if (lane.ready) return;
  mill_.Count("R23");
  SetReady(now, lane, true);
  lane.probe_due = kNever;
  hungry_.push_back(lane.token);
  outbox.Send(lane.lease, Reply(lane));
}

void Lanes::SetReady(Instant now, Lane& lane, bool ready) {
  if (lane.ready == ready) return;
  lane.ready = ready;
  ready_slots_ = ready ? ready_slots_ + lane.slots : ready_slots_ - lane.slots;
  CountHost(now, lane);
  mill_.member.News(now);
}

// A worker that drains gets no tasks, so its host is no other host for them. R114
void Lanes::CountHost(Instant now, Lane& lane) {
  const bool counts = lane.ready && !lane.draining;
  if (lane.is_counted == counts) return;
  lane.is_counted = counts;
  if (counts) return mill_.ready_hosts.Add(now, lane.host, lane.handlers);
  mill_.ready_hosts.Remove(now, lane.host, lane.handlers);
  mill_.feed_all = true;  // tasks may have waited for this host
}

// R23: the lane lost something; nothing more is put on it before a probe came round again.
void Lanes::Doubt(Instant now, Lane& lane) {
  if (!lane.ready) return;
  mill_.Count("lane_doubted");
  SetReady(now, lane, false);
  ProbeFrom(now, lane);
}

void Lanes::FillReady(pb::Heartbeat& heartbeat) const {
  for (const auto& [token, lane] : lanes_) {
    if (!lane.ready) continue;
    pb::ReadyWorker& worker = *heartbeat.add_ready();
    worker.set_incarnation(lane.incarnation);
    worker.set_slots(lane.slots);
    for (const std::string& handler : lane.handlers) worker.add_handlers(handler);
  }
}

pb::Envelope Lanes::Reply(const Lane& lane) const {
  pb::Envelope envelope = mill_.NewEnvelope();
  pb::LeaseReply& reply = *envelope.mutable_lease_reply();
  reply.set_durable_through(lane.DurableThrough());
  reply.set_ready(lane.ready);
  if (!dry_.empty()) *reply.mutable_dry() = dry_.Pack();
  if (!backing_off_.empty()) *reply.mutable_backing_off() = backing_off_.Pack();
  reply.set_state_version(mill_.member.state().version());
  return envelope;
}

// ---- closing ------------------------------------------------------------------------------------

void Lanes::Close(Instant now, uint64_t token, const LossOf& loss_of, Outbox& outbox) {
  Lane& lane = lanes_.at(token);
  SetReady(now, lane, false);
  for (auto& [id, chunk] : lane.chunks) {
    lane_of_chunk_.erase(id);
    for (uint64_t index = 0; index < chunk.tasks.size(); ++index) {
      if (!chunk.gone.Contains(index)) LoseIndex(now, lane, chunk, index, loss_of(chunk, index));
    }
  }
  outbox.Send(PeerId{Channel::kNet}, CloseLane{token});
  Erase(lane);
}

void Lanes::Erase(Lane& lane) {
  const auto peer = lane_of_peer_.find(lane.lease.id);
  if (peer != lane_of_peer_.end() && peer->second == &lane) lane_of_peer_.erase(peer);
  by_incarnation_.erase(lane.incarnation);
  wakes_.erase({lane.wake, lane.token});
  lanes_.erase(lane.token);
}

void Lanes::CheckInvariants() const {
  uint64_t chunks = 0;
  uint64_t ready_slots = 0;
  for (const auto& [token, lane] : lanes_) {
    FANMILL_CHECK(lane.token == token && by_incarnation_.at(lane.incarnation) == &lane);
    FANMILL_CHECK(lane.wake <= DeadlineOf(lane) && wakes_.contains({lane.wake, token}),
                  "a lane must wake at its deadline");
    ready_slots += lane.ready ? lane.slots : 0;
    lane.CheckInvariants();
    chunks += lane.chunks.size();
    for (const auto& [id, chunk] : lane.chunks) {
      FANMILL_CHECK(lane_of_chunk_.at(id) == &lane, "a chunk belongs to one lane");
      const BatchTasks* batch = mill_.Find(chunk.batch);
      FANMILL_CHECK(batch != nullptr && batch->live(), "only live batches have chunks on lanes");
    }
  }
  FANMILL_CHECK(chunks == lane_of_chunk_.size() && lanes_.size() == by_incarnation_.size());
  FANMILL_CHECK(ready_slots == ready_slots_ && wakes_.size() == lanes_.size());
}

}  // namespace fanmill::ventilator
