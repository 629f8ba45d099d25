#include "cli/local/run_environment.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "batch/options/own_command.h"
#include "lib/client/earlier_outputs.h"
#include "lib/client/name_lookup.h"
#include "lib/client/named_variables.h"
#include "lib/client/own_variables.h"
#include "lib/core/gpu_names.h"
#include "lib/files/paths.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"
#include "lib/transfer/pieces.h"

namespace fanmill::cli {
namespace {

// These change results, although no command names them.
constexpr const char* kInfluentialNames[] = {"LD_LIBRARY_PATH", "PYTHONPATH", "PERL5LIB",
                                             "R_LIBS",          "LANG",       "LC_ALL",
                                             "LC_COLLATE",      "LC_NUMERIC", "TZ"};
// These describe a login or a job. PATH counts through the programs that it gives.
constexpr std::string_view kSessionPrefixes[] = {
    "_=",       "SHLVL=",    "PWD=",    "OLDPWD=", "PATH=", "TERM=",  "COLUMNS=", "LINES=",
    "DISPLAY=", "HOSTNAME=", "TMPDIR=", "SSH_",    "XDG_",  "SLURM_", "FANMILL_"};
constexpr size_t kDigestBytes = 8;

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

// Returns the paths of the user's programs that the command and its scripts find in this PATH.
std::set<std::string> OwnPrograms(pb::Spec spec, const std::string& search_path) {
  spec.add_env("PATH=" + search_path);
  client::NameLookup lookup(spec, {client::RealPath(spec.cwd(), ".")});
  return lookup.OfCommand(client::WordsOfArguments(ArgumentsOf(spec))).programs;
}

bool BringsItsPath(const pb::Spec& spec) {
  const auto is_path = [](const std::string& entry) { return entry.starts_with("PATH="); };
  return spec.has_software() || std::ranges::any_of(spec.env(), is_path);
}

// Returns "" if both values of PATH give the same programs.
std::string OtherProgram(const pb::Spec& spec, const std::string& then, const std::string& now) {
  if (then == now || BringsItsPath(spec)) return "";
  std::set<std::string> programs = OwnPrograms(spec, then);
  programs.merge(OwnPrograms(spec, now));
  for (const std::string& path : programs) {
    const std::string name = std::filesystem::path(path).filename();
    const std::string first = FolderOfProgram(name, then);
    const std::string second = FolderOfProgram(name, now);
    if (first == second || first.empty() || second.empty()) continue;
    return absl::StrCat("the run began with ", PathText(JoinPath(first, name)),
                        ", but your PATH now gives ", PathText(JoinPath(second, name)));
  }
  return "";
}

// Returns NAME=DIGEST for each variable, in order. The start of the run is the salt.
std::vector<std::string> OwnDigests(const RunFacts& facts) {
  std::vector<std::string> digests;
  for (const std::string& entry : ProcessVariables()) {
    const auto starts = [&entry](std::string_view prefix) { return entry.starts_with(prefix); };
    if (std::ranges::any_of(kSessionPrefixes, starts) || IsGpuVariable(entry)) continue;
    const std::string digest = Sha256(absl::StrCat(facts.began_s, entry)).substr(0, kDigestBytes);
    digests.push_back(entry.substr(0, entry.find('=')) + "=" + absl::BytesToHexString(digest));
  }
  std::ranges::sort(digests);
  return digests;
}

// Returns "" if no variable that the tasks may read has changed.
std::string OtherVariables(const pb::Spec& spec, const RunFacts& facts) {
  if (!facts.digests.has_value()) return "";
  std::vector<std::string> changes;
  std::ranges::set_symmetric_difference(*facts.digests, OwnDigests(facts),
                                        std::back_inserter(changes));
  if (changes.empty()) return "";
  std::set<std::string> read = client::NamesInCommand(spec);
  read.merge(client::NamedVariables(facts.words, {}));
  read.insert(std::begin(kInfluentialNames), std::end(kInfluentialNames));
  for (const std::string& entry : spec.env()) read.erase(entry.substr(0, entry.find('=')));
  for (const std::string& name : spec.secrets()) read.erase(name);
  std::vector<std::string> names;
  for (const std::string& change : changes) {
    const std::string name = change.substr(0, change.find('='));
    if (read.erase(name) > 0) names.push_back(name);
  }
  if (names.empty()) return "";
  return absl::StrCat("the run began with another value of ", absl::StrJoin(names, ", "));
}

}  // namespace

void NoteEnvironment(RunFacts& facts) {
  facts.digests = OwnDigests(facts);
  facts.search_path = OwnVariable("PATH");
  facts.umask = umask(0);
  umask(*facts.umask);
}

absl::Status CheckEnvironment(const pb::Spec& spec, const RunFacts& facts) {
  std::string change = OtherProgram(spec, facts.search_path, OwnVariable("PATH"));
  if (change.empty()) change = OtherVariables(spec, facts);
  if (change.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      change + "; resume it in its first environment, or add --new-env to use this one");
}

}  // namespace fanmill::cli
