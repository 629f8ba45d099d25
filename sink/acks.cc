#include "sink/acks.h"

#include <algorithm>
#include <utility>

#include "lib/core/limits.h"
#include "lib/core/outcome_code.h"
#include "lib/core/printable.h"
#include "lib/core/task_set.h"
#include "sink/result_columns.h"

namespace fanmill {
namespace {

// An ack is cut here; one more chunk, with all of its tasks failed, still fits below the limit.
constexpr size_t kAckBytes = 1 << 20;
constexpr size_t kFailureBytesMax = 64;
static_assert(kAckBytes + kTasksPerChunkMax * (kFailureBytesMax + 10) + kNameBytesMax +
                  kItemsTextBytesMax <
              kAckFrameBytesMax);

// What the chunk's host lacks, as its first task that did not start says. Returns the text's size.
size_t AddCause(const pb::ResultChunk& chunk, std::vector<pb::AttemptFailure>& failed) {
  const auto is_lack = [](uint32_t error) { return error != 0; };
  const auto error = std::ranges::find_if(chunk.host_error(), is_lack);
  const auto failure = std::ranges::find_if(failed, is_lack, &pb::AttemptFailure::host_error);
  if (error == chunk.host_error().end() || failure == failed.end()) return 0;
  const auto index = static_cast<uint64_t>(error - chunk.host_error().begin());
  std::string_view text = ResultBytes(chunk).err(index);
  text = text.substr(0, text.find_last_not_of('\n') + 1);
  // R147: the task has run, and the worker's note is the last line.
  if (IsOutputLost(failure->host_error())) text.remove_prefix(text.rfind('\n') + 1);
  failure->set_cause(Printable(text, kNameBytesMax));
  return failure->cause().size();
}

}  // namespace

void Acks::Chunk(const pb::ResultChunk& chunk, std::vector<pb::AttemptFailure> failed) {
  owed_ = true;
  if (chunk.whole()) {
    whole_.push_back(chunk.chunk());
    bytes_ += 10;
  } else {  // R67
    pb::PartialAck& partial = *ack_.add_partial();
    partial.set_chunk(chunk.chunk());
    *partial.mutable_tasks() = chunk.tasks();
    bytes_ += 40 + 10 * static_cast<size_t>(chunk.tasks().delta_size());
  }
  bytes_ += AddCause(chunk, failed);
  if (!failed.empty() && !chunk.items().empty()) {  // R201: such a chunk has one task.
    failed.front().set_items(chunk.items());
    bytes_ += chunk.items().size();
  }
  for (pb::AttemptFailure& failure : failed) *ack_.add_failed() = std::move(failure);
  bytes_ += kFailureBytesMax * failed.size();
  if (bytes_ > kAckBytes) Cut();
}

void Acks::Credit(uint64_t worker, const pb::Credit& credit, uint64_t unsynced_rows) {
  (*ack_.add_credits() = credit).set_worker(worker);
  ack_.set_unsynced_rows(unsynced_rows);
  owed_ = true;
}

void Acks::Cut() {
  PackDeltas(whole_, ack_.mutable_whole());
  whole_.clear();
  full_.push_back(std::exchange(ack_, {}));
  bytes_ = 0;
  owed_ = false;
}

void Acks::Flush(const Identity& self, uint64_t sequence, uint64_t room_bytes, Outbox& outbox) {
  if (owed_) Cut();
  for (pb::Ack& ack : std::exchange(full_, {})) {
    ack.set_sequence(sequence);
    ack.set_room_bytes(room_bytes);
    pb::Envelope envelope = NewEnvelope(self);
    *envelope.mutable_ack() = std::move(ack);
    outbox.Send(PeerId{Channel::kAcks}, std::move(envelope));
  }
}

}  // namespace fanmill
