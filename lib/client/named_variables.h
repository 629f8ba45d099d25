// Finds the variables that a command may read, by the names in its words and scripts. That is a
// guess, because a script can build further names, and a compiled program shows none.
#ifndef FANMILL_LIB_CLIENT_NAMED_VARIABLES_H_
#define FANMILL_LIB_CLIENT_NAMED_VARIABLES_H_

#include <set>
#include <string>
#include <vector>

namespace fanmill::client {

// Returns each name that could be that of a variable in the words, and in the scripts among the
// files. A folder stands for the scripts below it. A script is a text of limited size that is
// executable, starts with #!, or has the ending of a language or none.
std::set<std::string> NamedVariables(const std::vector<std::string>& words,
                                     const std::vector<std::string>& files);

// Returns true if the path has the ending of a language.
bool HasScriptEnding(const std::string& path);
// Returns "" if the file is too large for a script, or is no text.
std::string TextOfScript(const std::string& path);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_NAMED_VARIABLES_H_
