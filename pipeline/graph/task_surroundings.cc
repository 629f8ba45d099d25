#include "pipeline/graph/task_surroundings.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "lib/command/caller_variables.h"
#include "lib/files/paths.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"
#include "lib/software/members.h"
#include "pipeline/graph/file_version.h"

namespace fanmill::pipeline {
namespace {

// These differ between two logins, or count in another way.
constexpr std::string_view kUncountedPrefixes[] = {
    "_=",          "SHLVL=",      "OLDPWD=",   "TERM=",  "TERM_",       "COLORTERM=",
    "COLUMNS=",    "LINES=",      "WINDOWID=", "TMUX",   "STY=",        "DBUS_",
    "PS1=",        "KRB5CCNAME=", "PBS_",      "LSB_",   "JOB_ID=",     "PATH=",
    "PYTHONPATH=", "PERL5LIB=",   "R_LIBS",    "CONDA_", "VIRTUAL_ENV", "MAKEFLAGS=",
    "MFLAGS=",     "MAKELEVEL=",  "TZ=",       "LANG=",  "LC_"};

std::string LocaleOf(const client::NameLookup& lookup, const char* category) {
  for (const char* variable : {"LC_ALL", category, "LANG"}) {
    const std::string name = absl::AsciiStrToLower(lookup.ValueOf(variable));
    if (!name.empty()) return name == "posix" ? "c" : absl::StrReplaceAll(name, {{"-", ""}});
  }
  return "c";
}

// Adds the packages of the user's Pythons outside of an environment. A shim of pyenv, asdf or mise
// stands for the program of a Python that it chooses itself, also by a file of its directory.
void AddOwnPythons(const std::string& folder, bool has_scratch, ModuleFolders& folders,
                   client::Names& names) {
  using Kind = client::NamedPath::Kind;
  std::set<std::string> programs = names.programs;
  for (const auto& [name, named] : names.paths) {
    if (named.kind == Kind::kCode) programs.insert(PathIn(folder, named.path));
  }
  for (const std::string& path : programs) {
    const std::string name(BaseName(path));
    const bool is_python =
        name.starts_with("python") && name.find_first_not_of("0123456789.", 6) == name.npos;
    if (is_python ? !client::EnvironmentOf(path).empty() : BaseName(FolderOf(path)) != "shims")
      continue;
    const std::string python = is_python ? path : JoinPath(FolderOf(path), "python3");
    // A private folder may have that file or not.
    for (const std::string& start : {folder, has_scratch ? "/" : folder}) {
      const std::string& prefix = folders.PrefixOf(python, start);
      if (prefix.empty()) continue;
      names.Add("Python's packages", {client::ShortestPath(folder, prefix), Kind::kEnvironment});
      if (is_python) continue;
      names.Add(name + " (behind its shim)",
                {client::ShortestPath(folder, JoinPath(prefix + "/bin", name)), Kind::kCode});
    }
  }
}

}  // namespace

bool CountsIfNamed(const std::string& name, const Definition& pipeline, const Settings& settings) {
  const std::string entry = absl::StrCat(name, "=", OwnVariable(name));
  const auto starts = [&entry](std::string_view prefix) { return entry.starts_with(prefix); };
  const auto is_in_key = [&name](const std::string& own) { return VariableName(own) == name; };
  return std::ranges::none_of(kUncountedPrefixes, starts) && VariableForTask(entry) &&
         !IsWeakVariable(entry) && !IsRemoteSecret(entry) && !pipeline.secrets.contains(name) &&
         std::ranges::none_of(settings.spec.env(), is_in_key);
}

std::map<std::string, std::string> RegionalSettings(const client::NameLookup& lookup) {
  constexpr char kLocale[] = "LANG or LC_*";
  std::map<std::string, std::string> values;
  if (const std::string zone = lookup.ValueOf("TZ"); !zone.empty()) values["TZ"] = zone;
  for (const char* category : {"LC_COLLATE", "LC_NUMERIC", "LC_TIME"}) {
    const std::string name = LocaleOf(lookup, category);
    if (name != "c" && name != "c.utf8") absl::StrAppend(&values[kLocale], category, name);
  }
  if (const std::string name = LocaleOf(lookup, "LC_CTYPE"); name != "c")
    values[kLocale] += name.ends_with("utf8") ? "utf8" : name;
  return values;
}

void AddEnvironments(const client::NameLookup& lookup, const Settings& settings,
                     ModuleFolders& folders, client::Names& names) {
  using Kind = client::NamedPath::Kind;
  if (settings.spec.has_software()) return;
  for (const char* variable : {"VIRTUAL_ENV", "CONDA_PREFIX"}) {
    for (const std::string& prefix :
         names.has_compiled_program ? lookup.FoldersOf(variable) : Words()) {
      names.Add(client::kEnvironmentName,
                {client::ShortestPath(lookup.folder(), prefix), Kind::kEnvironment});
    }
  }
  AddOwnPythons(lookup.folder(), settings.has_scratch(), folders, names);
  if (names.has_r)
    names.Add("R's user library", {lookup.ValueOf("HOME") + "/R", Kind::kEnvironment});
  // A venv hides the user site, unless it was made with --system-site-packages.
  const auto hides_user_site = [&lookup](const auto& entry) {
    return entry.second.kind == Kind::kEnvironment &&
           SmallFileText(PathIn(lookup.folder(), entry.second.path) + "/pyvenv.cfg")
                   .find("site-packages = false") != std::string::npos;
  };
  if (!names.has_python || std::ranges::any_of(names.paths, hides_user_site)) return;
  const std::string base = lookup.ValueOf("PYTHONUSERBASE");
  names.Add("Python's user site",
            {base.empty() ? lookup.ValueOf("HOME") + "/.local" : base, Kind::kEnvironment});
}

}  // namespace fanmill::pipeline
