#include "batch/options/handler_options.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/handlers.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"

namespace fanmill::cli {
namespace {

absl::Status CheckToolCommand(const BatchOptions& options,
                              const std::vector<std::string>& command) {
  if (command.empty()) {
    return absl::InvalidArgumentError("--tool needs COMMAND, as in: --tool python3 resize.py");
  }
  const bool has_placeholder = std::ranges::any_of(command, [](const std::string& word) {
    return word.starts_with('{') && word.find('}') != word.npos &&
           word.find_first_not_of("0123456789./#%", 1) == word.find('}');
  });
  if (!has_placeholder && options.replace.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "a tool reads the values from its stdin, so COMMAND has no placeholders: remove them, or "
      "--tool");
}

absl::Status CheckWorkersTool(const BatchOptions& options) {
  for (const auto& [option, is_set] : {std::pair("--cwd", options.terms.contains("--cwd")),
                                       {"--env", options.terms.contains("--env")},
                                       {"--shell", options.shell}}) {
    if (!is_set) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(option, " has no effect on --handler ", options.handler,
                     ", which the workers start by themselves: remove it, or use --tool COMMAND"));
  }
  return absl::OkStatus();
}

}  // namespace

void AddHandlerOptions(CommandSpec& app, BatchOptions& options) {
  auto* const tool = app.Add(
      "--tool", Option::Takes::kNothing,
      "start COMMAND once for each slot, and send it the tasks on its stdin (see docs/TOOLS.md). "
      "Several values of a task arrive as JSON");
  tool->store = [&options](const Option::Values& values) { options.handler = kToolHandler; };
  AddDuration(app, "--tool-start-timeout", options.tool_start_timeout, Millis(1),
              "with --tool, give COMMAND this time to get ready")
      ->Default("60s")
      ->Needs(tool);
  app.AddOption("--handler", options.handler,
                "exec runs COMMAND. On a cluster, NAME may be a tool that workers offer. For "
                "tests, sleep waits for each value, such as 50ms or 1500 "
                "(microseconds), and noop does nothing")
      ->ShowDefault()
      ->Excludes(tool)
      ->ValueName("exec|sleep|noop|NAME");
}

absl::Status CheckHandlerWith(const BatchOptions& options,
                              const std::vector<std::string>& command) {
  const std::string& handler = options.handler;
  if (!IsHandlerName(handler)) {
    return absl::InvalidArgumentError(
        absl::StrCat("--handler '", Printable(handler, kTypedBytesShown), "': ", kHandlerNameRule));
  }
  if (handler == "exec") return absl::OkStatus();
  if (handler == kToolHandler) return CheckToolCommand(options, command);
  // "--" with nothing behind it gives one empty word.
  if (!command.empty() && command != std::vector<std::string>{""}) {
    return absl::InvalidArgumentError(absl::StrCat("--handler ", handler,
                                                   " takes no COMMAND: remove '",
                                                   Printable(command[0], kTypedBytesShown), "'"));
  }
  if (IsWorkersTool(handler)) return CheckWorkersTool(options);
  if (!options.dry_run) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("--dry-run prints commands, and --handler ", handler, " runs none"));
}

}  // namespace fanmill::cli
