// Converts between batches and job ids. Engines name files by the id, so another cluster in the
// same folder must give out other ids. These rules must never change, because no journal stores the
// ids.
#ifndef FANMILL_BATCH_SUBMIT_JOB_ID_H_
#define FANMILL_BATCH_SUBMIT_JOB_ID_H_

#include <cstdint>
#include <optional>

namespace fanmill::slurm {

inline constexpr uint32_t kArraySizeMax = 4'000'001;  // All indexes are below it.

class JobIds {
 public:
  explicit JobIds(uint64_t cluster)
      : base_(static_cast<uint32_t>(1 + cluster % 1'999'999) * 1000) {}

  uint32_t IdOf(uint32_t batch) const { return base_ + batch; }

  // Returns nullopt if no batch of this cluster can have the id.
  std::optional<uint32_t> BatchOf(uint64_t id) const {
    if (id <= base_ || id > base_ + kJobIdsMax || id >= kFirstLongId) return std::nullopt;
    return static_cast<uint32_t>(id - base_);
  }

  // Returns the element's own SLURM_JOB_ID. Short ids lie on both sides of the ids of jobs, and the
  // last element has the id of its array, as in Slurm.
  uint32_t ElementId(uint32_t batch, uint32_t index, uint32_t last_index, bool is_short) const {
    const uint32_t place = FirstPlace(batch) + index;
    if (!is_short) return kFirstLongId + place;
    if (index == last_index) return IdOf(batch);
    return 1 + place + (place < base_ ? 0 : kJobIdsMax);
  }

  // Returns the only index in the batch that can have this id.
  // REQUIRES: BatchOf(id) is nullopt.
  std::optional<uint32_t> IndexOf(uint64_t id, uint32_t batch) const {
    const uint64_t place =
        id >= kFirstLongId ? id - kFirstLongId : id - 1 - (id <= base_ ? 0 : kJobIdsMax);
    const uint64_t index = place - FirstPlace(batch);
    return index < kArraySizeMax ? std::optional(static_cast<uint32_t>(index)) : std::nullopt;
  }

 private:
  static constexpr uint32_t kFirstLongId = 1U << 31;
  // It is twice the batch numbers that restores may use up (archive/backup/skipped_numbers.h).
  static constexpr uint32_t kJobIdsMax = 300'000'000;
  static constexpr uint64_t kSpan = 1'836'311'903;  // These two are Fibonacci numbers.
  static constexpr uint64_t kStep = 1'134'903'170;
  static_assert(kSpan + kArraySizeMax + kJobIdsMax < kFirstLongId);

  // Steps of the golden ratio keep successive arrays far apart.
  uint32_t FirstPlace(uint32_t batch) const {
    return static_cast<uint32_t>(IdOf(batch) * kStep % kSpan);
  }

  uint32_t base_;
};

}  // namespace fanmill::slurm

#endif  // FANMILL_BATCH_SUBMIT_JOB_ID_H_
