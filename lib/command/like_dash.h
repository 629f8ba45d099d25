// Makes bash run a script as /bin/sh does, in the respects in which it would silently give another
// result. It keeps the syntax that only bash has. Pure.
#ifndef FANMILL_LIB_COMMAND_LIKE_DASH_H_
#define FANMILL_LIB_COMMAND_LIKE_DASH_H_

#include <string>
#include <string_view>

namespace fanmill {

// Returns the commands that bash runs before the script. They find the script in $_fm_script, and
// may leave a command in $_fm_main that runs it.
std::string LikeDash(std::string_view script);
// Returns the assignments that the environment of bash needs for the script, as words of /bin/sh.
std::string ReservedVariables(std::string_view script);

}  // namespace fanmill

#endif  // FANMILL_LIB_COMMAND_LIKE_DASH_H_
