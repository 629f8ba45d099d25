// Finds commands that the shell would read in another way than their author, or that lack a shell.
#ifndef FANMILL_BATCH_OPTIONS_SHELL_SCRIPT_H_
#define FANMILL_BATCH_OPTIONS_SHELL_SCRIPT_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "lib/command/option_name.h"

namespace fanmill::cli {

// An error if the script contains &>, and /bin/sh of this machine is a shell that then runs the
// command in the background. `what` names the script in the message.
absl::Status CheckScript(std::string_view what, std::string_view script,
                         OptionName name_of = AsTyped);

// The same for a command such as sh -c SCRIPT. `shell`: the command is one word, the script itself.
absl::Status CheckScriptIn(const std::vector<std::string>& command, bool shell);

// Whether the command is sh -c {}, or has another placeholder there, so that sh runs each value.
bool RunsEachValue(const std::vector<std::string>& command, std::string_view placeholder);

// Explains an argument such as && or >>, which was probably meant for a shell. Empty: there is
// none, or ssh takes it to a shell.
std::string NoteOnShellSigns(const std::vector<std::string>& command);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_SHELL_SCRIPT_H_
