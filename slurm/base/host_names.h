// Expands a list of hosts such as "node[01-03],gpu1".
#ifndef FANMILL_SLURM_BASE_HOST_NAMES_H_
#define FANMILL_SLURM_BASE_HOST_NAMES_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace fanmill::slurm {

absl::StatusOr<std::vector<std::string>> HostNamesIn(const std::string& list);

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_BASE_HOST_NAMES_H_
