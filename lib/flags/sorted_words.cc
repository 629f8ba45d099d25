#include "lib/flags/sorted_words.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <utility>

namespace fanmill {
namespace {

using ParserOptions = std::vector<std::pair<const Option*, const CLI::Option*>>;

void Declare(const CommandSpec& command, CLI::App& app, ParserOptions& declared) {
  for (const auto& option : command.options) {
    std::string names;
    for (const std::string& name : option->names) names += (names.empty() ? "" : ",") + name;
    CLI::Option* added = app.add_option(names)->take_all();
    if (option->takes == Option::Takes::kNothing) {
      // Without this, the parser would take --flag=no for --flag.
      added->expected(0)->disable_flag_override();
    } else if (option->takes == Option::Takes::kManyValues && option->IsPositional()) {
      added->expected(1, -1)->allow_extra_args();
    }
    declared.emplace_back(option->alias_of != nullptr ? option->alias_of : option.get(), added);
  }
}

// The parser's text is "--name: 1 required TEXT missing", or "name was given a disallowed flag
// override".
std::string Reworded(const std::string& text) {
  if (text.ends_with(" missing")) return text.substr(0, text.find(':')) + " needs a value";
  if (!text.ends_with(" flag override")) return text;
  const std::string name = text.substr(0, text.find(' '));
  return (name.size() == 1 ? "-" : "--") + name + " takes no value";
}

}  // namespace

SortedWords SortWords(const CommandSpec& program, std::vector<std::string> words) {
  CLI::App app;
  app.set_help_flag();
  app.require_subcommand(0, 1)->fallthrough();
  ParserOptions declared;
  Declare(program, app, declared);
  for (const auto& command : program.subcommands) {
    // The options of all other subcommands would only delay the start.
    if (std::ranges::find(words, command->name) == words.end()) continue;
    Declare(*command, *app.add_subcommand(command->name), declared);
  }
  app.allow_extras();

  SortedWords sorted;
  std::ranges::reverse(words);
  try {
    app.parse(std::move(words));
  } catch (const CLI::ParseError& error) {
    sorted.error = Reworded(error.what());
  }
  const std::vector<CLI::App*> typed = app.get_subcommands();
  sorted.chosen = typed.empty() ? &program : program.FindSubcommand(typed[0]->get_name());
  for (const auto& [option, filled] : declared) {
    Option::Values& values = sorted.values[option];
    values.insert(values.end(), filled->results().begin(), filled->results().end());
  }
  sorted.unknown = app.remaining();
  const auto mark = std::ranges::find(sorted.unknown, "--");
  if (mark != sorted.unknown.end()) sorted.unknown.erase(mark);
  return sorted;
}

}  // namespace fanmill
