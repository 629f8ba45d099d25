#include "cli/base/command.h"

namespace fanmill::cli {

void AddRestart(CommandSpec& app, CommandLine& line) {}

}  // namespace fanmill::cli
