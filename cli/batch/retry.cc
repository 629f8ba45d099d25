#include "cli/base/command.h"

namespace fanmill::cli {
void AddRetry(CommandSpec& app, CommandLine&) { app.AddSubcommand("retry", "Not written yet.")->run = [] { return 5; }; }
}
