#include "lib/core/failed_results.h"

#include <sysexits.h>

#include <memory>
#include <string>
#include <utility>

#include "lib/core/limits.h"
#include "lib/core/validate.h"
#include "lib/core/wire.h"

namespace fanmill {
namespace {

// Names the part's task, as a result chunk does.
pb::ResultChunk ResultOf(const pb::OutputPart& part) {
  pb::ResultChunk result;
  result.set_chunk(part.chunk());
  result.set_batch(part.batch());
  result.mutable_tasks()->set_first(part.task());
  result.mutable_tasks()->set_count(1);
  result.add_attempt(part.attempt());
  return result;
}

}  // namespace

std::optional<Wire> FailedResultsOf(const Frame& invalid, std::string_view why) {
  pb::Envelope envelope;
  const bool parsed =
      envelope.ParseFromArray(invalid.bytes.data(), static_cast<int>(invalid.bytes.size()));
  if (!parsed || envelope.protocol() != kProtocolVersion) return std::nullopt;
  const bool is_part = envelope.has_output();
  if (!is_part && !envelope.has_results()) return std::nullopt;
  pb::ResultChunk from =
      is_part ? ResultOf(envelope.output()) : std::move(*envelope.mutable_results());
  if (from.tasks().count() > kTasksPerChunkMax) return std::nullopt;
  auto failed = std::make_shared<pb::Envelope>(
      NewEnvelope({pb::WORKER, envelope.epoch(), envelope.cluster()}));
  failed->set_stamp(envelope.stamp());
  pb::ResultChunk& results = *failed->mutable_results();
  results.set_chunk(from.chunk());
  results.set_batch(from.batch());
  results.set_worker(from.worker());
  results.set_whole(from.whole());
  results.mutable_tasks()->Swap(from.mutable_tasks());
  results.mutable_attempt()->Swap(from.mutable_attempt());
  results.add_run_us(0);
  const std::string text =
      (is_part ? "invalid part of its output: "
               : "invalid result from worker " + std::to_string(from.worker()) + ": ") +
      std::string(why) + "\n";
  for (uint64_t i = 0; i < results.tasks().count(); ++i) {
    results.add_status(pb::FAILED);
    results.add_code(EX_PROTOCOL);
    results.add_stderr_size(static_cast<uint32_t>(text.size()));
    results.mutable_bytes()->append(text);
  }
  if (WhyInvalid(Channel::kResults, *failed) != nullptr) return std::nullopt;
  Frame frame = Frame::Own(failed->SerializeAsString());
  return Wire{std::move(failed), std::move(frame)};
}

}  // namespace fanmill
