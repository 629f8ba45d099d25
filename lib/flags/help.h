// The texts of --help and -h, the same for every executable and subcommand: 80 columns wide, made
// of the definitions of the options.
#ifndef FANMILL_LIB_FLAGS_HELP_H_
#define FANMILL_LIB_FLAGS_HELP_H_

#include <string>

#include "lib/flags/command_spec.h"

namespace fanmill {

std::string HelpOf(const CommandSpec& app);

// Returns the text of -h, which fits 24 rows together with the next prompt. It has the first
// examples. If not all options fit, it has those that the examples use, so put the most common uses
// first.
std::string ShortHelpOf(const CommandSpec& app);

// Adds --version, which prints the name of the program and its version.
void AddVersionFlag(CommandSpec& app);

}  // namespace fanmill

#endif  // FANMILL_LIB_FLAGS_HELP_H_
