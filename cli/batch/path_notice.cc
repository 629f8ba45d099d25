#include "cli/batch/path_notice.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/base/command.h"
#include "lib/client/connection.h"
#include "lib/client/earlier_outputs.h"
#include "lib/command/named_words.h"
#include "lib/files/paths.h"

namespace fanmill::cli {
namespace {

constexpr size_t kWordsLookedUpMax = 64;
constexpr size_t kScriptStartBytes = 256;

bool IsProgramFile(const std::string& path) {
  std::error_code error;
  return access(path.c_str(), X_OK) == 0 && std::filesystem::is_regular_file(path, error);
}

// Returns "" if no folder has the program. The folder identifies it, because the python3 of an
// environment is a link to that of the system.
std::string FolderOfProgram(const std::string& name, const std::string& search_path) {
  for (const absl::string_view each : absl::StrSplit(search_path, ':', absl::SkipEmpty())) {
    const std::string folder(each);
    if (IsProgramFile(JoinPath(folder, name))) return client::RealPath(folder, ".");
  }
  return "";
}

// Returns the words of the command, and those at the start of its scripts: "#!/usr/bin/env
// python3".
std::vector<std::string> PossiblePrograms(const pb::Spec& spec) {
  std::vector<std::string> argv(spec.argv().begin(), spec.argv().end());
  if (spec.shell()) argv.insert(argv.begin(), {"sh", "-c"});
  std::vector<std::string> names;
  for (const NamedWord& word : NamedWords(argv)) {
    if (names.size() >= kWordsLookedUpMax) break;
    if (word.text.find('/') == std::string::npos) {
      names.push_back(word.text);
    } else if (const auto path = client::RealPath(spec.cwd(), word.text); IsProgramFile(path)) {
      std::string start(kScriptStartBytes, '\0');
      start.resize(std::ifstream(path).read(start.data(), kScriptStartBytes).gcount());
      if (!start.starts_with("#!")) continue;
      for (const NamedWord& inner : NamedWords({"sh", "-c", start})) names.push_back(inner.text);
    }
  }
  return names;
}

}  // namespace

void NoteOtherProgram(client::Cluster& cluster, const pb::Spec& spec) {
  const char* own_path = std::getenv("PATH");
  const auto is_path = [](const std::string& entry) { return entry.starts_with("PATH="); };
  if (own_path == nullptr || spec.has_software() || std::ranges::any_of(spec.env(), is_path))
    return;
  std::map<std::string, std::string> folders;  // by the name of the program
  for (const std::string& name : PossiblePrograms(spec)) {
    const std::string folder = FolderOfProgram(name, own_path);
    if (!folder.empty() && folder != "/usr/bin" && folder != "/bin") folders[name] = folder;
  }
  if (folders.empty()) return;
  pb::Command command;
  command.set_verb(pb::Command::ENDPOINTS);
  command.set_wants_search_paths(true);
  const pb::CommandReply reply = cluster.connection().Command(command).value_or(pb::CommandReply());
  for (const std::string& search_path : reply.search_paths()) {
    for (const auto& [name, folder] : folders) {
      const std::string other = FolderOfProgram(name, search_path);
      if (other == folder || other.empty()) continue;  // A missing program has its own error.
      return Say(absl::StrCat("the workers' PATH gives ", PathText(JoinPath(other, name)),
                              ", but yours gives ", PathText(JoinPath(folder, name)),
                              "; to use yours, add --env PATH"));
    }
  }
}

}  // namespace fanmill::cli
