// Checks a job script, and reads its #SBATCH lines as Slurm does.
#ifndef FANMILL_SLURM_SBATCH_DIRECTIVES_H_
#define FANMILL_SLURM_SBATCH_DIRECTIVES_H_

#include <string>

#include "absl/status/statusor.h"
#include "slurm/base/options.h"

namespace fanmill::slurm {

inline constexpr size_t kScriptBytesMax = 4 << 20;  // Slurm has the same default.

struct Directives {
  Options options;
  bool has_foreign = false;  // There are #PBS or #BSUB lines, which only Slurm obeys.
};

absl::StatusOr<Directives> ReadDirectives(const std::string& script);

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_SBATCH_DIRECTIVES_H_
