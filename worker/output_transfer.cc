#include "worker/output_transfer.h"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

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
  queue_.push_back({chunk, packet.envelope->results().batch(), packet, {}});
}

bool OutputTransfer::Has(uint64_t chunk) const {
  return std::any_of(queue_.begin(), queue_.end(),
                     [chunk](const Item& item) { return item.chunk == chunk; });
}

void OutputTransfer::Forget(uint64_t chunk) {
  if (asked_ != nullptr && asked_->chunk == chunk) asked_ = nullptr;
  std::erase_if(queue_, [chunk](const Item& item) { return item.chunk == chunk; });
}

OutputTransfer::Unread OutputTransfer::UnreadOf(uint32_t batch) const {
  Unread unread;
  for (const Item& item : queue_) {
    if (item.batch != batch) continue;
    ++unread.results;
    for (size_t i = item.next.output; i < item.packet.large.size(); ++i)
      unread.bytes += item.packet.large[i].size;
    unread.bytes -= item.next.offset;
  }
  return unread;
}

void OutputTransfer::Ask(absl::FunctionRef<bool(uint32_t batch)> is_wanted, Outbox& outbox) {
  if (asked_ != nullptr) return;
  const auto wanted = std::ranges::find_if(queue_, is_wanted, &Item::batch);
  if (wanted == queue_.end()) return;
  Item& item = *wanted;
  const LargePart& output = item.packet.large[item.next.output];
  const uint64_t left = output.size - item.next.offset;
  outbox.Send(PeerId{Channel::kExecutor},
              ReadOutput{output.handle, item.next.offset,
                         static_cast<uint32_t>(std::min<uint64_t>(left, kPartBytes))});
  asked_ = &item;
}

std::optional<OutputTransfer::Part> OutputTransfer::OnRead(const Identity& identity,
                                                           const OutputRead& read) {
  if (asked_ == nullptr) return std::nullopt;
  Item& item = *asked_;
  const LargePart& output = item.packet.large[item.next.output];
  if (read.handle != output.handle || read.offset != item.next.offset) return std::nullopt;
  asked_ = nullptr;
  Part part{item.chunk, item.batch};
  if (!read.bytes.empty()) part.messages.push_back(PartOf(identity, item, read));
  item.next.offset += read.bytes.size();
  item.next.part += read.bytes.empty() ? 0 : 1;
  if (read.bytes.empty() || item.next.offset >= output.size) EndOutput(item);
  if (item.next.output < item.packet.large.size()) return part;
  part.messages.push_back({item.packet.envelope, {}});
  part.is_last = true;
  queue_.erase(std::ranges::find(queue_, &item, [](const Item& each) { return &each; }));
  return part;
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

Wire OutputTransfer::PartOf(const Identity& identity, const Item& item, const OutputRead& read) {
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
  return {std::make_shared<pb::Envelope>(std::move(envelope)), {}};
}

}  // namespace fanmill::worker
