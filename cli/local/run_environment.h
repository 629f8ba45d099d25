// A resumed run has the environment of its new shell. This file names the changes that its command
// shows. It stores no value except PATH, because a value may be a password.
#ifndef FANMILL_CLI_LOCAL_RUN_ENVIRONMENT_H_
#define FANMILL_CLI_LOCAL_RUN_ENVIRONMENT_H_

#include "cli/local/run_facts.h"

namespace fanmill::cli {

void NoteEnvironment(const pb::Spec& spec, RunFacts& facts);
void PrintEnvironmentChanges(const pb::Spec& spec, const RunFacts& facts);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_RUN_ENVIRONMENT_H_
