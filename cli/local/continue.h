// fanmill continue: a run that did not end well, taken up where it was left.
#ifndef FANMILL_CLI_LOCAL_CONTINUE_H_
#define FANMILL_CLI_LOCAL_CONTINUE_H_

#include "cli/base/command.h"

namespace fanmill::cli {

void AddContinue(CommandSpec& app, CommandLine& line);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_CONTINUE_H_
