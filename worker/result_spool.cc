#include "worker/result_spool.h"

#include <algorithm>
#include <utility>

#include "lib/core/bulk_results.h"
#include "lib/core/check.h"

namespace fanmill::worker {
namespace {

// A full socket gets room again after 16 MiB have left, which takes 33 s at 4 Mbit/s.
constexpr int kBulkPatienceLeases = 12;
constexpr int kBulkDoublingsMax = 5;

bool HasLargeOutputs(const HeldChunk& chunk) {
  return std::ranges::any_of(chunk.packets,
                             [](const ResultPacket& packet) { return !packet.large.empty(); });
}

}  // namespace

bool ResultSpool::KnowSink(Outbox& outbox) {
  const pb::ClusterState& state = context_.member.state();
  if (state.sink().results().empty()) return false;
  if (state.sink().results() == sink_endpoint_ && state.sink_epoch() == sink_epoch_) return false;
  sink_endpoint_ = state.sink().results();
  sink_epoch_ = state.sink_epoch();
  outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kResults, sink_endpoint_});
  bulk_replacements_ = 0;
  if (uses_bulk_) ConnectBulk(outbox);
  return true;
}

void ResultSpool::Reconnect(Outbox& outbox) {
  context_.Count("results_socket_anew");
  outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kResults, sink_endpoint_});
}

void ResultSpool::Send(Instant now, HeldChunk& chunk, Outbox& outbox) {
  if (chunk.finished()) {
    Flush(chunk, outbox);
    EraseIfOver(chunk, outbox);
  } else if (!chunk.pending.empty() && !chunk.flush_waits) {
    chunk.flush_waits = true;
    flush_due_.push_back({now + context_.options.flush_every, chunk.id()});
  }
}

void ResultSpool::Flush(HeldChunk& chunk, Outbox& outbox) {  // R67
  if (chunk.pending.empty()) return;
  const ResultSender sender{context_.member.identity(),
                            context_.member.number(),
                            context_.options.host,
                            accounts_.Origin(chunk.batch()),
                            unix_offset_,
                            chunk.items,
                            chunk.stamp()};
  std::vector<ResultPacket> packets =
      PackResults(sender, chunk.source->chunk(), chunk.source->tasks,
                  std::exchange(chunk.pending, {}), !chunk.packed);
  chunk.packed = true;
  for (ResultPacket& packet : packets) {
    const bool large = !packet.large.empty();
    if (large) {
      if (!std::exchange(uses_bulk_, true)) ConnectBulk(outbox);
      transfer_.Queue(chunk.id(), packet);
    } else {
      outbox.Send(PeerId{Channel::kResults}, Wire{packet.envelope, {}});
    }
    // What is not wanted any more is sent and not kept, but for outputs that are yet to be read.
    if (large || !chunk.forsaken) held_.Keep(chunk, std::move(packet));
  }
}

void ResultSpool::FlushDueChunks(Instant now, Outbox& outbox) {
  while (!flush_due_.empty() && flush_due_.front().due <= now) {
    HeldChunk* const chunk = held_.Find(flush_due_.front().chunk);
    flush_due_.pop_front();
    if (chunk == nullptr) continue;
    chunk->flush_waits = false;
    Flush(*chunk, outbox);
    EraseIfOver(*chunk, outbox);
  }
}

void ResultSpool::Resend(Instant now, HeldChunk& chunk, bool* socket_is_new,
                         Outbox& outbox) {  // R42
  context_.Count("R42");
  ++chunk.resends;
  if (HasLargeOutputs(chunk)) DoubtBulk(now, outbox);
  const bool under_way = transfer_.Has(chunk.id());
  for (const ResultPacket& packet : chunk.packets) {
    if (packet.large.empty()) {
      if (chunk.resends > 1 && has_sink() && !std::exchange(*socket_is_new, true))
        Reconnect(outbox);
      outbox.Send(PeerId{Channel::kResults}, Wire{packet.envelope, {}});
    } else if (!under_way) {
      transfer_.Queue(chunk.id(), packet);
    }
  }
}

void ResultSpool::OnBulkFull(Instant now, Outbox& outbox) {
  transfer_.GoBack(now);
  if (std::exchange(parts_at_full_, transfer_.parts_sent()) < transfer_.parts_sent()) {
    bulk_dead_at_ = kNever;
  }
  DoubtBulk(now, outbox);
}

// A dead socket looks like a slow one, and a new socket loses the parts that wait in the old one.
// The patience therefore doubles, until it suffices for a slow link. R42
void ResultSpool::DoubtBulk(Instant now, Outbox& outbox) {
  const int leases = kBulkPatienceLeases << std::min(bulk_replacements_, kBulkDoublingsMax);
  if (bulk_dead_at_ == kNever) bulk_dead_at_ = now + context_.options.lease * leases;
  if (now < bulk_dead_at_) return;
  context_.Count("bulk_socket_replaced");
  ++bulk_replacements_;
  ConnectBulk(outbox);
}

void ResultSpool::ConnectBulk(Outbox& outbox) {
  bulk_dead_at_ = kNever;
  if (has_sink()) outbox.Send(PeerId{Channel::kNet}, ConnectBulkResults(sink_endpoint_));
}

void ResultSpool::Discard(HeldChunk& chunk, Outbox& outbox) {
  if (HasLargeOutputs(chunk)) bulk_dead_at_ = kNever;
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

void ResultSpool::OnOutputRead(const OutputRead& read, Outbox& outbox) {
  if (read.bytes.empty()) context_.Count("output_short");
  const std::optional<uint64_t> through =
      transfer_.OnRead(context_.member.identity(), read, outbox);
  if (!through.has_value()) return;
  context_.Count("large_output");
  EraseIfOver(*held_.Find(*through), outbox);
}

uint64_t ResultSpool::SpoolRoom() const {
  uint64_t used = held_.spool_bytes();
  if (used >= context_.options.spool_bytes && !yielding_.empty()) {
    for (const auto& [id, chunk] : held_.chunks()) {
      if (yielding_.Contains(chunk.batch())) used -= chunk.spool_bytes;
    }
  }
  return context_.options.spool_bytes - std::min(context_.options.spool_bytes, used);
}

Instant ResultSpool::NextDeadline() const {
  return std::min(transfer_.NextDeadline(), flush_due_.empty() ? kNever : flush_due_.front().due);
}

}  // namespace fanmill::worker
