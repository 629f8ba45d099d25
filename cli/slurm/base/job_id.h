// Converts between batches and job ids. Engines name files by the id, so another cluster in the
// same folder must give out other ids. These rules must never change, because no journal stores the
// ids.
#ifndef FANMILL_CLI_SLURM_BASE_JOB_ID_H_
#define FANMILL_CLI_SLURM_BASE_JOB_ID_H_

#include <cstdint>
#include <optional>

namespace fanmill::slurm {

inline constexpr uint32_t kFirstElementId = 1U << 31;
inline constexpr uint32_t kArraySizeMax = 4'000'001;  // All indexes are below it.

class JobIds {
 public:
  explicit JobIds(uint64_t cluster)
      : base_(static_cast<uint32_t>(1 + cluster % 1'999'999) * 1000) {}

  uint32_t IdOf(uint32_t batch) const { return base_ + batch; }

  // Returns nullopt if no batch of this cluster can have the id.
  std::optional<uint32_t> BatchOf(uint64_t id) const {
    if (id <= base_ || id >= kFirstElementId) return std::nullopt;
    return static_cast<uint32_t>(id - base_);
  }

  // Returns the element's own SLURM_JOB_ID. Steps of the golden ratio keep successive arrays far
  // apart.
  uint32_t ElementId(uint32_t batch, uint32_t index) const {
    constexpr uint64_t kSpan = 1'836'311'903;  // These two are Fibonacci numbers.
    constexpr uint64_t kStep = 1'134'903'170;
    return kFirstElementId + static_cast<uint32_t>(IdOf(batch) * kStep % kSpan) + index;
  }

 private:
  uint32_t base_;
};

}  // namespace fanmill::slurm

#endif  // FANMILL_CLI_SLURM_BASE_JOB_ID_H_
