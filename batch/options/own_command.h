// The words of the command that the user has written. Those of a script are only a guess, because
// it may quote them or build further ones.
#ifndef FANMILL_BATCH_OPTIONS_OWN_COMMAND_H_
#define FANMILL_BATCH_OPTIONS_OWN_COMMAND_H_

#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "proto/fanmill.pb.h"

namespace fanmill::cli {

// Returns true if the values of each task are its command, as in a batch of `fanmill exec`.
bool HasCommandAsValues(const v1::Spec& spec);

// Some tasks carry their command in the payload, as that of `exec` does. Returns a spec that shows
// this command. The result serves notices and hints, and is never sent.
v1::Spec WithOwnCommand(v1::Spec spec, const std::string& payload);
// Likewise for a script that has no placeholders.
v1::Spec WithOwnScript(v1::Spec spec, const std::string& script);

// Returns the arguments, with `sh -c` before the script of --shell.
std::vector<std::string> ArgumentsOf(const v1::Spec& spec);
// Also splits the script of a shell. The words keep their placeholders.
std::vector<std::string> WordsOfCommand(const v1::Spec& spec);
// Likewise for the last command of a script, which gives its exit code. A pipe counts as one.
std::vector<std::string> WordsOfLastCommand(const v1::Spec& spec);

// Returns the words that name wanted files of this machine in the task with this payload.
std::vector<std::string> WordsForFiles(const v1::Spec& spec, const std::string& payload,
                                       absl::FunctionRef<bool(const std::string&)> is_wanted);

// Returns true if the path is below the spec's directory, and exists.
bool IsHere(const v1::Spec& spec, const std::string& path);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_OWN_COMMAND_H_
