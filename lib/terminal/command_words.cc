#include "lib/terminal/command_words.h"

#include <iterator>

namespace fanmill::cli {
namespace {

bool IsOption(const std::string& word) { return word.size() > 1 && word[0] == '-'; }

bool TakesValue(const CommandSpec& app, const std::string& name) {
  for (const CommandSpec* level = &app; level != nullptr; level = level->parent) {
    const Option* option = level->FindOption(name);
    if (option != nullptr) return option->takes != Option::Takes::kNothing;
  }
  return false;
}

// Whether the option that the word names, or the last of several letters, takes the next word as
// its value.
bool TakesNext(const CommandSpec& app, const std::string& word) {
  if (word.starts_with("--")) {
    return word.find('=') == std::string::npos && TakesValue(app, word);
  }
  for (size_t i = 1; i < word.size(); ++i) {
    if (TakesValue(app, {'-', word[i]})) return i + 1 == word.size();  // else it has it
  }
  return false;
}

}  // namespace

std::vector<std::string> TakeCommandWords(const CommandSpec& app, std::vector<std::string>& words) {
  const CommandSpec* level = &app;
  size_t at = 0;
  for (; at < words.size() && words[at] != "--"; ++at) {
    if (IsOption(words[at])) {
      if (TakesNext(*level, words[at])) ++at;
      continue;
    }
    if (level->FindOption(kCommandName) != nullptr) break;
    if (level->FindOption(kPassedOn) != nullptr) continue;
    level = level->FindSubcommand(words[at]);
    if (level == nullptr) return {};
  }
  const bool runs_command = level->FindOption(kCommandName) != nullptr;
  const bool passes_on = level->FindOption(kPassedOn) != nullptr;
  if (at >= words.size() || !(runs_command || passes_on)) return {};
  const auto begin = words.begin() + static_cast<ptrdiff_t>(at);
  std::vector<std::string> command(std::make_move_iterator(*begin == "--" ? begin + 1 : begin),
                                   std::make_move_iterator(words.end()));
  if (runs_command && *begin == "--" && (command.empty() || command[0].starts_with(":::"))) {
    command.insert(command.begin(), "");
  }
  words.erase(begin, words.end());
  return command;
}

}  // namespace fanmill::cli
