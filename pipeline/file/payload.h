// The payload of a task that carries its own script, and the command that runs it. The values are
// the id, the parts of the script, and the guard if a named shell needs one. Paths may follow.
#ifndef FANMILL_PIPELINE_FILE_PAYLOAD_H_
#define FANMILL_PIPELINE_FILE_PAYLOAD_H_

#include <string>

#include "pipeline/file/definition.h"

namespace fanmill::pipeline {

// A task with scratch = false exits with this code if its script must not start. `ok-exit` must not
// cover the code, or an old product would count as new.
inline constexpr int kGuardExitCode = 255;

// Writes the task's payload and its products in place. Returns the number of the script's parts,
// which is 1 if it fits into an argument. REQUIRES: the task has its id, and its ties are clean.
size_t PackScript(std::string script, bool has_own_shell, bool has_scratch, NewTask& made);
// Lets the spec run such payloads.
void RunPackedScript(size_t parts, Settings& settings);

Digest CommandDigest(const std::string& script, const Settings& settings, const Words& returned);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_FILE_PAYLOAD_H_
