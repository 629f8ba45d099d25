// Finds the other code that a script may use. That is a guess from its words, in any language.
#ifndef FANMILL_LIB_CLIENT_SCRIPT_HELPERS_H_
#define FANMILL_LIB_CLIENT_SCRIPT_HELPERS_H_

#include <cstddef>
#include <set>
#include <string>
#include <string_view>

namespace fanmill::client {

inline constexpr size_t kSearchedScriptBytesMax = 256 << 10;

// Returns true if the file has the ending of a language, or starts with #!.
bool IsCodeFile(const std::string& path);
// Returns the paths that the script may name as scripts, as programs or as modules of Python.
std::set<std::string> HelpersIn(std::string_view script);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_SCRIPT_HELPERS_H_
