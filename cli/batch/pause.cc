#include "cli/base/command.h"

namespace fanmill::cli {
void AddPause(CommandSpec& app, CommandLine&) { app.AddSubcommand("pause", "Not written yet.")->run = [] { return 5; }; }
void AddResume(CommandSpec& app, CommandLine&) { app.AddSubcommand("resume", "Not written yet.")->run = [] { return 5; }; }
}
