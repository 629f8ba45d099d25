// Where a line such as  submit --wait -- COMMAND WORD...  stops being ours: the words of COMMAND
// belong to the person's program and are never looked at as options.
#ifndef FANMILL_LIB_TERMINAL_COMMAND_WORDS_H_
#define FANMILL_LIB_TERMINAL_COMMAND_WORDS_H_

#include <string>
#include <vector>

#include "lib/flags/command_spec.h"

namespace fanmill::cli {

// The name of the positional that takes a person's command.
inline constexpr char kCommandName[] = "COMMAND";

// The name of the positional for words that a command passes on to another program.
inline constexpr char kPassedOn[] = "JOB_OPTION";

// Takes the words of COMMAND off the end of `words` (the command line without argv[0]) when the
// subcommand they name has such a positional: those after the first "--", or from the first word
// on that is neither an option nor an option's value. The parser itself would split "[a,b]" there.
// A "--" with nothing after it, as of a shell variable that is not set, gives one empty word.
// With a positional kPassedOn, only the words after "--" are taken.
std::vector<std::string> TakeCommandWords(const CommandSpec& app, std::vector<std::string>& words);

}  // namespace fanmill::cli

#endif  // FANMILL_LIB_TERMINAL_COMMAND_WORDS_H_
