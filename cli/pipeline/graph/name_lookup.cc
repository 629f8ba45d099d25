#include "cli/pipeline/graph/name_lookup.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "cli/pipeline/file/script.h"
#include "cli/pipeline/graph/module_folders.h"
#include "lib/client/named_variables.h"
#include "lib/command/caller_variables.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"
#include "lib/software/members.h"

namespace fanmill::pipeline {
namespace {

// These differ between two logins, or count by the content of their folders.
constexpr std::string_view kUncountedPrefixes[] = {
    "_=",     "SHLVL=",      "OLDPWD=",    "TERM=",   "TERM_",       "COLORTERM=", "COLUMNS=",
    "LINES=", "WINDOWID=",   "TMUX",       "STY=",    "DBUS_",       "PS1=",       "KRB5CCNAME=",
    "PBS_",   "LSB_",        "JOB_ID=",    "PATH=",   "PYTHONPATH=", "PERL5LIB=",  "R_LIBS",
    "CONDA_", "VIRTUAL_ENV", "MAKEFLAGS=", "MFLAGS=", "MAKELEVEL="};

bool IsCounted(const std::string& entry) {
  const auto starts = [&entry](std::string_view prefix) { return entry.starts_with(prefix); };
  return std::ranges::none_of(kUncountedPrefixes, starts) && !IsWeakVariable(entry) &&
         !IsRemoteSecret(entry);
}

// Some disks show all files as executable.
bool IsProgram(const std::string& executable) {
  return !std::filesystem::path(executable).has_extension() || ReadStart(executable, 2) == "#!";
}

bool IsShellScript(const std::string& path, const std::string& text) {
  if (!text.starts_with("#!"))
    return path.ends_with("sh") || std::filesystem::path(path).extension().empty();
  return std::ranges::any_of(InterpreterOf(text),
                             [](const auto& word) { return word.ends_with("sh"); });
}

}  // namespace

std::string ShortestPath(const std::string& folder, const std::string& absolute) {
  std::string path = std::filesystem::path(absolute).lexically_normal();
  if (path.size() > folder.size() + 1 && IsWithin(path, folder)) path.erase(0, folder.size() + 1);
  return path;
}

// The driver of a submitted run has the variables of its submitter too.
NameLookup::NameLookup(const Definition& pipeline, const Settings& settings)
    : folder_(pipeline.folder), settings_(settings) {
  const pb::Spec& spec = settings.spec;
  values_["HOME"] = OwnVariable("HOME");
  if (!settings.has_scratch()) values_["PWD"] = folder_;
  const auto add = [this](const std::string& entry) -> const std::string& {
    const std::string name(VariableName(entry));
    return values_.insert_or_assign(name, entry.substr(name.size() + 1)).first->first;
  };
  for (const std::string& entry :
       VariablesForTask(ProcessVariables(), spec.needs(), spec.software())) {
    const std::string& name = add(entry);
    if (IsCounted(entry) && !pipeline.secrets.contains(name)) counted_.insert(name);
  }
  for (const std::string& entry : spec.env()) counted_.erase(add(entry));  // The key has these.
}

void NameLookup::AddOfRun(const std::string& script, Names& names) {
  AddVariables(script, false, names);
  ShellWords words = WordsOfShellScript(script);
  AddWords(words, names);
  run_scripts_ = std::move(words.scripts);
}

void NameLookup::AddOfInput(const std::string& path, bool is_executable, Names& names) {
  if (client::HasScriptEnding(path) || run_scripts_.contains(path) ||
      (is_executable && IsProgram(PathIn(folder_, path))))
    AddScript(path, names);
}

std::string NameLookup::ValueOf(const std::string& variable) const {
  const auto value = values_.find(variable);
  return value == values_.end() ? "" : value->second;
}

Words NameLookup::FoldersOf(const std::string& variable) const {
  const std::string list = ValueOf(variable);
  Words folders;
  if (list.empty()) return folders;
  const Words entries = absl::StrSplit(list, ':');
  for (const std::string& entry : entries) {
    const std::string folder = PathIn(folder_, entry);
    if ((entry.starts_with('/') || !settings_.has_scratch()) && IsVisible(folder))
      folders.push_back(folder);
  }
  return folders;
}

// With `may_name_files`, a value counts as a word too, because only a shell needs a $ for that.
void NameLookup::AddVariables(const std::string& text, bool may_name_files, Names& names) {
  for (const std::string& name : client::NamedVariables({text}, {})) {
    if (counted_.contains(name)) names.variables.insert(name);
    if (may_name_files && values_.contains(name)) AddWord("$" + name, Role::kLiteral, names);
  }
}

void NameLookup::AddWords(const ShellWords& words, Names& names) {
  for (const std::string& word : words.all)
    AddWord(word, words.scripts.contains(word) ? Role::kScript : Role::kAny, names);
}

void NameLookup::AddWord(const std::string& word, Role role, Names& names) {
  const std::optional<std::string> text = Expand(word);
  if (!text || text->empty() || text->size() >= PATH_MAX) return;
  // A file in the folder may have the name of a program, so the latter gets a name of its own.
  if (const std::string* const program = FindProgram(*text))
    AddFile(word + kInPath, *program, true, names);
  // In a private folder, a relative path leads only to the declared inputs.
  if (settings_.has_scratch() && !text->starts_with('/')) return;
  const std::string absolute = PathIn(folder_, *text);
  if (role != Role::kAny || !HasWildcard(*text) || Exists(absolute))
    return AddFile(word, absolute, role == Role::kScript || client::HasScriptEnding(*text), names);
  // A lone * is more often a factor or a pattern of case.
  if (IsVisible(absolute) && std::ranges::any_of(*text, absl::ascii_isalnum))
    names.paths[word] = {ShortestPath(folder_, absolute), NamedPath::Kind::kGlob};
}

void NameLookup::AddFile(const std::string& name, const std::string& absolute, bool is_code,
                         Names& names) {
  if (names.paths.contains(name) || !IsVisible(absolute)) return;
  const Stamp stamp = Stamp::Of(absolute);
  if (stamp.mode != 0 && (!S_ISREG(stamp.mode) || IsSystemPath(RealPath(absolute)))) return;
  const std::string path = ShortestPath(folder_, absolute);
  is_code = is_code || ((stamp.mode & S_IXUSR) != 0 && IsProgram(absolute));
  names.paths[name] = {path, is_code ? NamedPath::Kind::kCode : NamedPath::Kind::kData};
  if (stamp.mode != 0 && is_code) AddScript(absolute, names);
}

// A relative path stands for a file that travels, unless the task runs in the folder.
void NameLookup::AddScript(const std::string& path, Names& names) {
  // While it is being read, a script that leads back to itself finds no names.
  if (scripts_.try_emplace(path).second) {
    Names read = ReadScript(path);
    scripts_[path] = std::move(read);
  }
  const Names& found = scripts_[path];
  names.variables.insert(found.variables.begin(), found.variables.end());
  names.paths.insert(found.paths.begin(), found.paths.end());
}

Names NameLookup::ReadScript(const std::string& path) {
  const std::string absolute = RealPath(PathIn(folder_, path));
  const std::string text = client::TextOfScript(absolute);
  Names names;
  if (text.empty()) return names;
  const bool is_shell = IsShellScript(path, text);
  AddVariables(text, !is_shell, names);
  // The environment's digest covers all that its programs use.
  for (const char* variable : kEnvironmentVariables) {
    if (!ValueOf(variable).empty() && IsWithin(absolute, ValueOf(variable))) return names;
  }
  const ShellWords words = is_shell ? WordsOfShellScript(text) : ShellWords{QuotedWords(text), {}};
  if (is_shell) AddWords(words, names);
  for (const std::string& word : is_shell ? WordSet() : words.all)
    AddWord(word, Role::kLiteral, names);
  for (const std::string& word : InterpreterOf(text)) AddWord(word, Role::kLiteral, names);
  if (path.starts_with('/') || !settings_.has_scratch())
    AddNeighbours(absolute, text, words.all, names);
  return names;
}

// A script finds its helpers and its modules beside itself.
void NameLookup::AddNeighbours(const std::string& script, const std::string& text,
                               const WordSet& words, Names& names) {
  const std::string folder(FolderOf(script));
  const auto add = [&](const std::string& name) {
    const std::string path = JoinPath(folder, name);
    if (path == script || !Exists(path)) return;
    const std::string shown = ShortestPath(folder_, path);
    AddFile(shown.starts_with('/') ? JoinPath(BaseName(folder), name) : shown, path, true, names);
  };
  for (const std::string& word : words) {
    if (client::HasScriptEnding(word)) add(std::string(BaseName(word)));
  }
  for (const std::string& name : ImportedNames(text)) {
    add(name + ".py");
    for (const std::string& module : ModulesIn(JoinPath(folder, name))) add(JoinPath(name, module));
  }
}

// Returns nothing if the word has a variable of the script's own.
std::optional<std::string> NameLookup::Expand(std::string word) const {
  if (word.starts_with("~/")) word.replace(0, 1, "${HOME}");
  for (size_t at = 0; (at = word.find('$', at)) != word.npos;) {
    const size_t begin = at + (word[at + 1] == '{' ? 2 : 1);
    const size_t end = std::min(word.find_first_not_of(kNameCharacters, begin), word.size());
    if (end == at + 1) return word;  // A value may have a plain $.
    const auto value = values_.find(word.substr(begin, end - begin));
    if (value == values_.end() || (begin == at + 2 && word[end] != '}')) return std::nullopt;
    word.replace(at, end - at + (begin - at - 1), value->second);
    at += value->second.size();
  }
  return word;
}

// The key covers the stage's software, and a container sees only some folders.
bool NameLookup::IsVisible(const std::string& absolute) const {
  const pb::Software& software = settings_.spec.software();
  const auto has = [&absolute](const std::string& folder) { return IsWithin(absolute, folder); };
  if (IsSystemPath(absolute) || (!software.folder().empty() && has(software.folder())))
    return false;
  return software.image().empty() || has(folder_) || std::ranges::any_of(software.mounts(), has);
}

// Returns null for a program of the system or of the stage's software.
const std::string* NameLookup::FindProgram(const std::string& name) {
  if (!programs_) {
    programs_.emplace();
    for (const std::string& folder : FoldersOf("PATH")) {
      for (const std::string& path : PathsIn(folder)) programs_->emplace(BaseName(path), "");
    }
  }
  const auto program = programs_->find(name);
  if (program == programs_->end()) return nullptr;
  if (program->second.empty()) {
    Words folders = absl::StrSplit(ValueOf("PATH"), ':');
    const std::string& software = settings_.spec.software().folder();
    if (!software.empty()) folders.insert(folders.begin(), software + "/bin");
    for (const std::string& folder : folders) {
      if (!folder.starts_with('/') && settings_.has_scratch()) continue;
      const std::string path = PathIn(folder_, JoinPath(folder, name));
      if (access(path.c_str(), X_OK) == 0 && S_ISREG(Stamp::Of(path).mode))
        return &(program->second = path);
    }
    return nullptr;
  }
  return &program->second;
}

}  // namespace fanmill::pipeline
