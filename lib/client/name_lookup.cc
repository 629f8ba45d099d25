#include "lib/client/name_lookup.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/client/named_variables.h"
#include "lib/command/caller_variables.h"
#include "lib/files/paths.h"
#include "lib/os/stamp.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"
#include "lib/software/members.h"

namespace fanmill::client {
namespace {

using PathKind = NamedPath::Kind;

constexpr size_t kPlacesMax = 32;
constexpr size_t kFollowedScriptsMax = 1024;  // from one script
constexpr size_t kKeptResultsMax = 256;
constexpr int kSourcedDepthMax = 3;
constexpr std::string_view kFunctionPrefix = "BASH_FUNC_";

// Returns a path without dots and without a final slash.
std::string NormalPath(const std::string& folder, const std::string& text) {
  std::string path = (std::filesystem::path(folder) / text).lexically_normal();
  if (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

bool LooksLikeFileName(const std::string& text) {
  const std::string ending = std::filesystem::path(text).extension();
  return ending.size() > 1 && text.find_first_of("%{}()[]<>\\:") == text.npos &&
         std::ranges::all_of(ending.substr(1), [](unsigned char c) {
           return absl::ascii_islower(c) || absl::ascii_isdigit(c);
         });
}

}  // namespace

// The driver of a submitted run has the variables of its submitter too.
NameLookup::NameLookup(const v1::Spec& spec, Options options)
    : spec_(spec), options_(std::move(options)) {
  values_["HOME"] = OwnVariable("HOME");
  const auto add = [this](const std::string& entry) {
    const size_t equals = entry.find('=');
    if (equals != entry.npos) values_[entry.substr(0, equals)] = entry.substr(equals + 1);
  };
  std::ranges::for_each(VariablesForTask(ProcessVariables(), spec.needs(), spec.software()), add);
  std::ranges::for_each(spec.env(), add);
  values_.erase("OLDPWD");  // A script gets it from its own cd.
  if (!options_.has_scratch) start_.push_back({"", options_.folder, true});
  for (const std::string& folder : FoldersOf("PYTHONPATH"))
    module_path_.push_back({"PYTHONPATH", NormalPath(folder, "")});
}

Names NameLookup::OfCommand(ScriptWords words,
                            const std::function<bool(const std::string&)>& is_sent) {
  Places sent;
  for (const std::string& word : words.all) {
    if (!options_.has_scratch || !is_sent || word.starts_with('/')) continue;
    const std::string path = CleanPath(word).value_or("");
    if (is_sent(path)) sent.push_back({path, NormalPath(options_.folder, path), true});
  }
  Walk walk;
  Places places = start_;
  AddWords(std::move(words), places, nullptr, walk);
  for (const Place& script : sent) Follow({script}, places, Level::kScript, walk);
  return std::move(walk.names);
}

Names NameLookup::OfScript(const std::string& path) {
  Walk walk{Level::kScript};
  Follow({{path, NormalPath(options_.folder, path), !path.starts_with('/')}}, start_, walk.level,
         walk);
  return std::move(walk.names);
}

std::set<std::string> NameLookup::VariablesIn(const std::string& text) const {
  std::set<std::string> names = NamedVariables({text}, {});
  std::erase_if(names, [this](const std::string& name) { return !values_.contains(name); });
  return names;
}

std::string NameLookup::ValueOf(const std::string& variable) const {
  const auto value = values_.find(variable);
  return value == values_.end() ? "" : value->second;
}

std::vector<std::string> NameLookup::FoldersOf(const std::string& variable) const {
  const std::string list = ValueOf(variable);
  std::vector<std::string> folders;
  if (list.empty()) return folders;
  for (const std::string& entry : std::vector<std::string>(absl::StrSplit(list, ':'))) {
    const std::string folder = entry.starts_with('/') ? entry : options_.folder + "/" + entry;
    if ((entry.starts_with('/') || !options_.has_scratch) && IsVisible(folder))
      folders.push_back(folder);
  }
  return folders;
}

// A script starts in the places of its caller, which may have changed the directory or PATH. The
// places of a command may differ for each task, so they reach the modules only through PYTHONPATH.
void NameLookup::AddWords(ScriptWords words, Places& places, const Place* home, Walk& walk) {
  const WordSet* const roots = walk.level == Level::kCommand ? &words.module_path : nullptr;
  if (!words.sourced.empty()) {
    AddPlaces(PathCandidatesOf(words, values_), roots, places);
    AddSourced(words, places, 0);
  }
  const Candidates candidates = PathCandidatesOf(words, values_);
  AddPlaces(candidates, roots, places);
  Places scripts;
  for (const PathCandidate& word : candidates) AddCandidate(word, places, walk, scripts);
  const Level level = std::max(walk.level, Level::kScript);
  for (const Place& script : scripts) Follow({script}, places, level, walk);
  AddModules(words.modules, places, home, walk);
}

// A word does not apply to the places that it has found itself, or ".." would climb to the root.
void NameLookup::AddPlaces(const Candidates& candidates, const WordSet* roots,
                           Places& places) const {
  using Way = std::vector<const PathCandidate*>;
  std::vector<Way> ways(places.size());
  const auto add = [&](const Place& above, const Way& way, const PathCandidate& word) {
    if (places.size() >= kPlacesMax || std::ranges::count(way, &word) > 0) return;
    Place place = Below(above, word.word, word.text);
    if (place.path == "/" || !IsVisible(place.path) || !S_ISDIR(Stamp::Of(place.path).mode) ||
        std::ranges::count(places, place.path, &Place::path) > 0)
      return;
    place.is_root = above.is_root && (roots == nullptr || roots->contains(word.word));
    places.push_back(std::move(place));
    ways.emplace_back(Way(way)).push_back(&word);
  };
  for (const PathCandidate& word : candidates) {
    if (word.text.starts_with('/')) add({}, {}, word);
  }
  for (size_t i = 0; i < places.size(); ++i) {
    for (const PathCandidate& word : candidates) {
      if (!word.text.starts_with('/')) add(places[i], ways[i], word);
    }
  }
}

// A sourced script gives its caller its variables and its places.
void NameLookup::AddSourced(ScriptWords& words, Places& places, int depth) {
  if (depth == kSourcedDepthMax) return;
  std::set<std::string> paths;
  for (const PathCandidate& word :
       PathCandidatesOf({.all = words.sourced, .assigned = words.assigned}, values_)) {
    paths.insert(NormalPath(options_.folder, word.text));
    for (const Place& place : places) paths.insert(NormalPath(place.path, word.text));
  }
  for (const std::string& path : paths) {
    if (!IsVisible(path) || !S_ISREG(Stamp::Of(path).mode)) continue;
    ScriptWords inner = Read(path).words;
    AddPlaces(PathCandidatesOf(inner, values_), nullptr, places);
    AddSourced(inner, places, depth + 1);
    words.assigned.merge(inner.assigned);
  }
}

void NameLookup::AddCandidate(const PathCandidate& word, const Places& places, Walk& walk,
                              Places& scripts) {
  walk.names.has_python |= BaseName(word.text).starts_with("python");
  walk.names.has_r |= BaseName(word.text) == "R" || BaseName(word.text) == "Rscript";
  const std::string function = absl::StrCat(std::string(kFunctionPrefix), word.text, "%%");
  if (values_.contains(function)) {
    walk.names.variables.insert(function);
    scripts.push_back({function, function});
  }
  // A file in the folder may have the name of a program, so the latter gets a name of its own.
  if (const std::string* const program = FindProgram(word.text)) {
    const Place file = {word.word + kInPath, *program};
    if (IsVisible(file.path)) walk.names.programs.insert(file.path);
    if (AddFile(file, {.path = "", .kind = PathKind::kCode}, walk)) scripts.push_back(file);
  }
  static const Places root(1);
  for (const Place& place : word.text.starts_with('/') ? root : places) {
    const Place file = Below(place, word.word, word.text);
    const bool is_missing = (word.is_glob || walk.level == Level::kModule) &&
                            Stamp::OfName(AT_FDCWD, file.path.c_str()).mode == 0;
    NamedPath named;
    if (word.is_glob && is_missing) {
      // A lone * is more often a factor or a pattern of case.
      if (std::ranges::none_of(word.text, absl::ascii_isalnum)) continue;
      named.kind = PathKind::kGlob;
    } else if (is_missing && (!place.name.empty() || !LooksLikeFileName(word.text))) {
      continue;  // Few texts of a module name a file that the task may create.
    } else if (word.is_script || HasScriptEnding(word.text)) {
      named.kind = PathKind::kCode;
    }
    if (AddFile(file, std::move(named), walk)) scripts.push_back(file);
  }
}

// Returns true if the file is code that exists.
bool NameLookup::AddFile(const Place& file, NamedPath named, Walk& walk) {
  if (!IsVisible(file.path)) return false;
  const Stamp stamp = Stamp::Of(file.path);
  if (stamp.mode != 0) {
    if (const std::string prefix = EnvironmentOf(file.path); !prefix.empty()) {
      walk.names.Add(kEnvironmentName,
                     {ShortestPath(options_.folder, prefix), PathKind::kEnvironment});
    }
    if (!S_ISREG(stamp.mode) || !IsVisible(fanmill::RealPath(file.path))) return false;
    if ((stamp.mode & S_IXUSR) != 0 && IsProgram(file.path)) named.kind = PathKind::kCode;
  }
  named.path = ShortestPath(options_.folder, file.path);
  named.is_relative = file.is_relative;
  walk.names.Add(file.name, named);
  return stamp.mode != 0 && named.kind == PathKind::kCode;
}

void NameLookup::AddModules(const WordSet& modules, const Places& places, const Place* home,
                            Walk& walk) {
  Places files;
  const auto add_all = [&](const Place& root, bool are_relative) {
    bool has_one = false;
    for (const std::string& module : modules) {
      if (module.starts_with('.') == are_relative) has_one |= AddModule(module, root, walk, files);
    }
    return has_one;
  };
  Places roots;
  for (const Place& place : places) {
    if (add_all(place, false) || place.is_root) roots.emplace_back(place).is_root = true;
  }
  for (const Place& root : module_path_) add_all(root, false);
  if (home != nullptr) add_all(*home, true);
  Follow(files, roots, Level::kModule, walk);
}

// A package may load its other modules by computed names, so it also counts as a whole.
bool NameLookup::AddModule(const std::string& module, const Place& root, Walk& walk,
                           Places& files) {
  const size_t known = files.size();
  const bool is_in_module_path = std::ranges::count(module_path_, root.path, &Place::path) > 0;
  const auto add = [&](const std::string& name) {
    Place file = Below(root, name, name);
    if (!S_ISREG(Stamp::Of(file.path).mode)) return;
    const bool is_in_package =
        name.starts_with('.') ? walk.level == Level::kModule : name.find('/') != name.npos;
    if (((is_in_package || is_in_module_path) && options_.omits_module &&
         options_.omits_module(ShortestPath(options_.folder, file.path))) ||
        AddFile(file, {"", PathKind::kCode}, walk))
      files.push_back(std::move(file));
  };
  for (size_t end = 0; end != module.npos;) {
    end = module.find('/', end + 1);
    const std::string stem = module.substr(0, end);
    if (stem.ends_with('.')) continue;
    add(stem + ".py");
    if (!S_ISDIR(Stamp::Of(NormalPath(root.path, stem)).mode)) break;
    add(stem + "/__init__.py");
  }
  if (files.size() == known) return false;
  const std::string top = module.substr(0, module.find('/'));
  const Place package = Below(root, top, top);
  if (top != "." && !is_in_module_path && S_ISDIR(Stamp::Of(package.path).mode)) {
    walk.names.Add(package.name, {ShortestPath(options_.folder, package.path), PathKind::kPackage,
                                  package.is_relative});
  }
  return true;
}

void NameLookup::Follow(const Places& scripts, const Places& places, Level level, Walk& walk) {
  if (scripts.empty()) return;
  if (level == walk.level) {
    for (const Place& script : scripts) {
      if (walk.scripts.size() < kFollowedScriptsMax && walk.scripts.insert(script.path).second)
        AddScript(script, places, walk);
    }
    return;
  }
  std::string key = absl::StrCat(static_cast<int>(level));
  for (const Places* const list : {&scripts, &places}) {
    for (const Place& place : *list) absl::StrAppend(&key, place.name, "\n", place.path, "\n");
    key += '\n';
  }
  if (!found_.contains(key)) {
    Walk inner{level};
    Follow(scripts, places, level, inner);
    if (found_.size() >= kKeptResultsMax) found_.clear();
    found_[key] = std::move(inner.names);
  }
  walk.names.Add(found_[key]);
}

// A script finds its helpers beside itself, but a sent one has only the sent files there.
void NameLookup::AddScript(const Place& script, Places places, Walk& walk) {
  const Script& read = Read(script.path);
  walk.names.variables.insert(read.variables.begin(), read.variables.end());
  walk.names.has_compiled_program |= read.is_compiled;
  if (!script.path.starts_with('/') || (script.is_relative && options_.has_scratch))
    return AddWords(read.words, places, nullptr, walk);
  const bool is_link = S_ISLNK(Stamp::OfName(AT_FDCWD, script.path.c_str()).mode);
  const std::string folder(FolderOf(is_link ? fanmill::RealPath(script.path) : script.path));
  Place home = {std::string(BaseName(folder)), folder, script.is_relative,
                walk.level != Level::kModule};
  if (const auto known = std::ranges::find(places, folder, &Place::path); known == places.end()) {
    places.push_back(home);
  } else {
    known->is_root |= home.is_root;
    home = *known;
  }
  AddWords(read.words, places, &home, walk);
}

// The path may also be the variable of an exported function.
const NameLookup::Script& NameLookup::Read(const std::string& path) {
  const auto [known, is_new] = scripts_.try_emplace(path);
  Script& script = known->second;
  if (!is_new) return script;
  const bool is_function = path.starts_with(kFunctionPrefix);
  const std::string real = is_function ? "" : fanmill::RealPath(path);
  if (!is_function && options_.skips_script && options_.skips_script(real)) return script;
  const std::string text = is_function ? ValueOf(path) : TextOfScript(real);
  script.variables = VariablesIn(text);
  // The environment covers all that its programs use.
  const bool is_installed = !is_function && !(EnvironmentOf(path) + EnvironmentOf(real)).empty();
  script.is_compiled = text.empty() && !is_installed && Stamp::Of(real).size > 0;
  script.words =
      WordsOfFile(is_function ? "sh" : path, is_installed ? text.substr(0, text.find('\n')) : text);
  // Only a shell needs a $ to read a variable.
  for (const std::string& name : script.words.is_shell ? WordSet() : script.variables)
    script.words.all.insert("$" + name);
  return script;
}

// A file of the tasks' folder has its path as its name.
NameLookup::Place NameLookup::Below(const Place& place, const std::string& word,
                                    const std::string& text) const {
  Place below = {word, NormalPath(place.path, text), place.is_relative};
  if (place.name.empty()) return below;
  below.name = place.is_relative && IsWithin(below.path, options_.folder)
                   ? ShortestPath(options_.folder, below.path)
                   : absl::StrCat(word, " (in ", place.name, ")");
  return below;
}

// The tasks bring their software, and a container sees only some folders.
bool NameLookup::IsVisible(const std::string& absolute) const {
  const v1::Software& software = spec_.software();
  const auto has = [&absolute](const std::string& folder) { return IsWithin(absolute, folder); };
  if (!software.folder().empty() && has(software.folder())) return false;
  if (options_.folder != "/" && has(options_.folder)) return true;
  return !IsSystemPath(absolute) &&
         (software.image().empty() || std::ranges::any_of(software.mounts(), has));
}

// Returns null for a program of the system or of the tasks' software.
const std::string* NameLookup::FindProgram(const std::string& name) {
  if (!programs_) {
    programs_.emplace();
    for (const std::string& folder : FoldersOf("PATH")) {
      for (const std::string& path : PathsIn(folder)) programs_->emplace(BaseName(path), "");
    }
  }
  const auto program = programs_->find(name);
  if (program == programs_->end()) return nullptr;
  if (!program->second.empty()) return &program->second;
  std::vector<std::string> folders = absl::StrSplit(ValueOf("PATH"), ':');
  const std::string& software = spec_.software().folder();
  if (!software.empty()) folders.insert(folders.begin(), software + "/bin");
  for (const std::string& folder : folders) {
    if (!folder.starts_with('/') && options_.has_scratch) continue;
    const std::string path = NormalPath(options_.folder, JoinPath(folder, name));
    if (access(path.c_str(), X_OK) == 0 && S_ISREG(Stamp::Of(path).mode))
      return &(program->second = path);
  }
  return nullptr;
}

}  // namespace fanmill::client
