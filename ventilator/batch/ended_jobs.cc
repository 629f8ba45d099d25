#include "ventilator/batch/ended_jobs.h"

#include <algorithm>
#include <array>

namespace fanmill::ventilator {
namespace {

// Each repeat makes the guess more likely, and a larger job may need hours in the queue.
constexpr std::array kWaitsForLargerJob = {Seconds(600), Seconds(3'600), Seconds(21'600)};

}  // namespace

void EndedJobs::Count(uint64_t task) {
  uint32_t& count = of_[task].count;
  by_count_.erase({count, task});
  by_count_.emplace(++count, task);
}

bool EndedJobs::SuspectSize(Instant now, uint64_t task, uint64_t bytes) {
  Entry& entry = of_.at(task);
  const bool is_new = bytes > entry.suspect_bytes;
  if (!is_new && entry.repeats + 1 < kWaitsForLargerJob.size()) ++entry.repeats;
  entry.suspect_bytes = std::max(entry.suspect_bytes, bytes);
  waits_.erase({entry.waits_until, task});
  entry.waits_until = now + kWaitsForLargerJob[entry.repeats];
  waits_.emplace(entry.waits_until, task);
  return is_new;
}

uint64_t EndedJobs::MemoryOf(uint64_t task, uint64_t largest_bytes) const {
  const auto found = of_.find(task);
  if (found == of_.end()) return 0;
  const Entry& entry = found->second;
  const uint64_t doubled = std::min(2 * entry.suspect_bytes, memory_max_bytes_);
  const bool waits = entry.waits_until != kNever && largest_bytes <= entry.suspect_bytes;
  return waits ? doubled : std::min(doubled, largest_bytes);
}

std::optional<uint64_t> EndedJobs::TakeDue(Instant now) {
  if (now < due()) return std::nullopt;
  const uint64_t task = waits_.extract(waits_.begin()).value().second;
  of_.at(task).waits_until = kNever;
  return task;
}

void EndedJobs::Forget(uint64_t task) {
  const auto found = of_.find(task);
  if (found == of_.end()) return;
  by_count_.erase({found->second.count, task});
  waits_.erase({found->second.waits_until, task});
  of_.erase(found);
}

}  // namespace fanmill::ventilator
