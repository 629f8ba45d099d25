#include "cli/base/command.h"

namespace fanmill::cli {

void AddUsage(CommandSpec& app, CommandLine& line) {}

}  // namespace fanmill::cli
