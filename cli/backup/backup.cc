#include "cli/base/command.h"

namespace fanmill::cli {

void AddBackup(CommandSpec& app, CommandLine& line) {}

}  // namespace fanmill::cli
