// The indexes of a job array.
#ifndef FANMILL_SLURM_BASE_ARRAY_H_
#define FANMILL_SLURM_BASE_ARRAY_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "batch/submit/job_id.h"

namespace fanmill::slurm {

struct Array {
  std::vector<uint32_t> indexes;  // They ascend, and task i has the i-th.
  uint32_t limit = 0;             // of the running elements; 0: none
  std::string text;               // the indexes as `fanmill submit --array` takes them
};

absl::StatusOr<Array> ParseArray(const std::string& typed);

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_BASE_ARRAY_H_
