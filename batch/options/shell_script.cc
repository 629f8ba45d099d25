#include "batch/options/shell_script.h"

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "batch/options/option_advice.h"
#include "lib/command/shell_context.h"
#include "lib/command/template.h"

namespace fanmill::cli {
namespace {

bool ShIsBash() {
  static const bool is_bash = [] {
    std::error_code error;
    const std::string name = std::filesystem::canonical("/bin/sh", error).filename();
    return name == "bash" || name == "busybox";  // whose shell knows &> too
  }();
  return is_bash;
}

// Empty if the command is not sh -c SCRIPT.
std::string_view ScriptOfSh(const std::vector<std::string>& command) {
  const size_t script = ScriptAt(command).value_or(0);
  const bool is_sh = std::any_of(command.begin(), command.begin() + script, [](const auto& word) {
    return word == "sh" || word.ends_with("/sh");
  });
  return is_sh ? std::string_view(command[script]) : std::string_view();
}

}  // namespace

absl::Status CheckScript(std::string_view what, std::string_view script, OptionName name_of) {
  const std::string_view sign = FindBashRedirection(script);
  if (sign.empty() || ShIsBash()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      std::string(what), " contains ", std::string(sign),
      ", which only bash understands: /bin/sh would run the command in the background, and its "
      "output and exit code would be lost. Write ",
      std::string(sign.substr(1)), " FILE 2>&1, or use bash: ", HowToUseBash(name_of)));
}

absl::Status CheckScriptIn(const std::vector<std::string>& command, bool shell) {
  return CheckScript("COMMAND", shell ? std::string_view(command[0]) : ScriptOfSh(command));
}

bool RunsEachValue(const std::vector<std::string>& command, std::string_view placeholder) {
  const std::string_view script = ScriptOfSh(command);
  return script == "{}" || (!script.empty() && script == placeholder);
}

std::string NoteOnShellSigns(const std::vector<std::string>& command) {
  static constexpr std::string_view kSigns[] = {"&&", "||", ">>", "2>", "2>&1", "&>"};
  const auto sign = std::ranges::find_first_of(command, kSigns);
  if (sign == command.end() || std::ranges::find(command, "ssh") < sign) return "";
  return absl::StrCat("no shell runs COMMAND, so ", std::string(*sign),
                      " is one of its arguments. To use a shell, put all of COMMAND in quotes: "
                      "--shell '...'");
}

}  // namespace fanmill::cli
