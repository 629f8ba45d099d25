#include "cli/base/command.h"

namespace fanmill::cli {
void AddExec(CommandSpec& app, CommandLine&) { app.AddSubcommand("exec", "Not written yet.")->run = [] { return 5; }; }
}
