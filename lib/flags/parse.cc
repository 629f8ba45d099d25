#include "lib/flags/parse.h"

#include <cstdio>
#include <cstdlib>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/printable.h"
#include "lib/flags/help.h"
#include "lib/flags/option_text.h"
#include "lib/flags/sorted_words.h"

namespace fanmill {
namespace {

constexpr size_t kErrorBytesMax = 2000;

// Returns the error, or "" if the option accepts the values.
std::string CheckValues(const Option& option, Option::Values& values, OptionName name) {
  for (std::string& value : values) {
    for (const ValueCheck& check : option.checks) {
      const std::string why = check(value);
      if (!why.empty()) return absl::StrCat(name(option.Name()), ": ", why);
    }
  }
  const bool too_many = option.takes == Option::Takes::kOneValue && values.size() > 1;
  return too_many ? name(option.Name()) + " is given more than once" : "";
}

// Returns false at the first option that leads to a reply or an error.
bool TakeValues(const CommandSpec& command, SortedWords& words, OptionName name, Parsed& parsed) {
  for (const auto& option : command.options) {
    Option::Values& values = words.values[option.get()];
    if (values.empty() && !option->variable.empty()) {
      const char* value = std::getenv(option->variable.c_str());
      if (value != nullptr && *value != '\0') values.emplace_back(value);
    }
    option->is_given = !values.empty();
    if (!option->is_given) continue;
    parsed.error = CheckValues(*option, values, name);
    if (!parsed.error.empty()) return false;
    if (option->store) option->store(values);
    if (option->reply) {
      parsed.reply = option->reply(*parsed.chosen, values[0]);
      return false;
    }
  }
  return true;
}

bool IsGiven(const CommandSpec& command, const char* name) {
  const Option* option = command.FindOption(name);
  return option != nullptr && option->is_given;
}

// Returns the error, or "" if the given options go together.
std::string CheckCombination(const CommandSpec& command, OptionName name) {
  for (const auto& option : command.options) {
    if (option->is_required && !option->is_given) return name(option->Name()) + " is missing";
    if (!option->is_given) continue;
    for (const Option* other : option->needed) {
      if (!other->is_given)
        return absl::StrCat(name(option->Name()), " requires ", name(other->Name()));
    }
    for (const Option* other : option->excluded) {
      if (!other->is_given) continue;
      return absl::StrCat(name(option->Name()), " cannot be combined with ", name(other->Name()));
    }
  }
  return "";
}

void RefuseUnknown(const std::vector<std::string>& unknown, Parsed& parsed) {
  parsed.unknown_word = unknown[0];
  parsed.error = unknown[0].starts_with('-') ? "unknown option " : "unexpected argument: ";
  parsed.error += absl::StrJoin(unknown, " ");
}

}  // namespace

Parsed Parse(CommandSpec& program, std::vector<std::string> words, OptionName name) {
  SortedWords sorted = SortWords(program, std::move(words));
  Parsed parsed{sorted.chosen, "", sorted.error, ""};
  const std::vector<std::string>& unknown = sorted.unknown;
  const bool lacks_command = !program.subcommands.empty() && parsed.chosen == &program;
  if (lacks_command && !unknown.empty() && !unknown[0].starts_with('-')) {
    parsed.error = absl::StrCat("unknown command '", Printable(unknown[0], kTypedBytesShown), "'");
  }
  if (!parsed.error.empty()) return parsed;

  std::vector<const CommandSpec*> levels = {&program};
  if (parsed.chosen != &program) levels.push_back(parsed.chosen);
  for (const CommandSpec* level : levels) {
    if (TakeValues(*level, sorted, name, parsed)) continue;
    // The value of an unknown option looks like an argument, and may have caused the error.
    if (!parsed.error.empty() && !unknown.empty() && unknown[0].starts_with("--"))
      RefuseUnknown({unknown[0]}, parsed);
    return parsed;
  }
  for (const CommandSpec* level : levels) {
    const bool is_complete = IsGiven(*level, "--help");
    if (!is_complete && !IsGiven(*level, "-h")) continue;
    parsed.reply = is_complete ? HelpOf(*parsed.chosen) : ShortHelpOf(*parsed.chosen);
    return parsed;
  }
  for (const CommandSpec* level : levels) {
    parsed.error = CheckCombination(*level, name);
    if (!parsed.error.empty()) return parsed;
  }
  if (lacks_command) {
    parsed.error = "COMMAND is missing";
  } else if (!unknown.empty()) {
    RefuseUnknown(unknown, parsed);
  }
  return parsed;
}

std::string WhatToDo(const CommandSpec& command, const std::string& unknown_word) {
  const std::string similar = SimilarOption(command, unknown_word);
  return similar.empty() ? absl::StrCat("see ", FullNameOf(command, " "), " --help")
                         : absl::StrCat("did you mean ", similar, "?");
}

std::optional<int> ParseCommandLine(CommandSpec& program, int argc, char** argv) {
  const Parsed parsed = Parse(program, {argv + 1, argv + argc});
  if (!parsed.error.empty()) {
    std::fprintf(stderr, "%s: %s; %s\n", program.name.c_str(),
                 Printable(parsed.error, kErrorBytesMax).c_str(),
                 WhatToDo(*parsed.chosen, parsed.unknown_word).c_str());
    return kUsageExitCode;
  }
  if (parsed.reply.empty()) return std::nullopt;
  std::fputs(parsed.reply.c_str(), stdout);
  std::fflush(stdout);
  return 0;
}

}  // namespace fanmill
