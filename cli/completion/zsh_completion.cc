// A call of _arguments for each command.
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "cli/completion/completion.h"
#include "lib/flags/option_text.h"
#include "lib/terminal/command_words.h"

namespace fanmill::cli {
namespace {

std::string ZshQuoted(const std::string& text) {
  return absl::StrCat("'", absl::StrReplaceAll(text, {{"'", "'\\''"}}), "'");
}

// Inside the brackets, or between the colons, of a specification of _arguments.
std::string Escaped(const std::string& text) {
  return absl::StrReplaceAll(text, {{"\\", "\\\\"}, {":", "\\:"}, {"[", "\\["}, {"]", "\\]"}});
}

// ":what it is:how it is completed"
std::string Value(const Option& option) {
  const std::string value = option.IsPositional() ? option.Name() : option.value_name;
  std::string how;
  if (value == "FILE" || value == "IMAGE") how = "_files";
  if (value == "DIR") how = "_files -/";
  if (const auto choices = ChoicesOf(option); !choices.empty()) {
    how = absl::StrCat("(", absl::StrJoin(choices, " "), ")");
  }
  return absl::StrCat(":", Escaped(value), ":", how);
}

// What this option makes pointless: itself once more, and what it excludes.
std::string Against(const Option& option) {
  std::vector<std::string> names;
  if (!Repeats(option)) names = option.names;
  for (const Option* excluded : ExcludedBy(option)) {
    for (const std::string& name : excluded->names) names.push_back(name);
  }
  return names.empty() ? "" : absl::StrCat("(", absl::StrJoin(names, " "), ")");
}

std::vector<std::string> SpecificationsOf(const Option& option) {
  const std::string value = option.value_name.empty() ? "" : Value(option);
  std::vector<std::string> specifications;
  for (const std::string& name : option.names) {
    const char* joined = value.empty() ? "" : name.starts_with("--") ? "=" : "+";
    specifications.push_back(
        ZshQuoted(absl::StrCat(Against(option), Repeats(option) ? "*" : "", name, joined, "[",
                               Escaped(option.text), "]", value)));
  }
  return specifications;
}

std::vector<std::string> SpecificationsOfPositional(const Option& option) {
  if (option.Name() == kCommandName) {  // behind it no option is ours
    return {"'(-):command: _command_names -e'", "'(-)*::arguments: _normal'"};
  }
  return {ZshQuoted(absl::StrCat(option.is_required ? "" : ":", Value(option)))};
}

// "_arguments -s -S OPTIONS...", each on a line of its own.
std::string Arguments(const CommandSpec& command, const std::string& flags,
                      const std::string& indent) {
  std::vector<std::string> all;
  const auto add = [&all](const std::vector<std::string>& specifications) {
    all.insert(all.end(), specifications.begin(), specifications.end());
  };
  for (const Option* option : OptionsOf(command)) add(SpecificationsOf(*option));
  for (const Option* operand : PositionalsOf(command)) {
    add(SpecificationsOfPositional(*operand));
  }
  if (command.parent == nullptr) add({"'(-): :->command'", "'(-)*:: :->words'"});
  const std::string next = absl::StrCat(" \\\n", indent, "  ");
  return absl::StrCat(indent, "_arguments ", flags, " :", next, absl::StrJoin(all, next));
}

}  // namespace

std::string ZshCompletion(const CommandSpec& app) {
  std::string names;
  std::string cases;
  for (const CommandSpec* command : ListedCommandsOf(app)) {
    const std::string& name = command->name;
    absl::StrAppend(&names, "    ", ZshQuoted(absl::StrCat(name, ":", Escaped(BriefOf(*command)))),
                    "\n");
    absl::StrAppend(&cases, "        ", name, ")\n", Arguments(*command, "-s -S", "          "),
                    " && ret=0 ;;\n");
  }
  return absl::StrCat(
      "#compdef fanmill\n"
      "# Completion of fanmill in zsh, made by: fanmill --completion zsh\n"
      "\n"
      "_fanmill() {\n"
      "  local curcontext=$curcontext state line ret=1\n"
      "  local -A opt_args\n"
      "  local -a subcommands=(\n",
      names, "  )\n", Arguments(app, "-s -S -C", "  "),
      " && ret=0\n"
      "  case $state in\n"
      "    command) _describe -t subcommands subcommand subcommands && ret=0 ;;\n"
      "    words)\n"
      "      curcontext=${curcontext%:*:*}:fanmill-$words[1]:\n"
      "      case $words[1] in\n",
      cases,
      "      esac ;;\n"
      "  esac\n"
      "  return ret\n"
      "}\n"
      "\n"
      "# A file in $fpath is the function itself. A sourced script registers the function.\n"
      "if [[ $funcstack[1] == _fanmill ]]; then _fanmill \"$@\"; else compdef _fanmill fanmill; "
      "fi\n");
}

}  // namespace fanmill::cli
