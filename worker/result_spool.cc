#include "worker/result_spool.h"

#include <algorithm>
#include <utility>

#include "lib/core/check.h"
#include "lib/core/task_set.h"

namespace fanmill::worker {
namespace {

// So many batches may each fill the spool while they wait for the link.
constexpr uint64_t kOverflowingBatchesMax = 3;

bool HasOnly(const ResultPacket& packet, const RangeSet& tasks) {
  return !tasks.empty() &&
         std::ranges::all_of(Unpack(packet.envelope->results().tasks()),
                             [&tasks](uint64_t task) { return tasks.Contains(task); });
}

}  // namespace

bool ResultSpool::KnowSink(Instant now, Outbox& outbox) {
  const pb::ClusterState& state = context_.member.state();
  if (state.sink().results().empty()) return false;
  if (state.sink().results() == sink_endpoint_ && state.sink_epoch() == sink_epoch_) return false;
  sink_endpoint_ = state.sink().results();
  sink_epoch_ = state.sink_epoch();
  outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kResults, sink_endpoint_});
  flow_.outflow().Restart(now);
  return true;
}

void ResultSpool::Reconnect(Outbox& outbox) {
  context_.Count("results_socket_anew");
  outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kResults, sink_endpoint_});
}

void ResultSpool::Send(Instant now, HeldChunk& chunk, Outbox& outbox) {
  if (chunk.finished()) {
    Flush(now, chunk, outbox);
    EraseIfOver(chunk, outbox);
  } else if (!chunk.pending.empty() && !chunk.flush_waits) {
    chunk.flush_waits = true;
    flush_due_.push_back({now + context_.options.flush_every, chunk.id()});
  }
}

void ResultSpool::Flush(Instant now, HeldChunk& chunk, Outbox& outbox) {  // R67
  if (chunk.pending.empty()) return;
  const ResultSender sender{context_.member.identity(),
                            context_.member.number(),
                            context_.options.host,
                            accounts_.Origin(chunk.batch()),
                            unix_offset_,
                            chunk.items,
                            chunk.stamp(),
                            chunk.pending.in_own_directory,
                            chunk.pending.has_kept_files};
  std::vector<ResultPacket> packets =
      PackResults(sender, chunk.source->chunk(), chunk.source->tasks,
                  std::exchange(chunk.pending, {}), !chunk.packed);
  chunk.packed = true;
  for (ResultPacket& packet : packets) {
    SendPacket(now, chunk, packet, outbox);
    // What is not wanted any more is sent and not kept, but for outputs that are yet to be read.
    if (!packet.large.empty() || !chunk.forsaken) held_.Keep(chunk, std::move(packet));
  }
}

void ResultSpool::FlushDueChunks(Instant now, Outbox& outbox) {
  while (!flush_due_.empty() && flush_due_.front().due <= now) {
    HeldChunk* const chunk = held_.Find(flush_due_.front().chunk);
    flush_due_.pop_front();
    if (chunk == nullptr) continue;
    chunk->flush_waits = false;
    Flush(now, *chunk, outbox);
    EraseIfOver(*chunk, outbox);
  }
}

void ResultSpool::Resend(Instant now, HeldChunk& chunk, const pb::Ranges& ended_tasks,
                         Outbox& outbox) {  // R42
  if (IsSending(chunk.id())) return;
  context_.Count("R42");
  ++chunk.resends;
  RangeSet ended;
  RangeSet::Unpack(ended_tasks, kTasksPerBatchMax, &ended);
  for (const ResultPacket& packet : chunk.packets) {
    if (!HasOnly(packet, ended)) SendPacket(now, chunk, packet, outbox);
  }
}

void ResultSpool::SendPacket(Instant now, const HeldChunk& chunk, const ResultPacket& packet,
                             Outbox& outbox) {
  if (!packet.large.empty()) transfer_.Queue(chunk.id(), packet);
  flow_.Add(now, packet, chunk.resends > 0, outbox);
}

bool ResultSpool::Settle(Instant now, Duration lease, Outbox& outbox) {
  if (flow_.TakeStall(now, lease)) Reconnect(outbox);
  const bool has_news = flow_.Settle(now, IsFull(), outbox);
  transfer_.Ask([this](uint32_t batch) { return flow_.WantsPart(batch); }, outbox);
  return has_news;
}

void ResultSpool::Discard(HeldChunk& chunk, Outbox& outbox) {
  flow_.outflow().Withdraw(chunk.id());
  DropResults(chunk, outbox);
  EraseIfOver(chunk, outbox);
}

void ResultSpool::DropResults(HeldChunk& chunk, Outbox& outbox) {
  transfer_.Forget(chunk.id());
  for (const uint64_t handle : held_.DropResults(chunk)) {
    outbox.Send(PeerId{Channel::kExecutor}, OutputDone{handle});
  }
}

void ResultSpool::EraseIfOver(HeldChunk& chunk, Outbox& outbox) {
  if (!chunk.forsaken || chunk.in_slots > 0 || transfer_.Has(chunk.id())) return;
  if (!chunk.uploading.empty()) return;
  FANMILL_CHECK(chunk.pending.empty());
  DropResults(chunk, outbox);
  held_.Erase(chunk.id());
}

void ResultSpool::OnOutputRead(Instant now, const OutputRead& read, Outbox& outbox) {
  if (read.bytes.empty()) context_.Count("output_short");
  const std::optional<OutputTransfer::Part> part =
      transfer_.OnRead(context_.member.identity(), read);
  if (!part.has_value()) return;
  flow_.AddPart(now, *part);
  if (!part->is_last) return;
  context_.Count("large_output");
  EraseIfOver(*held_.Find(part->chunk), outbox);
}

bool ResultSpool::IsSending(uint64_t chunk) const {
  return transfer_.Has(chunk) || flow_.outflow().Has(chunk);
}

uint64_t ResultSpool::DescribeChunks(
    bool with_tasks, google::protobuf::RepeatedPtrField<pb::HeldChunk>* held) const {
  const auto add_sending = [this](pb::HeldChunk& chunk) {
    if (IsSending(chunk.chunk())) chunk.set_is_sending(true);  // R30
  };
  return held_.Describe(with_tasks, add_sending, held);
}

RangeSet ResultSpool::Overflowing() const {
  const bool may_overflow = flow_.held_back().size() <= kOverflowingBatchesMax;
  return IsFull() && may_overflow ? flow_.held_back() : RangeSet();
}

uint64_t ResultSpool::SpoolRoom() const {
  uint64_t used = held_.spool_bytes();
  if (const RangeSet overflowing = Overflowing();
      IsFull() && !(yielding_.empty() && overflowing.empty())) {
    for (const auto& [id, chunk] : held_.chunks()) {
      if (yielding_.Contains(chunk.batch()) || overflowing.Contains(chunk.batch()))
        used -= chunk.spool_bytes;
    }
  }
  return context_.options.spool_bytes - std::min(context_.options.spool_bytes, used);
}

Instant ResultSpool::NextDeadline() const {
  return std::min(flow_.outflow().NextDeadline(),
                  flush_due_.empty() ? kNever : flush_due_.front().due);
}

}  // namespace fanmill::worker
