// Chooses the batch numbers that a restore skips. Two restores of one backup may share nothing but
// the time, so the backup's age keeps their numbers and job ids apart. R238
#ifndef FANMILL_ARCHIVE_BACKUP_SKIPPED_NUMBERS_H_
#define FANMILL_ARCHIVE_BACKUP_SKIPPED_NUMBERS_H_

#include <algorithm>
#include <cstdint>

namespace fanmill::backup {

// Returns the highest skipped number. A wrong clock may give a negative age.
constexpr uint32_t SkippedThrough(uint32_t last_batch, int64_t age_ms) {
  constexpr uint32_t kSkippedMin = 100'000;
  constexpr uint32_t kCycleMax = 10'000'000;
  constexpr int64_t kMsPerNumber = 10;
  // Each cluster has job ids for so many batches (batch/submit/job_id.h). A cycle takes a tenth
  // of the remaining ones at most.
  constexpr uint32_t kNumbersWithJobId = 147'000'000;
  const uint32_t left = kNumbersWithJobId - std::min(kNumbersWithJobId, last_batch);
  const uint32_t cycle = std::clamp(left / 10, kSkippedMin, kCycleMax);
  const auto steps = static_cast<uint64_t>(age_ms / kMsPerNumber);
  return last_batch + kSkippedMin + static_cast<uint32_t>(steps % cycle);
}

}  // namespace fanmill::backup

#endif  // FANMILL_ARCHIVE_BACKUP_SKIPPED_NUMBERS_H_
