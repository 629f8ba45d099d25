// Turns the words of a script into the texts that may be paths. Pure.
#ifndef FANMILL_LIB_CLIENT_PATH_CANDIDATES_H_
#define FANMILL_LIB_CLIENT_PATH_CANDIDATES_H_

#include <map>
#include <string>
#include <vector>

#include "lib/client/script_words.h"

namespace fanmill::client {

struct PathCandidate {
  std::string word;
  std::string text;  // without variables
  bool is_script = false;
  bool is_glob = false;
};

// Returns the words, the entries of a list such as PATH, and both ends of a path that the script
// builds. `values` has the exported variables.
std::vector<PathCandidate> PathCandidatesOf(const ScriptWords& words,
                                            const std::map<std::string, std::string>& values);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_PATH_CANDIDATES_H_
