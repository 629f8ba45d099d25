// Decides which variables of the submitter a task gets. The task lacks those that describe the
// submitter's machine or login, and the parts of make's flags that work only there. Pure. R200
#ifndef FANMILL_LIB_COMMAND_CALLER_VARIABLES_H_
#define FANMILL_LIB_COMMAND_CALLER_VARIABLES_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/fanmill.pb.h"

namespace fanmill {

// Returns the entries NAME=VALUE that a task with these needs and this software gets.
std::vector<std::string> VariablesForTask(const std::vector<std::string>& caller,
                                          const v1::Needs& needs, const v1::Software& software);

// Returns the entry as the task gets it, or nullopt if the task does not get it.
std::optional<std::string> VariableForTask(std::string_view entry);

// Returns the entry without the parts that would defeat the software, or nullopt if none is left.
// `all` has the caller's variables, which name its activated environments.
std::optional<std::string> VariableWithSoftware(const std::string& entry,
                                                const v1::Software& software,
                                                const std::vector<std::string>& all);

// Returns true if the worker sets this variable for a task with these needs. The caller's value
// would replace the worker's, so the task must not get it.
bool IsSetByWorker(std::string_view entry, const v1::Needs& needs);

// Returns true if the entry describes the caller's Slurm job or GPUs, as in Spec.weak_env.
bool IsWeakVariable(std::string_view entry);

// Returns the NAME of NAME=VALUE.
inline std::string_view VariableName(std::string_view entry) {
  return entry.substr(0, entry.find('='));
}

// Returns the value of the first entry with this name, or "".
std::string_view VariableValue(const std::vector<std::string>& entries, std::string_view name);

}  // namespace fanmill

#endif  // FANMILL_LIB_COMMAND_CALLER_VARIABLES_H_
