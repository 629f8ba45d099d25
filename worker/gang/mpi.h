// A gang with --mpi. Part 0 runs the command, and each other part an agent. In the place of ssh,
// mpirun calls the launcher, which passes a shell line to an agent and returns its exit code.
#ifndef FANMILL_WORKER_GANG_MPI_H_
#define FANMILL_WORKER_GANG_MPI_H_

#include <sys/types.h>

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/gang/meeting.h"
#include "worker/gang/part_command.h"

namespace fanmill {

// Returns the exit code of the part, or dies of the signal that has ended it.
absl::StatusOr<int> RunMpiPart(GangPart part);
// Returns a wait status, when the processes of all its lines are gone.
absl::StatusOr<int> RunAgent(const GangPart& part, Meeting& meeting);
// Returns the exit code of the line. The words are a host, and the words of the line.
absl::StatusOr<int> RunLauncher(const std::vector<std::string>& words);

// Starts the command in the caller's process group, so that the worker's signals reach it.
absl::StatusOr<pid_t> StartInSameGroup(const Command& command);

}  // namespace fanmill

#endif  // FANMILL_WORKER_GANG_MPI_H_
