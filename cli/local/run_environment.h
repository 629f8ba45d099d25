// A resumed run has the environment of its new shell. This file refuses the changes that its
// command and its scripts show. It stores only digests, except for PATH, because a value may be a
// password.
#ifndef FANMILL_CLI_LOCAL_RUN_ENVIRONMENT_H_
#define FANMILL_CLI_LOCAL_RUN_ENVIRONMENT_H_

#include "absl/status/status.h"
#include "cli/local/run_facts.h"

namespace fanmill::cli {

// Records the variables and the umask of this process.
void NoteEnvironment(RunFacts& facts);
// Returns an error that names a program or the variables that differ from the recorded ones.
absl::Status CheckEnvironment(const pb::Spec& spec, const RunFacts& facts);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_RUN_ENVIRONMENT_H_
