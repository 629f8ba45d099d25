// Decides which variables of the caller a task of `fanmill exec` gets. The task lacks those that
// describe the caller's machine or login, and the parts of make's flags that work only there. Pure.
#ifndef FANMILL_CLI_BASE_CALLER_VARIABLES_H_
#define FANMILL_CLI_BASE_CALLER_VARIABLES_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/fanmill.pb.h"

namespace fanmill::cli {

// Returns the entry NAME=VALUE as the task gets it, or nullopt if the task does not get it.
std::optional<std::string> VariableForTask(std::string_view entry);

// Returns the entry without the parts that would defeat the software, or nullopt if none is left.
// `all` has the caller's variables, which name its activated environments.
std::optional<std::string> VariableWithSoftware(const std::string& entry,
                                                const v1::Software& software,
                                                const std::vector<std::string>& all);

// Returns true if the worker sets this variable for a task with these needs. The caller's value
// would replace the worker's, so the task must not get it.
bool IsSetByWorker(std::string_view entry, const v1::Needs& needs);

// Returns true if the entry describes the caller's Slurm job or GPUs, as in Spec.weak_env. R200
bool IsWeakVariable(std::string_view entry);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BASE_CALLER_VARIABLES_H_
