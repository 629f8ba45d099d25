// Recognizes the processes of podman, whichever program has called it. A container leaves its
// task's process group, but it keeps the task's tag, and this process adopts its monitor.
#ifndef FANMILL_WORKER_PROCESS_PODMAN_H_
#define FANMILL_WORKER_PROCESS_PODMAN_H_

#include <sys/types.h>

#include <vector>

#include "lib/os/kin.h"

namespace fanmill {

bool IsPodman(pid_t pid);

// Returns true for the process that holds the namespaces of all containers of its user. The user's
// first podman command starts it. It belongs to no task, and has to stay.
bool IsPodmanPause(pid_t pid);

// Returns true for conmon and for its own commands, but not for its container. They end soon after
// the container, and delete its record. If they are killed, podman regards it as running for ever.
bool IsContainerMonitor(pid_t pid);

// Returns the monitors among the children of this process.
std::vector<pid_t> AdoptedMonitors();

// Returns the monitors that have the tag of `task`, each followed by its descendants.
std::vector<Kin> ContainersOf(pid_t task, const std::vector<pid_t>& monitors);

// The first process of Apptainer or SingularityCE forwards each signal, so a signal to its group
// would arrive twice. If `task` is that process, this signals the other members. Returns false if
// it has signalled none.
bool SignalPastApptainer(pid_t task, pid_t group, int signal);

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_PODMAN_H_
