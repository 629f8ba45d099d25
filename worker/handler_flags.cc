#include "worker/handler_flags.h"

#include <spdlog/spdlog.h>

#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "lib/core/handlers.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/net/trace.h"

namespace fanmill {
namespace {

absl::Status WrongFlag(const char* flag, const std::string& value, const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat(flag, ": '", Printable(value, kTypedBytesShown),
                                                 "' ", why, "; see fanmill-worker --help"));
}

absl::Status AddTool(const std::string& typed, ToolOptions& options) {
  const std::string name = typed.substr(0, typed.find('='));
  if (!IsHandlerName(name) || typed.find_first_not_of(' ', name.size() + 1) == typed.npos) {
    return WrongFlag("--tool", typed,
                     absl::StrCat("is not NAME=COMMAND, such as resize='python3 resize.py'; ",
                                  kHandlerNameRule));
  }
  if (!IsWorkersTool(name) ||
      !options.commands.emplace(name, typed.substr(name.size() + 1)).second) {
    return WrongFlag("--tool", typed, "has the name of another handler");
  }
  return absl::OkStatus();
}

void LogToolLine(const ToolLine& line) {
  // Not Quoted, which loses text: the Python package shows these lines as the tool wrote them.
  const std::string text =
      absl::StrReplaceAll(std::string(line.text), {{"\\", "\\\\"}, {"\"", "\\\""}});
  spdlog::log(line.is_own ? spdlog::level::info : spdlog::level::warn,
              "event={} tool={} slot={} text=\"{}\"", line.is_own ? "tool_log" : "tool_fault",
              Quoted(std::string(line.tool)), line.slot, Printable(text, SIZE_MAX));
}

}  // namespace

void HandlerFlags::AddTo(CommandSpec& app) {
  app.AddOption(
         "--handler", handlers_,
         "offer only this handler, and those of --tool: exec runs commands, tool runs the tools "
         "that batches bring; sleep and noop are for tests and run nothing")
      ->ValueName("exec|tool|sleep|noop|NAME")
      ->Default("all");
  app.AddOption("--tool", tools_,
                "offer a program that stays running and reads tasks from its stdin (see "
                "docs/TOOLS.md). Batches use it with --handler NAME")
      ->ValueName("NAME=COMMAND");
  AddDuration(app, "--tool-start-timeout", times_.start, Millis(1),
              "give a tool this time to get ready")
      ->Default("60s");
}

absl::Status HandlerFlags::Fill(ExecutorOptions& options) const {
  options.tool = {{}, times_, LogToolLine};
  for (const std::string& tool : tools_) {
    if (absl::Status added = AddTool(tool, options.tool); !added.ok()) return added;
  }
  std::set<std::string> names;
  for (const auto& [name, command] : options.tool.commands) names.insert(name);
  for (const std::string& name : handlers_) {
    if (!names.insert(name).second || !IsWorkersTool(name)) continue;
    return WrongFlag("--handler", name,
                     absl::StrCat("is not one of ", absl::StrJoin(ExecutorOptions().handlers, ", "),
                                  ", or the NAME of a --tool"));
  }
  options.handlers.assign(names.begin(), names.end());
  if (names.size() <= kHandlersPerWorkerMax) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("--tool: the worker would offer ", names.size(),
                                                 " handlers (maximum ", kHandlersPerWorkerMax,
                                                 ")"));
}

}  // namespace fanmill
