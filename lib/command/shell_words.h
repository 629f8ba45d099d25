// Tests on the words of a shell script. Pure.
#ifndef FANMILL_LIB_COMMAND_SHELL_WORDS_H_
#define FANMILL_LIB_COMMAND_SHELL_WORDS_H_

#include <algorithm>
#include <initializer_list>
#include <string_view>

namespace fanmill {

inline constexpr std::string_view kNameLetters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";

inline bool Has(std::string_view text, std::string_view part) {
  return text.find(part) != text.npos;
}

inline bool IsIn(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, word) != words.end();
}

// Returns the token that ends the compound command, or "" for any other word.
inline std::string_view EndOfCompound(std::string_view word) {
  if (IsIn(word, {"for", "while", "until", "select"})) return "done";
  if (word == "(") return ")";
  return word == "if" ? "fi" : word == "case" ? "esac" : word == "{" ? "}" : "";
}

inline bool IsAssignment(std::string_view word) {
  const size_t end = word.find_first_not_of(kNameLetters);
  return end != 0 && end != word.npos && word[end] == '=';
}

inline bool IsTestCommand(std::string_view word) {
  return IsIn(word, {"[", "[[", "test"}) || word.starts_with("((");
}

// Returns true if the program's code 1 is never a failure. bzgrep returns 1 for a damaged archive.
inline bool AnswersWithOne(std::string_view program) {
  return IsIn(program.substr(program.rfind('/') + 1),  // npos + 1: the whole word
              {"grep", "egrep", "fgrep", "zgrep", "zegrep", "zfgrep", "xzgrep", "xzegrep",
               "xzfgrep", "rg", "diff", "cmp"});
}

}  // namespace fanmill

#endif  // FANMILL_LIB_COMMAND_SHELL_WORDS_H_
