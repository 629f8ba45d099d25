#include "cli/base/command.h"

namespace fanmill::cli {
void AddPs(CommandSpec& app, CommandLine&) { app.AddSubcommand("ps", "Not written yet.")->run = [] { return 5; }; }
}
