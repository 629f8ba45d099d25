// `fanmill prune --caches`: frees the caches of this machine, of all connected workers (R277), and
// over ssh those of the other recorded hosts. It needs neither a running cluster nor free space.
#ifndef FANMILL_CLI_FLEET_PRUNE_CACHES_H_
#define FANMILL_CLI_FLEET_PRUNE_CACHES_H_

#include "lib/terminal/command.h"

namespace fanmill::cli {

// Prints a line for each cache, and returns the exit code. Each worker and login has `patience`.
int PruneCaches(const ClusterOptions& options, Duration patience);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_PRUNE_CACHES_H_
