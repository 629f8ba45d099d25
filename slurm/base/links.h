// The folder in the state directory whose links give Slurm's names to this program. A command that
// is called by such a name takes its cluster from variables.
#ifndef FANMILL_SLURM_BASE_LINKS_H_
#define FANMILL_SLURM_BASE_LINKS_H_

#include <string>

#include "absl/status/status.h"
#include "lib/terminal/command.h"
#include "slurm/base/options.h"

namespace fanmill::slurm {

std::string LinksFolder();  // It is absolute.

// Creates the links, or corrects them after the program has moved. Callers may run at once.
absl::Status MakeLinks();

// Returns these variables. One with an empty value must be unset.
Variables VariablesOf(const cli::ClusterOptions& cluster);
cli::ClusterOptions ClusterOfVariables();

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_BASE_LINKS_H_
