// One call of a Slurm command.
#ifndef FANMILL_SLURM_BASE_CALL_H_
#define FANMILL_SLURM_BASE_CALL_H_

#include "lib/terminal/command.h"
#include "slurm/base/options.h"

namespace fanmill::slurm {

struct Call {
  Options options;
  cli::ClusterOptions cluster;
  bool is_captured = false;  // An engine reads stderr.
};

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_BASE_CALL_H_
