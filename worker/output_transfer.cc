#include "worker/output_transfer.h"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

#include "lib/core/bulk_results.h"
#include "lib/core/check.h"
#include "lib/core/limits.h"
#include "lib/core/outcome_code.h"
#include "lib/core/task_set.h"

namespace fanmill::worker {
namespace {

// The disk has not given the whole output back, so the attempt is not OK. R147
void FailForLostOutput(uint64_t task, pb::ResultChunk& results) {
  const std::vector<uint64_t> tasks = Unpack(results.tasks());
  const auto index = static_cast<int>(std::ranges::find(tasks, task) - tasks.begin());
  for (size_t i = results.status().size(); i < tasks.size(); ++i) results.add_status(pb::OK);
  if (results.status(index) != pb::OK) return;
  for (size_t i = results.code().size(); i < tasks.size(); ++i) results.add_code(0);
  for (size_t i = results.host_error().size(); i < tasks.size(); ++i) results.add_host_error(0);
  results.set_status(index, pb::FAILED);
  results.set_code(index, kOutputLostCode);
  results.set_host_error(index, EIO);
}

}  // namespace

void OutputTransfer::Queue(uint64_t chunk, const ResultPacket& packet) {
  FANMILL_CHECK(!packet.large.empty());
  queue_.push_back({chunk, packet, {}});
}

bool OutputTransfer::Has(uint64_t chunk) const {
  return std::any_of(queue_.begin(), queue_.end(),
                     [chunk](const Item& item) { return item.chunk == chunk; });
}

void OutputTransfer::Forget(uint64_t chunk) {
  if (last_.chunk == chunk) last_ = {};
  if (queue_.empty()) return;
  if (queue_.front().chunk == chunk) asked_ = false;
  std::erase_if(queue_, [chunk](const Item& item) { return item.chunk == chunk; });
}

void OutputTransfer::Ask(Instant now, Outbox& outbox) {
  if (now < not_before_) return;
  for (; last_.refused > 0; --last_.refused) {
    outbox.Send(kBulkResults, last_.messages[last_.messages.size() - last_.refused]);
  }
  if (queue_.empty() || asked_) return;
  const Item& item = queue_.front();
  const LargePart& output = item.packet.large[item.next.output];
  const uint64_t left = output.size - item.next.offset;
  outbox.Send(PeerId{Channel::kExecutor},
              ReadOutput{output.handle, item.next.offset,
                         static_cast<uint32_t>(std::min<uint64_t>(left, kPartBytes))});
  asked_ = true;
}

std::optional<uint64_t> OutputTransfer::OnRead(const Identity& identity, const OutputRead& read,
                                               Outbox& outbox) {
  if (!asked_) return std::nullopt;
  Item& item = queue_.front();
  const LargePart& output = item.packet.large[item.next.output];
  if (read.handle != output.handle || read.offset != item.next.offset) return std::nullopt;
  asked_ = false;
  last_ = {item.chunk};
  if (!read.bytes.empty()) SendPart(identity, read, outbox);
  item.next.offset += read.bytes.size();
  item.next.part += read.bytes.empty() ? 0 : 1;
  if (read.bytes.empty() || item.next.offset >= output.size) EndOutput(item);
  if (item.next.output < item.packet.large.size()) return std::nullopt;
  Send({item.packet.envelope, {}}, outbox);
  const uint64_t chunk = item.chunk;
  queue_.pop_front();
  return chunk;
}

// What is said of the output is what was read of it.
void OutputTransfer::EndOutput(Item& item) {
  const Place end = std::exchange(item.next, {item.next.output + 1, 0, 0});
  const int index = item.packet.large[end.output].entry;
  const pb::LargeOutput& said = item.packet.envelope->results().large(index);
  if (said.size() == end.offset && said.parts() == end.part) return;
  auto envelope = std::make_shared<pb::Envelope>(*item.packet.envelope);
  pb::LargeOutput& cut = *envelope->mutable_results()->mutable_large(index);
  cut.set_size(end.offset);
  cut.set_parts(end.part);
  cut.set_dropped(said.dropped() + (said.size() - end.offset));
  if (end.offset < said.size()) FailForLostOutput(cut.task(), *envelope->mutable_results());
  item.packet.envelope = std::move(envelope);
  item.packet.large[end.output].size = end.offset;
}

void OutputTransfer::SendPart(const Identity& identity, const OutputRead& read, Outbox& outbox) {
  const Item& item = queue_.front();
  const LargePart& output = item.packet.large[item.next.output];
  const pb::ResultChunk& results = item.packet.envelope->results();
  pb::Envelope envelope = NewEnvelope(identity);
  envelope.set_stamp(item.packet.envelope->stamp());
  pb::OutputPart& part = *envelope.mutable_output();
  part.set_chunk(results.chunk());
  part.set_batch(results.batch());
  part.set_task(output.task);
  part.set_attempt(output.attempt);
  part.set_stream(output.stream);
  part.set_part(item.next.part);
  part.set_bytes(read.bytes);
  Send({std::make_shared<pb::Envelope>(std::move(envelope)), {}}, outbox);
  ++parts_sent_;
}

void OutputTransfer::Send(Wire wire, Outbox& outbox) {
  last_.messages.push_back(wire);
  outbox.Send(kBulkResults, std::move(wire));
}

void OutputTransfer::GoBack(Instant now) {
  if (last_.refused == last_.messages.size()) return;
  ++last_.refused;
  asked_ = false;
  not_before_ = now + retry_after_;
}

Instant OutputTransfer::NextDeadline() const {
  const bool has_work = last_.refused > 0 || (!queue_.empty() && !asked_);
  return has_work ? not_before_ : kNever;
}

}  // namespace fanmill::worker
