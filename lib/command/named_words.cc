#include "lib/command/named_words.h"

#include <optional>
#include <string_view>
#include <utility>

#include "lib/command/template.h"

namespace fanmill {
namespace {

bool OpensNoFiles(std::string_view program) {
  return program == "echo" || program == "printf" || program == "rm" || program == "mkdir";
}

void AddNamedWord(NamedWord word, std::vector<NamedWord>& words) {
  const size_t value = word.text.find('=') + 1;
  if (value != 0 && value < word.text.size()) words.push_back({word.text.substr(value)});
  if (!word.text.empty()) words.push_back(std::move(word));
}

void AddWordsOfScript(std::string_view script, std::vector<NamedWord>& words) {
  constexpr std::string_view kSeparators = " \t\n;&|<>()`";
  NamedWord word;
  char quote = 0;
  std::string program;
  const auto end_word = [&] {
    if (word.is_written || !OpensNoFiles(program)) AddNamedWord(word, words);
    if (program.empty()) program = word.text;
    word = {};
  };
  for (size_t i = 0; i < script.size(); ++i) {
    const char c = script[i];
    if (c == '\\' && quote != '\'' && i + 1 < script.size()) {
      word.text += script[++i];
    } else if (quote == 0 ? c == '\'' || c == '"' : c == quote) {
      quote = quote == 0 ? c : '\0';
    } else if (quote != 0 || kSeparators.find(c) == std::string_view::npos) {
      word.text += c;
    } else {
      if (!word.text.empty()) end_word();
      if (c != ' ' && c != '>') program.clear();
      word.is_written = c == '>' || (word.is_written && c == ' ');
    }
  }
  end_word();
}

}  // namespace

std::vector<NamedWord> NamedWords(const std::vector<std::string>& argv) {
  if (!argv.empty() && OpensNoFiles(argv[0])) return {{argv[0]}};
  std::vector<NamedWord> words;
  const std::optional<size_t> script = ScriptAt(argv);
  for (size_t i = 0; i < argv.size(); ++i) {
    i == script ? AddWordsOfScript(argv[i], words) : AddNamedWord({argv[i]}, words);
  }
  return words;
}

}  // namespace fanmill
