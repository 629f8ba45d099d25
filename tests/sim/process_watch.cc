// Shows the checkers what a process writes and sends.
#include "lib/core/limits.h"
#include "proto/records.pb.h"
#include "sink/commit.h"
#include "tests/sim/process.h"

namespace fanmill::sim {

void Process::WatchFrontier(const JournalWrite& write) {
  pb::ManifestRecord record;
  if (setup_.role != pb::VENTILATOR || !record.ParseFromString(write.record)) return;
  RangeSet added;
  RangeSet::Unpack(record.frontier().added(), kTasksPerBatchMax, &added);
  if (!added.empty()) world_.copies.OnReleased(write.batch, added);
}

void Process::WatchClose(const JournalWrite& write) {
  if (setup_.role != pb::SINK || write.batch >= kPieceRows) return;
  pb::LedgerRecord record;
  if (!record.ParseFromString(write.record)) return;
  world_.files.OnSinkWrites(write.batch, record);
  if (world_.plan.forgetful) return;
  if (!record.has_closed()) return;
  world_.links.OnSinkCloses();
  world_.copies.OnClosed(write.batch, record.closed().cancelled());
  world_.checker.OnSinkCloses(write.batch, record.closed());
}

void Process::WatchDrop(uint32_t batch) {
  bool has_output = false;
  for (const JournalRow& row : disk_.RowsBehind(0)) {
    const std::optional<LedgerRow> parsed = row.batch == batch ? ParseRow(row, {}) : std::nullopt;
    if (!parsed.has_value()) continue;
    if (parsed->record != nullptr && parsed->record->has_closed()) break;
    if (parsed->record != nullptr) continue;
    const pb::ResultChunk& chunk = parsed->envelope->results();
    has_output = !chunk.bytes().empty() || !chunk.large().empty() || !chunk.attachment().empty();
    if (has_output) break;
  }
  world_.checker.OnDropped(batch, has_output);
}

void Process::WatchBook(uint64_t before, uint64_t through) {
  for (uint64_t sequence = before + 1; sequence <= through; ++sequence) {
    const JournalRow* row = disk_.Find(sequence);
    if (row == nullptr) continue;
    const std::string_view bytes = row->bytes.bytes;
    pb::BookRecord record;
    const bool parsed = record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
    if (parsed && record.batch().started()) world_.checker.OnStartDurable(record.batch().batch());
    if (parsed && record.batch().generation() != 0)
      world_.copies.OnCancelDurable(record.batch().batch());
    if (parsed && record.has_report()) world_.checker.OnReportDurable(record.report().batch());
  }
}

// A receipt binds from the moment it was said.
void Process::WatchReceipts(const Outgoing& outgoing) {
  const auto* wire = std::get_if<Wire>(&outgoing.message);
  if (wire == nullptr || setup_.role != pb::WORKER || !wire->envelope->has_heartbeat()) return;
  for (const pb::Receipt& receipt : wire->envelope->heartbeat().receipts()) {
    world_.checker.OnReceipt(epoch_, receipt.batch());
  }
}

void Process::WatchSteering(const Outgoing& outgoing) {
  const auto* wire = std::get_if<Wire>(&outgoing.message);
  if (wire != nullptr && wire->envelope->has_steered())
    world_.checker.OnSteerAnswered(wire->envelope->steered());
}

void Process::WatchReads(const Outgoing& outgoing) {
  const auto* wire = std::get_if<Wire>(&outgoing.message);
  if (wire == nullptr || setup_.role != pb::SINK) return;
  pb::Envelope joined;
  if (const pb::Slice& slice = wire->envelope->slice(); !slice.bytes().empty()) {
    // R68: The reply counts as read once it is sent, even if its slices are lost.
    std::string& bytes = sent_slices_[{slice.flow(), slice.track()}];
    bytes.resize(slice.offset());
    bytes += slice.bytes();
    if (bytes.size() < slice.size() || !joined.ParseFromString(bytes)) return;
  }
  const pb::ReadReply& reply = (joined.has_read_reply() ? joined : *wire->envelope).read_reply();
  if (reply.has_closed() && reply.request() != kStrangersRequest)
    world_.checker.OnReadToEnd(reply.batch());
}

}  // namespace fanmill::sim
