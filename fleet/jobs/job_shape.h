// JobShape: the CPUs, the memory and the GPUs of one task. The jobs for such tasks request a
// multiple of them. Pure.
#ifndef FANMILL_FLEET_JOBS_JOB_SHAPE_H_
#define FANMILL_FLEET_JOBS_JOB_SHAPE_H_

#include <compare>
#include <cstdint>
#include <string>

#include "lib/core/suits.h"

namespace fanmill::fleet {

inline constexpr char kGpu[] = "gpu";  // the only resource with items that jobs request

struct JobShape {
  uint32_t cpus = 1;
  uint64_t memory_bytes = 0;
  uint32_t gpus = 0;
  uint32_t shares = 1;  // Up to so many tasks use one GPU together; above 1, `gpus` is 1.

  // Omits the items that are not GPUs.
  static JobShape Of(const Amounts& task);
  // Returns the plain shape if the comment records none.
  static JobShape InComment(const std::string& comment);

  // Returns true for the shape of a task without needs.
  bool IsPlain() const { return *this == JobShape(); }
  Amounts ToAmounts() const;
  // Returns how many tasks share one GPU in a job of at most `slots`, where 0 is no limit. Returns
  // 1 for a shape without a share.
  uint32_t TasksPerGpu(uint32_t slots) const;
  // Returns the user's comment, followed by a word such as "fanmill:cpus=4:mem=8G:gpus=1".
  std::string Comment(const std::string& of_user) const;

  auto operator<=>(const JobShape&) const = default;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_JOB_SHAPE_H_
