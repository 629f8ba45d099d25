// The words of a command that may name files or programs. They are a guess, because a script can
// build further names. Pure.
#ifndef FANMILL_LIB_COMMAND_NAMED_WORDS_H_
#define FANMILL_LIB_COMMAND_NAMED_WORDS_H_

#include <string>
#include <vector>

namespace fanmill {

struct NamedWord {
  std::string text;
  bool is_written = false;  // It follows a > in a script.
};

// Returns the arguments, the words of a shell's script, and the VALUE of each NAME=VALUE. Leaves
// out the arguments of programs that neither read nor fill a file, such as echo and rm.
std::vector<NamedWord> NamedWords(const std::vector<std::string>& argv);

}  // namespace fanmill

#endif  // FANMILL_LIB_COMMAND_NAMED_WORDS_H_
