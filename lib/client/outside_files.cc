#include "lib/client/outside_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/client/script_helpers.h"
#include "lib/command/caller_variables.h"
#include "lib/files/paths.h"
#include "lib/os/stamp.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"
#include "lib/software/members.h"

namespace fanmill::client {
namespace {

constexpr std::string_view kFoldersOfEachHost[] = {"/bin",   "/boot", "/dev", "/etc",  "/lib",
                                                   "/lib64", "/nix",  "/opt", "/proc", "/run",
                                                   "/sbin",  "/snap", "/sys", "/usr",  "/var"};

// The first entry of a name counts.
std::vector<std::string> VariablesOfTasks(const pb::Spec& spec) {
  std::vector<std::string> all(spec.env().rbegin(), spec.env().rend());
  for (std::string& entry : VariablesForTask(ProcessVariables(), spec.needs(), spec.software()))
    all.push_back(std::move(entry));
  all.push_back("HOME=" + OwnVariable("HOME"));
  return all;
}

bool IsBelow(const std::string& path, const std::string& folder) {
  return folder.size() > 1 && IsWithin(path, folder);
}

bool IsInEnvironment(std::string_view folder) {
  for (; folder.size() > 1; folder = FolderOf(folder)) {
    if (access(JoinPath(folder, "pyvenv.cfg").c_str(), F_OK) == 0 ||
        access(JoinPath(folder, "conda-meta").c_str(), F_OK) == 0)
      return true;
  }
  return false;
}

bool IsRunnableFile(const std::string& path) {
  return access(path.c_str(), X_OK) == 0 && S_ISREG(Stamp::Of(path).mode);
}

bool IsTextForShell(const std::string& path, std::string_view text) {
  const std::string_view line = text.substr(0, text.find('\n'));
  return path.ends_with("sh") ||
         (line.starts_with("#!") && (line.ends_with("sh") || line.find("sh ") != line.npos));
}

}  // namespace

OutsideFiles::OutsideFiles(const pb::Spec& spec)
    : spec_(spec),
      home_(fanmill::RealPath(OwnVariable("HOME"))),
      directory_(fanmill::RealPath(spec.cwd())),
      variables_(VariablesOfTasks(spec)) {
  for (const std::string& folder : program_folders_) {
    const std::string real = fanmill::RealPath(folder);
    if (!real.empty() && !IsOfEachHost(real + "/")) users_program_folders_.push_back(folder);
  }
}

void OutsideFiles::AddWord(const std::string& word) {
  if (word.empty() || word.size() >= PATH_MAX || word.find('\0') != word.npos ||
      !words_.insert(word).second)
    return;
  if (word.find('/') == word.npos) AddProgram(word);
  const std::string path = Expanded(word);
  if (!path.starts_with('/')) return AddCodeOf(JoinPath(directory_, path), false);
  AddPath(path);
  if (!HasWildcard(path) || ++globs_ > kListedGlobsMax) return;
  for (const std::string& match : MatchesOfGlob(path)) AddPath(match);
}

void OutsideFiles::AddFile(const std::string& path) {
  if (!paths_.insert(path).second || !IsUsers(path)) return;
  Usage& usage = IsProgramPath(path) || IsCodeFile(path) ? code_ : data_;
  if (usage.files == kListedFilesMax || usage.hashed_bytes >= kListedBytesMax) return;
  std::optional<pb::NamedFile> file = DescribeFile("", path);
  if (!file.has_value()) return;
  ++usage.files;
  if (!file->sha256().empty()) usage.hashed_bytes += file->size();
  found_.push_back(*std::move(file));
}

std::vector<pb::NamedFile> OutsideFiles::Take() { return std::exchange(found_, {}); }

// Most words are no program, so it first looks only into the user's folders.
void OutsideFiles::AddProgram(const std::string& name) {
  const auto has = [&name](const std::string& folder) {
    return IsRunnableFile(JoinPath(folder, name));
  };
  if (std::ranges::none_of(users_program_folders_, has)) return;
  const std::string& software = spec_.software().folder();
  const auto folder = std::ranges::find_if(program_folders_, has);
  if (folder == program_folders_.end() || (!software.empty() && has(software + "/bin"))) return;
  const std::string path = ProgramPath(JoinPath(*folder, name));
  AddFile(path);
  if (IsUsers(path)) AddCodeOf(path, true);
}

// DirectoryWriter lists the files of the directory in which the tasks run.
void OutsideFiles::AddPath(const std::string& path) {
  if (!IsUsers(path)) return;
  const std::string plain = "/" + absl::StrJoin(PartsOfPath(path), "/");
  if (spec_.files().scratch() ||
      !IsBelow(fanmill::RealPath(std::string(FolderOf(plain))), directory_))
    AddFile(plain);
  AddCodeOf(plain, true);
}

// The other files that a script names may be its outputs. A script that is not outside travels
// with its neighbours, or lies in the directory.
void OutsideFiles::AddCodeOf(const std::string& script, bool is_outside) {
  if (scripts_.size() >= kListedFilesMax || !S_ISREG(Stamp::Of(script).mode) || !IsCodeFile(script))
    return;
  const std::string real = fanmill::RealPath(script);
  if (!scripts_.insert(real).second) return;
  const std::string text = ReadStart(real, kSearchedScriptBytesMax);
  if (IsTextForShell(real, text)) {
    for (const std::string& word : NamedPaths::WordsOfScript(text)) {
      if (word.find_first_of(std::string_view("/\0", 2)) == word.npos) AddProgram(word);
    }
  }
  const std::vector<std::string> module_folders = FoldersOf("PYTHONPATH");
  for (const std::string& helper : HelpersIn(text)) {
    const std::string name = Expanded(helper);
    const std::string beside = JoinPath(FolderOf(real), name);
    if (name.starts_with('/')) {
      AddPath(name);
    } else if (S_ISREG(Stamp::Of(beside).mode)) {
      is_outside ? AddPath(beside) : AddCodeOf(beside, false);
    } else if (name.ends_with(".py")) {
      for (const std::string& folder : module_folders) AddPath(JoinPath(folder, name));
    }
  }
}

bool OutsideFiles::IsUsers(const std::string& path) const {
  struct stat status = {};
  if (stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode) ||
      (status.st_uid != geteuid() && access(path.c_str(), W_OK) != 0))
    return false;
  const std::string real = fanmill::RealPath(path);
  const pb::Software& software = spec_.software();
  if (IsOfEachHost(real) || IsBelow(real, fanmill::RealPath(software.folder()))) return false;
  // Installers put their compiled programs beside the user's scripts.
  if (IsBelow(real, home_ + "/.local/bin") && !IsCodeFile(real)) return false;
  return software.image().empty() ||
         std::ranges::any_of(software.mounts(), std::bind_front(IsWithin, std::string_view(path)));
}

// The path has no links. The hidden files of a home are settings, keys and the work of installers.
bool OutsideFiles::IsOfEachHost(const std::string& path) const {
  if (IsInEnvironment(FolderOf(path))) return true;
  if (!IsBelow(path, home_))
    return std::ranges::any_of(kFoldersOfEachHost,
                               std::bind_front(IsWithin, std::string_view(path)));
  return path.starts_with(home_ + "/.") && !IsWithin(path, home_ + "/.local/bin");
}

// Replaces a leading ~, $NAME or ${NAME}.
std::string OutsideFiles::Expanded(const std::string& word) const {
  const size_t end = std::min(word.find('/'), word.size());
  std::string name = word.substr(0, end) == "~" ? "$HOME" : word.substr(0, end);
  if (!name.starts_with('$')) return word;
  std::erase_if(name, [](char c) { return c == '$' || c == '{' || c == '}'; });
  const std::string_view value = VariableValue(variables_, name);
  return value.empty() ? word : std::string(value) + word.substr(end);
}

std::vector<std::string> OutsideFiles::FoldersOf(const char* variable) const {
  std::vector<std::string> folders =
      absl::StrSplit(std::string(VariableValue(variables_, variable)), ':');
  std::erase_if(folders, [](const std::string& folder) { return !folder.starts_with('/'); });
  return folders;
}

}  // namespace fanmill::client
