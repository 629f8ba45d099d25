// Assigns the words of a command line to options. This is the only use of CLI11: its header takes
// long to compile, and its versions differ in their texts and in the order of their checks.
#ifndef FANMILL_LIB_FLAGS_SORTED_WORDS_H_
#define FANMILL_LIB_FLAGS_SORTED_WORDS_H_

#include <map>
#include <string>
#include <vector>

#include "lib/flags/command_spec.h"

namespace fanmill {

struct SortedWords {
  const CommandSpec* chosen = nullptr;  // the subcommand that was typed, or the program
  // A flag has one value for each time that it was typed. An alias has none of its own.
  std::map<const Option*, Option::Values> values;
  std::vector<std::string> unknown;  // no option takes these
  std::string error;                 // a value is missing, or a flag has one
};

SortedWords SortWords(const CommandSpec& program, std::vector<std::string> words);

}  // namespace fanmill

#endif  // FANMILL_LIB_FLAGS_SORTED_WORDS_H_
