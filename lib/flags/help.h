// The text of --help, the same for every executable and subcommand: 80 columns wide, made of the
// definitions of the options.
#ifndef FANMILL_LIB_FLAGS_HELP_H_
#define FANMILL_LIB_FLAGS_HELP_H_

#include <string>

#include "lib/flags/command_spec.h"

namespace fanmill {

std::string HelpOf(const CommandSpec& app);

// Adds --version, which prints the name of the program and its version.
void AddVersionFlag(CommandSpec& app);

}  // namespace fanmill

#endif  // FANMILL_LIB_FLAGS_HELP_H_
