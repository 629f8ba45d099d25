#include <algorithm>
#include <limits>
#include <vector>

#include "lib/core/gang.h"
#include "lib/core/limits.h"
#include "lib/core/range_set.h"
#include "lib/core/task_set.h"
#include "lib/core/validate.h"
#include "lib/core/wire.h"

namespace fanmill {
namespace {

constexpr uint32_t kStdout = 1;
constexpr uint32_t kStderr = 2;

using Sizes = google::protobuf::RepeatedField<uint32_t>;

// A column has an entry for each task, or none at all.
template <class Column>
bool Fits(const Column& column, uint64_t count) {
  return column.empty() || static_cast<uint64_t>(column.size()) == count;
}

template <class Column>
bool AreAttachments(const Column& column, uint64_t count) {
  const auto fits = [](const std::string& each) { return each.size() <= kAttachmentBytesMax; };
  return Fits(column, count) && std::ranges::all_of(column, fits);
}

uint64_t Sum(const Sizes& sizes) {
  uint64_t sum = 0;
  for (const uint32_t size : sizes) sum += size;
  return sum;
}

bool AllAtMost(const Sizes& sizes, uint32_t most) {
  uint32_t largest = 0;
  for (const uint32_t size : sizes) largest = std::max(largest, size);
  return largest <= most;
}

bool AllFromOne(const Sizes& attempts) {
  uint32_t least = 1;
  for (const uint32_t attempt : attempts) least = std::min(least, attempt);
  return least == 1;
}

// Whether start + task * step is a number of 64 bits for the task.
bool HasValue(const v1::ValueRange& range, uint64_t task) {
  const __int128 value = static_cast<__int128>(range.start()) +
                         static_cast<__int128>(task) * static_cast<__int128>(range.step());
  return value >= std::numeric_limits<int64_t>::min() &&
         value <= std::numeric_limits<int64_t>::max();
}

// REQUIRES: valid and not empty.
bool HasValues(const v1::ValueRange& range, const v1::TaskSet& tasks) {
  uint64_t least = std::numeric_limits<uint64_t>::max();
  uint64_t most = 0;
  ForEachTask(tasks, [&](uint64_t, uint64_t task) {
    least = std::min(least, task);
    most = std::max(most, task);
  });
  return HasValue(range, least) && HasValue(range, most);
}

const char* WhyTasksInvalid(const v1::TaskSet& tasks) {
  if (tasks.count() == 0) return "no tasks";
  if (!IsValid(tasks, kTasksPerChunkMax)) return "invalid or too many task numbers";
  return nullptr;
}

bool IsStream(uint32_t stream) { return stream == kStdout || stream == kStderr; }

const char* WhyInvalid(const v1::LargeOutput& large) {
  if (!IsStream(large.stream())) return "large output: unknown stream";
  if (large.size() > kOutputStreamBytesMax) return "large output: too large";
  if (large.size() == 0 && large.dropped() == 0) return "large output: empty";
  const bool room = large.parts() >= (large.size() + kOutputPartBytesMax - 1) / kOutputPartBytesMax;
  if (!room || large.parts() > large.size()) return "large output: wrong number of parts";
  return nullptr;
}

const char* WhyLargeInvalid(const v1::ResultChunk& chunk) {
  if (chunk.large().empty()) return nullptr;
  if (static_cast<uint64_t>(chunk.large_size()) > 2 * chunk.tasks().count()) {
    return "too many large outputs";
  }
  std::vector<uint64_t> tasks = Unpack(chunk.tasks());
  std::sort(tasks.begin(), tasks.end());
  for (const v1::LargeOutput& large : chunk.large()) {
    if (const char* why = WhyInvalid(large)) return why;
    if (!std::binary_search(tasks.begin(), tasks.end(), large.task())) {
      return "large output: task not in this chunk";
    }
  }
  return nullptr;
}

const char* WhySpansInvalid(const v1::ResultChunk& chunk) {
  if (chunk.host().size() > kNameBytesMax) return "name too long";
  if (chunk.items().size() > kItemsTextBytesMax) return "too many items";
  const auto spans = static_cast<uint64_t>(chunk.start_us_size());
  if (chunk.slot_size() != chunk.start_us_size() || !Fits(chunk.span_tasks(), spans) ||
      !Fits(chunk.cost_us(), spans) || !Fits(chunk.cpu_us(), spans) ||
      !Fits(chunk.peak_kib(), spans)) {
    return "span columns differ in length";
  }
  if (spans == 0) return nullptr;
  const uint64_t tasks = chunk.span_tasks().empty() ? spans : Sum(chunk.span_tasks());
  if (tasks != chunk.tasks().count() || !AllFromOne(chunk.span_tasks())) {
    return "spans do not match the tasks";
  }
  return AllFromOne(chunk.slot()) && AllAtMost(chunk.slot(), kSlotsPerWorkerMax)
             ? nullptr
             : "slot out of range";
}

// A worker reports ends that happened there: CANCELLED is none, LOST is the ventilator's word.
bool IsResultStatus(int status) {
  return v1::Status_IsValid(status) && status != v1::CANCELLED && status != v1::LOST;
}

}  // namespace

const char* WhyInvalid(const v1::TaskChunk& chunk) {
  if (chunk.chunk() == 0 || chunk.lane() == 0 || chunk.batch() == 0) return "missing id";
  if (const char* why = WhyTasksInvalid(chunk.tasks())) return why;
  const uint64_t count = chunk.tasks().count();
  if (!Fits(chunk.attempt(), count) || !Fits(chunk.payload_size(), count)) {
    return "column length differs from the number of tasks";
  }
  if (!AllFromOne(chunk.attempt())) return "attempt numbers must start at 1";
  if (!AreAttachments(chunk.attachment(), count)) return "invalid attachments";
  if (chunk.cost_us_size() != 1 && !Fits(chunk.cost_us(), count)) return "wrong number of costs";
  if (!AllAtMost(chunk.payload_size(), kTaskPayloadBytesMax)) return "payload too large";
  if (Sum(chunk.payload_size()) != chunk.payloads().size()) {
    return "payload sizes do not match the payloads";
  }
  if (chunk.payloads().size() > kChunkPayloadBytesMax) return "payloads too large";
  if (chunk.has_place() && (count != 1 || !IsPlaceOf(chunk.place(), chunk.tasks().first())))
    return "invalid place of a gang";
  if (!chunk.has_range()) return nullptr;
  if (!chunk.payload_size().empty()) return "both payloads and a range";
  return HasValues(chunk.range(), chunk.tasks()) ? nullptr : "value range exceeds 64 bits";
}

const char* WhyInvalid(const v1::ResultChunk& chunk) {
  if (chunk.chunk() == 0 || chunk.batch() == 0) return "missing id";
  if (const char* why = WhyTasksInvalid(chunk.tasks())) return why;
  const uint64_t count = chunk.tasks().count();
  if (!Fits(chunk.attempt(), count) || !Fits(chunk.status(), count) || !Fits(chunk.code(), count) ||
      !Fits(chunk.value_size(), count) || !Fits(chunk.stdout_size(), count) ||
      !Fits(chunk.stderr_size(), count) || !Fits(chunk.host_error(), count) ||
      !Fits(chunk.error_line(), count) || !Fits(chunk.note(), count)) {
    return "column length differs from the number of tasks";
  }
  if (!AreAttachments(chunk.attachment(), count)) return "invalid attachments";
  if (chunk.run_us_size() != 1 && static_cast<uint64_t>(chunk.run_us_size()) != count) {
    return "wrong number of run times";
  }
  if (!AllFromOne(chunk.attempt())) return "attempt numbers must start at 1";
  if (!std::all_of(chunk.status().begin(), chunk.status().end(), IsResultStatus)) {
    return "invalid result status";
  }
  if (!AllAtMost(chunk.value_size(), kTaskPayloadBytesMax) ||
      !AllAtMost(chunk.stdout_size(), kInlineOutputBytesMax) ||
      !AllAtMost(chunk.stderr_size(), kInlineOutputBytesMax)) {
    return "output too large for a result chunk";
  }
  for (const std::string& line : chunk.error_line()) {
    if (line.size() > kErrorLineBytesMax) return "error line too long";
  }
  const uint64_t bytes =
      Sum(chunk.value_size()) + Sum(chunk.stdout_size()) + Sum(chunk.stderr_size());
  if (bytes != chunk.bytes().size()) return "output sizes do not match the outputs";
  if (const char* why = WhySpansInvalid(chunk)) return why;
  return WhyLargeInvalid(chunk);
}

const char* WhyInvalid(const v1::OutputPart& part) {
  if (part.chunk() == 0 || part.batch() == 0) return "missing id";
  if (part.task() >= kTasksPerBatchMax) return "task number out of range";
  if (part.attempt() == 0) return "attempt numbers must start at 1";
  if (!IsStream(part.stream())) return "unknown stream";
  if (part.part() >= kOutputStreamBytesMax) return "part number too large";
  if (part.bytes().empty() || part.bytes().size() > kOutputPartBytesMax) {
    return "empty or too large part";
  }
  return nullptr;
}

const char* WhyInvalid(const v1::AttemptFailure& failure) {
  if (failure.batch() == 0) return "failure: missing batch id";
  if (failure.task() >= kTasksPerBatchMax) return "failure: task number out of range";
  if (failure.attempt() == 0) return "attempt numbers must start at 1";
  if (!v1::Status_IsValid(failure.status()) || failure.status() == v1::OK) {
    return "failure: invalid status";
  }
  if (failure.cause().size() > kNameBytesMax) return "failure: cause too long";
  if (failure.items().size() > kItemsTextBytesMax) return "failure: too many items";
  return nullptr;
}

const char* WhyInvalid(Channel channel, const v1::Slice& slice) {
  if (slice.sequence() == 0) return "missing id";
  if (slice.size() > FrameBytesMax(channel)) return "sliced message too large";
  return slice.offset() + slice.bytes().size() > slice.size() ? "slice exceeds its message"
                                                              : nullptr;
}

const char* WhyInvalid(const v1::Ack& ack) {
  for (const v1::PartialAck& partial : ack.partial()) {
    if (partial.chunk() == 0) return "missing id";
    if (const char* why = WhyTasksInvalid(partial.tasks())) return why;
  }
  for (const v1::AttemptFailure& failure : ack.failed()) {
    if (const char* why = WhyInvalid(failure)) return why;
  }
  for (const v1::BatchClosed& closed : ack.closed()) {
    if (closed.batch() == 0) return "closed batch: missing id";
  }
  return nullptr;
}

const char* WhyInvalid(const v1::AppendTasks& append) {
  if (append.batch() == 0) return "missing id";
  const uint64_t count = append.count();
  if (count > kTasksPerAppendMax || append.first() > kTasksPerBatchMax ||
      count > kTasksPerBatchMax - append.first()) {
    return "too many tasks";
  }
  if (!Fits(append.payload_size(), count) || !Fits(append.cost_us(), count)) {
    return "column length differs from the number of tasks";
  }
  if (!AreAttachments(append.attachment(), static_cast<uint64_t>(append.payload_size_size()))) {
    return "invalid attachments";
  }
  if (append.payload_size_size() > static_cast<int>(kPayloadsPerAppendMax) ||
      append.cost_us_size() > static_cast<int>(kPayloadsPerAppendMax)) {
    return "too many tasks for one append";
  }
  if (std::ranges::any_of(append.cost_us(), [](uint64_t cost) { return cost > kDurationMax; })) {
    return "cost above 10 years";
  }
  if (!AllAtMost(append.payload_size(), kTaskPayloadBytesMax)) return "payload too large";
  if (Sum(append.payload_size()) != append.payloads().size()) {
    return "payload sizes do not match the payloads";
  }
  if (append.payloads().size() > kAppendPayloadBytesMax) return "payloads too large";
  if (!append.has_range() || count == 0) return nullptr;
  if (!append.payload_size().empty()) return "both payloads and a range";
  const uint64_t last = append.first() + count - 1;
  return HasValue(append.range(), append.first()) && HasValue(append.range(), last)
             ? nullptr
             : "value range exceeds 64 bits";
}

const char* WhyInvalid(const v1::HeldChunk& held) {
  if (held.chunk() == 0 || held.batch() == 0) return "missing id";
  uint64_t limit = kTasksPerChunkMax;
  if (held.has_tasks()) {
    if (const char* why = WhyTasksInvalid(held.tasks())) return why;
    limit = held.tasks().count();
  }
  if (!held.attempt().empty() && (!held.has_tasks() || !Fits(held.attempt(), limit))) {
    return "column length differs from the number of tasks";
  }
  if (!AllFromOne(held.attempt())) return "attempt numbers must start at 1";
  if (!RangeSet::IsValid(held.unfinished(), limit) || !RangeSet::IsValid(held.returned(), limit) ||
      !RangeSet::IsValid(held.stopped(), limit)) {
    return "task index out of range";
  }
  return nullptr;
}

}  // namespace fanmill
