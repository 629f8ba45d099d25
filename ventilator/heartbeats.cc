#include "ventilator/heartbeats.h"

#include "lib/core/range_algebra.h"
#include "ventilator/callers.h"
#include "ventilator/intake/room.h"
#include "ventilator/progress.h"

namespace fanmill::ventilator {

void Heartbeats::Fill(Instant now, pb::Heartbeat& heartbeat) {
  constexpr size_t kUnansweredMax = 16;
  const Room room(mill_);
  const auto stuck = FindStuckCallers(now, mill_, lanes_);
  RangeSet omitted = mill_.quiet;
  size_t bytes = 0;
  auto next = mill_.ActiveFrom(std::exchange(next_, 0));
  for (size_t left = mill_.active.size(); left > 0; --left, ++next) {
    if (next == mill_.active.end()) next = mill_.active.begin();
    const auto& [id, batch] = *next;
    if (bytes >= mill_.options.heartbeat_bytes_max) {
      if (next_ == 0) next_ = id;
      omitted.Add(id);
      continue;
    }
    pb::BatchProgress& progress = *heartbeat.add_batches();
    progress = Progress(now, mill_, lanes_, room, *batch);
    if (stuck.contains(id) && progress.wait_kind() == pb::WAIT_NONE) {  // R198
      progress.set_waiting(stuck.at(id));
      progress.set_wait_kind(pb::WAIT_OTHER);
    }
    bytes += progress.ByteSizeLong();
    if (!IsCalm(*batch)) continue;
    mill_.calming.try_emplace(id, heartbeat.sequence());
    calm_[heartbeat.sequence()].push_back(id);
  }
  if (calm_.size() > kUnansweredMax) calm_.erase(calm_.begin());
  if (!omitted.empty()) *heartbeat.mutable_quiet() = omitted.Pack();
  lanes_.FillReady(heartbeat);
  heartbeat.set_sees_congestion(lanes_.congestion().IsRecent(now));
}

void Heartbeats::OnControl(Instant now, const pb::Envelope& envelope) {
  const pb::HeartbeatReply& reply = envelope.heartbeat_reply();
  if (const auto answered = calm_.extract(reply.sequence())) {
    for (const uint32_t id : answered.mapped()) {
      const auto calming = mill_.calming.find(id);
      if (calming == mill_.calming.end() || calming->second > reply.sequence()) continue;
      if (IsCalm(*mill_.Find(id))) mill_.Quieten(*mill_.Find(id));
      mill_.Count("R172");
    }
  }
  RangeSet missing;
  if (!RangeSet::Unpack(reply.missing(), uint64_t{1} << 32, &missing) || missing.empty()) return;
  Activate(missing);
  mill_.member.News(now);
}

bool Heartbeats::IsCalm(const Batch& batch) const {
  const BatchLife& life = batch.life;
  if (life.settled()) return true;
  // An older manifest lacks the start of a batch that has results. The sink may lose those. R110
  return life.live() && life.sealed() && !life.started() && batch.states.terminal() == 0 &&
         !facts_.IsAsking(batch);
}

void Heartbeats::Activate(const RangeSet& batches) {
  const RangeSet quiet = Intersect(batches, mill_.quiet);
  for (const auto& [begin, end] : quiet.ranges()) {
    for (uint64_t id = begin; id < end; ++id)
      mill_.Activate(*mill_.Find(static_cast<uint32_t>(id)));
  }
}

}  // namespace fanmill::ventilator
