// Combines the variables of a worker with those of a batch's submitter. Later ones win: the
// worker's, the submitter's, those of the host's setup or image, and those of Spec.env. Pure. R200
#ifndef FANMILL_LIB_COMMAND_TASK_ENVIRONMENT_H_
#define FANMILL_LIB_COMMAND_TASK_ENVIRONMENT_H_

#include <string>
#include <vector>

#include "proto/fanmill.pb.h"

namespace fanmill {

// These variables of a worker list names, with spaces between them. The worker has the first kind
// from the shell of `fanmill up`. The host's setup has set or unset the second kind.
inline constexpr char kShellVariables[] = "FANMILL_SHELL_VARIABLES";
inline constexpr char kSetupVariables[] = "FANMILL_SETUP_VARIABLES";
// In Spec.env: `sbatch --export` has left out the caller's variables.
inline constexpr char kLoginOnlyEntry[] = "FANMILL_SLURM_LOGIN_ONLY=1";

// Returns true for an entry such as PATH or PYTHONPATH, whose value is no password.
bool IsSearchPath(const std::string& entry);

// Puts the entries of Spec.caller_env that count on this worker before those of Spec.env, and
// marks the weak ones. No task gets an entry of `hidden`.
void AddCallerVariables(const std::vector<std::string>& worker,
                        const std::vector<std::string>& hidden, v1::Spec& spec);

// Gives the tasks of a confined batch their home, and the open part of the worker's PATH. R302
void AddConfinedVariables(const std::string& home, const std::string& path, v1::Spec& spec);

// Returns the worker's variables that lie below those of the spec. A submitter that has sent all
// its variables replaces the shell of `fanmill up`, so a variable that it lacks is unset. A
// confined task gets only a short list, and those of the setup.
std::vector<std::string> WorkerVariablesFor(const v1::Spec& spec, std::vector<std::string> worker);

// Returns the submitter's TMPDIR and XDG_*_HOME, unless the host has chosen its own. A task gets
// each one whose folder its host has. A scheduler may have replaced the values of `fanmill up`.
std::vector<std::string> CallerFoldersFor(const v1::Spec& spec,
                                          const std::vector<std::string>& worker, bool is_in_job);

// Python buffers its prints, so a long task would have an empty log, and a kill would lose them.
// Without the buffer, each print costs some system calls, and the appends of tasks to one file mix.
inline constexpr char kUnbufferedVariable[] = "PYTHONUNBUFFERED";

// Returns true if the output of the command is probably the log of a long task, and not data.
bool PrintsLog(const v1::Spec& spec, const std::vector<std::string>& argv);

}  // namespace fanmill

#endif  // FANMILL_LIB_COMMAND_TASK_ENVIRONMENT_H_
