// Decides which variables a job gets. job/start.sh adds those that depend on its host or its id.
#ifndef FANMILL_SLURM_SBATCH_VARIABLES_H_
#define FANMILL_SLURM_SBATCH_VARIABLES_H_

#include "lib/client/cluster.h"
#include "slurm/sbatch/request.h"

namespace fanmill::slurm {

// Adds the caller's variables to the spec, as --export selects them. Returns those that the job
// sets itself, after it has removed the SLURM_* of its worker.
Variables AddVariables(client::Cluster& cluster, Request& job);

bool ExportsAll(const Options& options);
// Returns true if the first line starts bash with -l or --login.
bool IsLoginShell(const std::string& script);

// Returns false if a shell other than bash would drop the entry, such as an exported function.
bool IsPlainVariable(const std::string& entry);

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_SBATCH_VARIABLES_H_
