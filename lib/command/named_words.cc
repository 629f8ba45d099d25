#include "lib/command/named_words.h"

#include <optional>
#include <string_view>
#include <utility>

#include "lib/command/template.h"

namespace fanmill {
namespace {

void AddNamedWord(NamedWord word, std::vector<NamedWord>& words) {
  const size_t value = word.text.find('=') + 1;
  if (value != 0 && value < word.text.size()) words.push_back({word.text.substr(value)});
  if (!word.text.empty()) words.push_back(std::move(word));
}

void AddWordsOfScript(std::string_view script, std::vector<NamedWord>& words) {
  constexpr std::string_view kSeparators = " \t\n;&|<>()`";
  NamedWord word;
  char quote = 0;
  for (size_t i = 0; i < script.size(); ++i) {
    const char c = script[i];
    if (c == '\\' && quote != '\'' && i + 1 < script.size()) {
      word.text += script[++i];
    } else if (quote == 0 ? c == '\'' || c == '"' : c == quote) {
      quote = quote == 0 ? c : '\0';
    } else if (quote != 0 || kSeparators.find(c) == std::string_view::npos) {
      word.text += c;
    } else {
      if (!word.text.empty()) AddNamedWord(std::exchange(word, {}), words);
      word.is_written = c == '>' || (word.is_written && c == ' ');
    }
  }
  AddNamedWord(std::move(word), words);
}

}  // namespace

std::vector<NamedWord> NamedWords(const std::vector<std::string>& argv) {
  std::vector<NamedWord> words;
  const std::optional<size_t> script = ScriptAt(argv);
  for (size_t i = 0; i < argv.size(); ++i) {
    i == script ? AddWordsOfScript(argv[i], words) : AddNamedWord({argv[i]}, words);
  }
  return words;
}

}  // namespace fanmill
