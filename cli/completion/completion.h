// Completion of `fanmill` in shells, made of the same definitions as its --help: subcommands,
// options, values that are one of a few, files where FILE or DIR is meant. Behind the first word of
// COMMAND the completion is that command's own.
#ifndef FANMILL_CLI_COMPLETION_COMPLETION_H_
#define FANMILL_CLI_COMPLETION_COMPLETION_H_

#include <string>

#include "lib/flags/command_spec.h"

namespace fanmill::cli {

// Scripts that can be sourced, or installed where the shell looks for completions.
std::string BashCompletion(const CommandSpec& app);
std::string ZshCompletion(const CommandSpec& app);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_COMPLETION_COMPLETION_H_
