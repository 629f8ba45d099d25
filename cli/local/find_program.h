// Checks the program of a local run once, so that not each task fails with the same error.
#ifndef FANMILL_CLI_LOCAL_FIND_PROGRAM_H_
#define FANMILL_CLI_LOCAL_FIND_PROGRAM_H_

#include "absl/status/status.h"
#include "proto/fanmill.pb.h"

namespace fanmill::cli {

// Returns an error only if it is certain that no task can start.
absl::Status FindProgram(const v1::Spec& spec);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_FIND_PROGRAM_H_
