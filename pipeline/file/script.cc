#include "pipeline/file/script.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/command/template.h"

namespace fanmill::pipeline {
namespace {

Words AtBlanks(const std::string& text) {
  return absl::StrSplit(text, absl::ByAnyChar(" \t\r\n"), absl::SkipEmpty());
}

bool TakesScript(Words words) {
  words.insert(words.end(), {"-c", ":"});
  return ScriptAt(words) == words.size() - 1;
}

std::string_view LeadingName(std::string_view text) {
  return text.substr(0, text.find_first_not_of(kNameCharacters));
}

void AddNames(std::string_view text, std::set<std::string>& names) {
  for (size_t at = 0; (at = text.find_first_of(kNameCharacters, at)) != text.npos;)
    at += names.emplace(LeadingName(text.substr(at))).first->size();
}

// `rest` follows a ((.
std::string_view InParentheses(std::string_view rest) {
  size_t end = 0;
  for (int depth = 2; depth > 0 && end < rest.size(); ++end)
    depth += rest[end] == '(' ? 1 : rest[end] == ')' ? -1 : 0;
  return rest.substr(0, end);
}

// Passes the text behind each `start`, up to the next of the characters in `ends`.
void ForEachBehind(std::string_view script, std::string_view start, std::string_view ends,
                   const auto& take) {
  for (size_t at = 0; (at = script.find(start, at)) != script.npos;) {
    const bool is_in_word =
        at > 0 && absl::ascii_isalpha(start[0]) && absl::ascii_isalnum(script[at - 1]);
    at += start.size();
    if (is_in_word) continue;
    const std::string_view text = start.ends_with("((")
                                      ? InParentheses(script.substr(at))
                                      : script.substr(at, script.find_first_of(ends, at) - at);
    take(text);
    at += text.size();
  }
}

}  // namespace

absl::StatusOr<Words> ParseShell(const std::string& text, bool has_parameter) {
  const auto wrong = [&text](const char* why) {
    return absl::InvalidArgumentError(absl::StrCat("invalid shell ", PathText(text), " (expected ",
                                                   why, ", as in \"bash -euo pipefail\")"));
  };
  Words words = AtBlanks(text);
  if (text.find_first_of("'\"{}$;") != text.npos)
    return wrong("plain words without quotes, braces, $ and ;");
  if (!TakesScript(words)) return wrong("bash, sh, dash, ash, ksh, mksh or zsh with its options");
  for (size_t i = 0; has_parameter && i < words.size(); ++i) {
    const auto is_option = [&](size_t at) { return words[at].find_first_not_of("-+") == 1; };
    const bool fits = i == 0 ? TakesScript({words[0]})
                             : is_option(i) || (is_option(i - 1) &&
                                                absl::ascii_tolower(words[i - 1].back()) == 'o');
    if (!fits) return wrong("only a shell and its short options from a parameter");
  }
  if (words == Words{"/bin/sh"}) words.clear();
  return words;
}

Words InterpreterOf(std::string_view script) {
  script.remove_prefix(std::min(script.find_first_not_of(" \t\n"), script.size()));
  if (!script.starts_with("#!")) return {};
  Words words = AtBlanks(std::string(script.substr(2, script.find_first_of("#\n", 2) - 2)));
  std::erase_if(
      words, [](const std::string& word) { return word == "-S" || word == "-" || word == "--"; });
  if (words.size() > 1 && words[0].ends_with("/env") && TakesScript({words[1]}))
    words.erase(words.begin());
  return words;
}

bool NamesProgram(const Words& words, std::string_view program) {
  return std::ranges::any_of(words, [program](std::string_view word) {
    return word.substr(word.rfind('/') + 1) == program;
  });
}

std::set<std::string> VariablesIn(const std::string& script) {
  std::set<std::string> names;
  for (size_t at = 0; (at = script.find('$', at)) != std::string::npos;) {
    at += script.compare(at, 3, "${#") == 0 ? 3 : script[at + 1] == '{' ? 2 : 1;
    names.emplace(LeadingName(std::string_view(script).substr(at)));
  }
  // Within $(( )), a name needs no dollar sign.
  ForEachBehind(script, "$((", "", [&names](std::string_view text) { AddNames(text, names); });
  return names;
}

std::set<std::string> NamesInArithmetic(std::string_view script) {
  std::set<std::string> names;
  const auto add = [&names](std::string_view text) { AddNames(text, names); };
  for (const char* start : {"((", "$[", "let ", "declare -", "local -", "typeset -", "[ -v ",
                            "test -v ", "printf -v ", "unset "})
    ForEachBehind(script, start, "];\n", add);
  ForEachBehind(script, "[[", ";\n", [&](std::string_view test) {
    for (const char* comparison : {" -eq ", " -ne ", " -lt ", " -le ", " -gt ", " -ge "}) {
      if (test.find(comparison) != test.npos) return add(test.substr(0, test.rfind("]]")));
    }
  });
  // These are ${!NAME}, ${list[N]} and ${text:N}, but not ${text:-default}.
  ForEachBehind(script, "${", "}", [&](std::string_view inside) {
    inside.remove_prefix(inside.starts_with('@') ? 1 : LeadingName(inside).size());
    if (inside.find_first_of("![:") == 0 && inside.find_first_of("-=+?") != 1) add(inside);
  });
  ForEachBehind(script, "[", "=\n", [&](std::string_view index) {
    if (index.ends_with(']') && !index.starts_with(' ') && !index.starts_with('[')) add(index);
  });
  // These may evaluate a value in further ways. The name _ stands for the unknown names.
  for (const char* word : {"[[", "]+=", "RANDOM", "OPTIND", "SECONDS", "HISTCMD", "read", "declare",
                           "local", "typeset", "let", "unset", "wait", "-v"}) {
    const std::string_view start = word;
    for (size_t at = 0; (at = script.find(start, at)) != script.npos; at += start.size()) {
      if (!absl::ascii_isalpha(start.back()) ||
          LeadingName(script.substr(at + start.size())).empty())
        names.emplace("_");
    }
  }
  return names;
}

bool HasCodeInIndex(std::string_view text) {
  const size_t close = text.rfind(']');
  return close != text.npos && text.find_first_of("$`", text.find('[')) < close;
}

}  // namespace fanmill::pipeline
