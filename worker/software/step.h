// Runs a program that prepares the software of a batch.
#ifndef FANMILL_WORKER_SOFTWARE_STEP_H_
#define FANMILL_WORKER_SOFTWARE_STEP_H_

#include "lib/os/subprocess.h"
#include "lib/transfer/watch.h"

namespace fanmill {

// Returns as RunProgram does, or the error of the watch. The executor reaps each child that is not
// a task, so a shell passes the exit code on. A missing program has the code 127. kAborted: that
// shell was killed.
absl::StatusOr<ProgramResult> RunStep(ProgramCall call, Duration time_limit,
                                      const TransferWatch& watch);

}  // namespace fanmill

#endif  // FANMILL_WORKER_SOFTWARE_STEP_H_
