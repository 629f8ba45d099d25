#include "ventilator/lanes/opening.h"

#include <algorithm>
#include <bit>

#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::ventilator {
namespace {

// A chunk leaves only after an echo, which proves that the grant of its round has arrived. R276
bool IsLateHello(const pb::LeaseHello& hello, const Lane& lane) {
  if (hello.round() == 0) return false;
  return hello.round() < lane.grant.round() ||
         (hello.round() == lane.grant.round() && lane.sent_through != 0);
}

}  // namespace

void Opening::OnHello(Instant now, PeerId from, const Wire& wire, Outbox& outbox) {
  const uint64_t incarnation = wire.envelope->epoch();
  const pb::LeaseHello& hello = wire.envelope->lease_hello();
  if (hello.slots() == 0 || hello.slots() > kSlotsPerWorkerMax || incarnation == 0 ||
      std::ranges::find(dead_, incarnation) != dead_.end()) {
    return mill_.Count("bad_hello");
  }
  Lane* lane = lanes_.ByIncarnation(incarnation);
  if (lane == nullptr && lanes_.all().size() >= mill_.options.lanes_max) return RefuseLane(hello);
  if (lane != nullptr && IsLateHello(hello, *lane)) return mill_.Count("stale_hello");
  Chunks before;
  if (lane != nullptr) before = lanes_.TakeChunks(*lane);
  if (lane != nullptr && lane->sent_through != 0) {  // R21
    mill_.Count("R21");
    lanes_.Close(now, lane->token, {}, outbox);
    lane = nullptr;
  }
  if (lane == nullptr) lane = &NewLane(incarnation, outbox);
  lane->has_ticket = wire.bearer != nullptr;
  Introduce(now, from, hello, *lane);
  lane->grant.clear_verdicts();
  for (const pb::HeldChunk& held : hello.held()) {
    const Row row = reports_.TakeOver(now, *lane, held, before);
    mill_.Count(RuleOf(row));
    pb::Verdict& verdict = *lane->grant.add_verdicts();
    verdict.set_chunk(held.chunk());
    verdict.set_kind(row == Row::kDropDone ? pb::DROP
                     : row == Row::kResume ? pb::RESEND
                                           : pb::ADOPT);
  }
  for (auto& [id, chunk] : before) {
    if (hello.round() != 0 && id > hello.newest_chunk()) {
      mill_.Count("R276");
      lanes_.ReturnAll(now, *lane, chunk);
    } else {
      lanes_.LoseAll(now, *lane, chunk, "it has reconnected without them");
    }
  }
  if (!lane->chunks.empty()) lanes_.MarkHungry(*lane);  // The shares must count them.
  if (missing_.has_value()) missing_->erase(incarnation);
  if (!lane->endpoint.empty()) Grant(*lane, outbox);
}

// At the first, and then ever more rarely: it asks again and again.
void Opening::RefuseLane(const pb::LeaseHello& hello) {
  mill_.Count("too_many_lanes");
  if (!std::has_single_bit(mill_.counters.at("too_many_lanes"))) return;
  mill_.notices.push_back("no lane for worker " + Printable(hello.name(), 64) + ": " +
                          std::to_string(lanes_.all().size()) +
                          " workers are connected, the maximum for the limit of open files and the "
                          "number of lane ports; raise ulimit -n or widen --lane-ports");
}

Lane& Opening::NewLane(uint64_t incarnation, Outbox& outbox) {
  const auto draw = [this] {
    return mill_.options.draw_token ? mill_.options.draw_token() : random_.Next();
  };
  uint64_t token = draw();
  while (token == 0 || lanes_.ByToken(token) != nullptr) token = draw();
  Lane& lane = lanes_.Add(token, incarnation);
  lane.nonce = random_.Next();
  lane.flow = std::make_unique<Outflow>(PeerId{Channel::kLane, token}, lane.nonce);
  outbox.Send(PeerId{Channel::kNet}, OpenLane{token});
  return lane;
}

void Opening::Introduce(Instant now, PeerId from, const pb::LeaseHello& hello, Lane& lane) {
  lanes_.SetReady(now, lane, false);
  lane.draining = lane.spool_full = false;
  lane.running.clear();
  lane.awaited_report = lane.asks + 1;
  lane.opened = now;
  if (hello.round() != lane.grant.round()) ++lane.nonce;  // R276
  lane.grant.set_round(hello.round());
  lane.number = hello.number();
  lane.name = hello.name();
  lane.host = hello.host();
  lane.address = hello.address();
  lane.slots = hello.slots();
  lane.is_job = hello.is_job();
  lane.offer = OfferOf(hello);
  const Duration left = Micros(static_cast<int64_t>(hello.time_left_us()));
  lane.ends = left == Duration{0} ? kNever : now + left;  // R168
  lane.spool_bytes = hello.spool_bytes();
  lanes_.Heard(now, from, lane);
  lanes_.Changed(now, lane);
  lanes_.ProbeFrom(now, lane);
}

void Opening::OnOpened(Instant now, const LaneOpened& opened, Outbox& outbox) {
  Lane* lane = lanes_.ByToken(opened.lane);
  if (lane == nullptr) return;
  lane->endpoint = opened.endpoint;
  lanes_.ProbeFrom(now, *lane);
  Grant(*lane, outbox);
}

void Opening::OnFailed(Instant now, const LaneFailed& failed) {
  Lane* lane = lanes_.ByToken(failed.lane);
  if (lane == nullptr) return;
  mill_.Count("lane_failed");
  mill_.notices.push_back(
      "no lane for worker " + Printable(lane->name, 64) + ": " + failed.reason +
      ". The worker retries; to make room, free a port in the range of --lane-ports, or stop a "
      "worker");
  Chunks before = lanes_.TakeChunks(*lane);
  for (auto& [id, chunk] : before)
    lanes_.LoseAll(now, *lane, chunk, "its new lane could not be opened");
  lanes_.SetReady(now, *lane, false);
  lanes_.Erase(now, *lane);
}

void Opening::Grant(Lane& lane, Outbox& outbox) {
  pb::Envelope envelope = mill_.NewEnvelope();
  lane.grant.set_lane(lane.token);
  lane.grant.set_endpoint(lane.endpoint);
  lane.grant.set_lease_us(static_cast<uint64_t>(mill_.options.lease.count()));
  lane.grant.set_revision(kRevision);
  *envelope.mutable_lease_grant() = lane.grant;
  outbox.Send(lane.lease, std::move(envelope));
  // The worker starts its adopted chunks at the grant. R154, R155
  pb::Envelope orders = leases_.Reply(lane);
  if (orders.lease_reply().has_paused() || !orders.lease_reply().cancelled().empty()) {
    outbox.Send(lane.lease, std::move(orders));
  }
}

void Opening::OnEcho(Instant now, const pb::ProbeEcho& echo, Outbox& outbox) {
  Lane* lane = lanes_.ByToken(echo.lane());
  if (lane == nullptr || lane->nonce != echo.nonce()) return mill_.Count("stray_echo");
  if (lane->ready) return;
  mill_.Count("R23");
  lanes_.SetReady(now, *lane, true);
  lane->probe_due = kNever;
  lanes_.MarkHungry(*lane);
  outbox.Send(lane->lease, leases_.Reply(*lane));
}

void Opening::NoteDeath(uint64_t incarnation) {
  constexpr size_t kDeadKept = 64;
  dead_.push_back(incarnation);
  if (dead_.size() > kDeadKept) dead_.pop_front();
  if (missing_.has_value()) missing_->erase(incarnation);
}

void Opening::Expect(const google::protobuf::RepeatedField<uint64_t>& workers) {
  if (workers.empty()) return;
  missing_.emplace(workers.begin(), workers.end());
  for (const uint64_t dead : dead_) missing_->erase(dead);
  for (const auto& [token, lane] : lanes_.all()) missing_->erase(lane.incarnation);
}

}  // namespace fanmill::ventilator
