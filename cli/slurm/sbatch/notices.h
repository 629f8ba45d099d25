// Names the ignored options of a job that could change what runs, how often, or with which data.
#pragma once

#include "cli/slurm/sbatch/request.h"

namespace fanmill::slurm {

// `has_foreign`: the script has lines for another scheduler.
Words NoticesFor(const Request& job, bool has_foreign);

}  // namespace fanmill::slurm
