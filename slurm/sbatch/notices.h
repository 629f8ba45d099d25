// Decides on the options of a job that Fanmill cannot obey. It refuses those that could change what
// runs, how often, or with which data, and names those that choose a place or a time.
#pragma once

#include "slurm/sbatch/request.h"

namespace fanmill::slurm {

// `has_foreign`: the script has lines for another scheduler.
absl::Status RefuseUnobeyed(const Request& job, bool has_foreign);
Words NoticesFor(const Request& job);

}  // namespace fanmill::slurm
