#include "ventilator/output_reads.h"

#include <algorithm>
#include <utility>

#include "lib/core/range_algebra.h"
#include "lib/core/task_set.h"

namespace fanmill::ventilator {
namespace {

constexpr Duration kPeekPatience = Seconds(1);  // Then another client may take the place.
constexpr size_t kLastLanesMax = 16384;

// The last report of a worker may lack a task that runs, so this looks for the task's chunk.
const Lane* FindHolder(const Mill& mill, const Lanes& lanes, const pb::OutputRequest& request) {
  const Batch* batch = mill.Find(request.batch());
  if (batch == nullptr || !batch->states.IsHeld(request.task())) return nullptr;
  RangeSet task;
  task.Add(request.task());
  for (const auto& [token, lane] : lanes.all()) {
    for (const auto& [id, chunk] : lane.chunks) {
      if (chunk.batch != request.batch() || chunk.finished) continue;
      if (!Subtract(chunk.IndexesOf(task), chunk.gone).empty()) return &lane;
    }
  }
  return nullptr;
}

}  // namespace

void OutputReads::OnRequest(Instant now, PeerId from, const pb::OutputRequest& request,
                            Outbox& outbox) {
  mill_.Count("R157");
  const auto reply_with = [&](pb::OutputReply::State state) {
    pb::OutputReply reply;
    reply.set_state(state);
    Reply(from, request.request(), std::move(reply), outbox);
  };
  const Lane* const lane = LaneToAsk(FindHolder(mill_, lanes_, request), request);
  if (lane == nullptr) return reply_with(pb::OutputReply::NOT_RUNNING);
  // Without a reply, the client would take a silent worker for a silent ventilator.
  auto place = std::ranges::find(reads_, from, [](const auto& read) { return read.second.client; });
  const bool moves = place != reads_.end() && now < place->second.moves_until;
  if (lane->unreachable != kNever || (!moves && now >= After(lane->asked, kPeekPatience)))
    return reply_with(pb::OutputReply::BUSY);
  if (place == reads_.end() && reads_.size() == kOutputReadsMax) {
    place = reads_.begin();
    if (now < place->second.asked + kPeekPatience) return reply_with(pb::OutputReply::BUSY);
  }
  // A repeated request keeps its number, so that a slow reply still counts.
  uint64_t number = ChunkId(mill_.options.epoch, ++peeks_);
  if (place != reads_.end()) {
    const Read& old = place->second;
    if (old.client == from && old.request == request.request()) number = place->first;
    if (number != place->first || old.worker != lane->incarnation) reads_.erase(place);
  }
  reads_.try_emplace(number, Read{from, request.request(), lane->incarnation, now});
  pb::Envelope envelope = mill_.NewEnvelope();
  *envelope.mutable_peek() = request;
  envelope.mutable_peek()->set_request(number);
  envelope.set_takes_slices(true);  // R249
  outbox.Send(lane->lease, std::move(envelope));
}

void OutputReads::OnSlice(Instant now, uint64_t incarnation) {
  for (auto& [number, read] : reads_) {
    if (read.worker == incarnation) read.moves_until = now + mill_.options.lease;
  }
}

void OutputReads::OnPeeked(uint64_t incarnation, const pb::OutputReply& peeked, Outbox& outbox) {
  const auto found = reads_.find(peeked.request());
  if (found == reads_.end() || found->second.worker != incarnation) {
    return mill_.Count("stray_peeked");
  }
  Reply(found->second.client, found->second.request, peeked, outbox);
  reads_.erase(found);
}

// A cancelled batch has no chunks, but its tasks may still print while they stop.
const Lane* OutputReads::LaneToAsk(const Lane* holder, const pb::OutputRequest& request) {
  const std::pair task(request.batch(), request.task());
  if (holder != nullptr) {
    if (last_lanes_.size() == kLastLanesMax) last_lanes_.clear();  // Readers soon ask again.
    last_lanes_[task] = holder->token;
    return holder;
  }
  const Batch* const batch = mill_.Find(request.batch());
  const auto last = last_lanes_.find(task);
  if (batch == nullptr || !batch->life.cancelled() || last == last_lanes_.end()) return nullptr;
  return lanes_.ByToken(last->second);
}

void OutputReads::Reply(PeerId client, uint64_t request, pb::OutputReply reply,
                        Outbox& outbox) const {
  reply.set_request(request);
  pb::Envelope envelope = mill_.NewEnvelope();
  *envelope.mutable_output_reply() = std::move(reply);
  outbox.Send(client, std::move(envelope));
}

}  // namespace fanmill::ventilator
