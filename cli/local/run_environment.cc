#include "cli/local/run_environment.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/batch/notices.h"
#include "lib/files/paths.h"
#include "lib/os/variables_file.h"

namespace fanmill::cli {

void NoteEnvironment(const pb::Spec& spec, RunFacts& facts) {
  std::set<std::string> names = {"LD_LIBRARY_PATH", "PYTHONPATH"};
  const auto is_in_name = [](unsigned char c) { return c == '_' || absl::ascii_isalnum(c); };
  for (const std::string& word : spec.argv()) {
    for (auto at = word.begin(); (at = std::find(at, word.end(), '$')) != word.end();) {
      if (++at != word.end() && *at == '{') ++at;
      names.emplace(at, std::find_if_not(at, word.end(), is_in_name));
    }
  }
  for (const std::string& entry : spec.env()) names.erase(entry.substr(0, entry.find('=')));
  std::erase_if(names, [](const std::string& name) { return OwnVariable(name).empty(); });
  facts.variables.assign(names.begin(), names.end());
  facts.search_path = OwnVariable("PATH");
}

void PrintEnvironmentChanges(const pb::Spec& spec, const RunFacts& facts) {
  constexpr char kCure[] = "; if that matters, stop the run and resume it in its first environment";
  if (const auto paths = FindOtherProgram(spec, facts.search_path, OwnVariable("PATH"))) {
    Say(absl::StrCat("the run began with ", PathText(paths->first), ", but your PATH now gives ",
                     PathText(paths->second), kCure));
  }
  for (const std::string& name : facts.variables) {
    if (std::getenv(name.c_str()) == nullptr)
      Say(absl::StrCat("the run began with the variable ", name, ", which is unset now", kCure));
  }
}

}  // namespace fanmill::cli
