// fanmill results: prints the outputs of a batch, with the output options of `fanmill run`.
#ifndef FANMILL_CLI_RESULTS_H_
#define FANMILL_CLI_RESULTS_H_

#include "cli/base/command.h"

namespace fanmill::cli {

void AddResults(CommandSpec& app, CommandLine& line);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_RESULTS_H_
