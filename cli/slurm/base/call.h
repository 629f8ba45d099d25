// One call of a Slurm command.
#ifndef FANMILL_CLI_SLURM_BASE_CALL_H_
#define FANMILL_CLI_SLURM_BASE_CALL_H_

#include "cli/base/command.h"
#include "cli/slurm/base/options.h"

namespace fanmill::slurm {

struct Call {
  Options options;
  cli::ClusterOptions cluster;
  bool is_captured = false;  // An engine reads stderr.
};

}  // namespace fanmill::slurm

#endif  // FANMILL_CLI_SLURM_BASE_CALL_H_
