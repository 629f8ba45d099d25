#include "cli/base/command.h"

namespace fanmill::cli {

void AddRestore(CommandSpec& app, CommandLine& line) {}

}  // namespace fanmill::cli
