// Reads a command line by the definition of its command.
#ifndef FANMILL_LIB_FLAGS_PARSE_H_
#define FANMILL_LIB_FLAGS_PARSE_H_

#include <optional>
#include <string>
#include <vector>

#include "lib/command/option_name.h"
#include "lib/flags/command_spec.h"

namespace fanmill {

inline constexpr int kUsageExitCode = 2;

// The program has work to do if `reply` and `error` are both empty.
struct Parsed {
  const CommandSpec* chosen = nullptr;  // the subcommand that was typed, or the program
  std::string reply;                    // the text for --help, --version and the like
  std::string error;                    // what is wrong with the words, without advice
  std::string unknown_word;             // if that is the error: the first such word
};

// Checks the words and the environment, and writes the values to the targets of the options.
// `words` lacks the name of the program. A program with subcommands needs one of them.
Parsed Parse(CommandSpec& program, std::vector<std::string> words, OptionName name = AsTyped);

// Returns the advice that ends an error message: a similar option, or where the help is.
std::string WhatToDo(const CommandSpec& command, const std::string& unknown_word);

// Parses, and prints the reply or the error. Returns the exit code if it has printed one of them.
std::optional<int> ParseCommandLine(CommandSpec& program, int argc, char** argv);

}  // namespace fanmill

#endif  // FANMILL_LIB_FLAGS_PARSE_H_
