// A setting is an option of a command, a key of a pipeline, or a field in a library. Code that
// writes a message gets the name from its caller, because a finished message contains user text.
#ifndef FANMILL_LIB_COMMAND_OPTION_NAME_H_
#define FANMILL_LIB_COMMAND_OPTION_NAME_H_

#include <string>

namespace fanmill {

// Returns the name under which the user knows a word such as "--not-on", "COMMAND" or ":::".
using OptionName = std::string (*)(const std::string& option);
inline std::string AsTyped(const std::string& option) { return option; }

}  // namespace fanmill

#endif  // FANMILL_LIB_COMMAND_OPTION_NAME_H_
