#include "sink/commit.h"

#include <utility>

#include "lib/core/check.h"
#include "lib/core/task_set.h"
#include "lib/core/wire.h"
#include "sink/result_columns.h"

namespace fanmill {
namespace {

// What a waiting row costs in memory beside its bytes: the parsed message and the entries that hold
// it.
constexpr uint64_t kRowBytes = 512;

uint64_t HeldBytes(const LedgerRow& row) { return row.bytes - kJournalRowBytes + kRowBytes; }

uint32_t BatchOf(const pb::Envelope& envelope) {
  return envelope.has_results() ? envelope.results().batch() : envelope.output().batch();
}

// What is yet to be applied of a message whose frame the journal has. An output's bytes are not:
// they would be held twice.
std::shared_ptr<const pb::Envelope> WithoutOutput(const std::shared_ptr<const pb::Envelope>& from) {
  if (!from->has_output()) return from;
  auto rest = std::make_shared<pb::Envelope>();
  pb::OutputPart& part = *rest->mutable_output();
  part.set_chunk(from->output().chunk());
  part.set_batch(from->output().batch());
  part.set_task(from->output().task());
  part.set_attempt(from->output().attempt());
  part.set_stream(from->output().stream());
  part.set_part(from->output().part());
  return rest;
}

void AddOks(const pb::ResultChunk& chunk, RangeSet& oks) {
  const pb::TaskSet& tasks = chunk.tasks();
  if (IsContiguous(tasks) && chunk.status().empty()) {
    return oks.Add(tasks.first(), tasks.first() + tasks.count());
  }
  ForEachTask(tasks, [&](uint64_t index, uint64_t task) {
    if (StatusAt(chunk, index) == pb::OK) oks.Add(task);
  });
}

}  // namespace

std::optional<LedgerRow> ParseRow(const JournalRow& row, Instant now) {
  LedgerRow parsed;
  parsed.sequence = row.sequence;
  parsed.batch = row.batch;
  parsed.arrived = now;
  parsed.bytes = row.bytes.bytes.size() + kJournalRowBytes;
  if (row.is_frame) {
    const Message message = Decode(Channel::kResults, row.bytes);
    const Wire* wire = std::get_if<Wire>(&message);
    if (wire == nullptr || !(wire->envelope->has_results() || wire->envelope->has_output()) ||
        BatchOf(*wire->envelope) != row.batch) {
      return std::nullopt;
    }
    parsed.envelope = wire->envelope;
    return parsed;
  }
  auto record = std::make_shared<pb::LedgerRecord>();
  if (!record->ParseFromArray(row.bytes.bytes.data(), static_cast<int>(row.bytes.bytes.size())) ||
      record->fact_case() == pb::LedgerRecord::FACT_NOT_SET) {
    return std::nullopt;
  }
  parsed.record = std::move(record);
  return parsed;
}

uint64_t Commit::BytesOf(const Wire& wire) { return wire.frame.bytes.size() + kRowBytes; }

uint64_t Commit::WriteFrame(uint32_t batch, const Wire& wire, Instant now, Outbox& outbox) {
  const uint64_t bytes = wire.frame.bytes.size() + kJournalRowBytes;
  waiting_.push_back({++written_, batch, now, WithoutOutput(wire.envelope), nullptr, bytes});
  held_bytes_ += HeldBytes(waiting_.back());
  outbox.Send(PeerId{Channel::kJournal}, JournalWrite{written_, batch, {}, wire.frame});
  return written_;
}

uint64_t Commit::WriteRecord(uint32_t batch, pb::LedgerRecord record, Instant now, Outbox& outbox) {
  auto shared = std::make_shared<const pb::LedgerRecord>(std::move(record));
  std::string text = shared->SerializeAsString();
  waiting_.push_back({++written_, batch, now, nullptr, shared, text.size() + kJournalRowBytes});
  held_bytes_ += HeldBytes(waiting_.back());
  outbox.Send(PeerId{Channel::kJournal}, JournalWrite{written_, batch, std::move(text), {}});
  return written_;
}

uint64_t Commit::WriteBytes(uint32_t batch, std::string bytes, Outbox& outbox) {
  waiting_.push_back({++written_, batch, {}, nullptr, nullptr, bytes.size() + kJournalRowBytes});
  store_bytes_ += waiting_.back().bytes;
  held_bytes_ += HeldBytes(waiting_.back());
  outbox.Send(PeerId{Channel::kJournal}, JournalWrite{written_, batch, std::move(bytes), {}});
  return written_;
}

RangeSet Commit::WaitingOks(uint32_t batch) const {
  RangeSet oks;
  for (const LedgerRow& row : waiting_) {
    if (row.batch == batch && row.envelope != nullptr && row.envelope->has_results()) {
      AddOks(row.envelope->results(), oks);
    }
  }
  return oks;
}

uint64_t Commit::WaitingBytes(uint32_t batch) const {
  uint64_t bytes = 0;
  for (const LedgerRow& row : waiting_) bytes += row.batch == batch ? row.bytes : 0;
  return bytes;
}

std::optional<LedgerRow> Commit::TakeDurable(uint64_t through) {
  FANMILL_CHECK(through <= written_, "a durable row must have been written");
  if (waiting_.empty() || waiting_.front().sequence > through) return std::nullopt;
  LedgerRow row = std::move(waiting_.front());
  waiting_.pop_front();
  durable_ = row.sequence;
  held_bytes_ -= HeldBytes(row);
  if (row.envelope == nullptr && row.record == nullptr) store_bytes_ -= row.bytes;
  return row;
}

}  // namespace fanmill
