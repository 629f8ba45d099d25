// Activation: how a task starts in the software of its batch. R209
#ifndef FANMILL_WORKER_PROCESS_ACTIVATION_H_
#define FANMILL_WORKER_PROCESS_ACTIVATION_H_

#include <string>
#include <vector>

#include "worker/process/spawn.h"
#include "worker/process/variables.h"

namespace fanmill {

// These variables choose the cores for the ranks of Open MPI 4 and 5.
inline constexpr const char* kMpiBindingVariables[] = {"OMPI_MCA_hwloc_base_binding_policy",
                                                       "PRTE_MCA_hwloc_default_binding_policy"};

struct Activation {
  // These entries win over those of the worker and the batch. A name without "=" removes a
  // variable.
  Variables env = {};
  std::vector<std::string> words = {};  // They start a container. Empty: the task needs none.
  Variables batch_env = {};             // These names enter the container, beside Fanmill's own.
  std::vector<std::string> weak_names = {};  // The image's own values of these win. R200
};

// Returns the command that runs `command` in a container. The runtime gets the variables of
// `worker`. REQUIRES: `command.program` is the path of the first of the software's words.
Command InContainer(Command command, const Activation& software, const Variables& worker);

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_ACTIVATION_H_
