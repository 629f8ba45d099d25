#include "cli/fleet/up_environment.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <iterator>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/base/command.h"
#include "cli/fleet/hosts/fleet_hosts.h"
#include "lib/core/printable.h"
#include "lib/os/subprocess.h"

namespace fanmill::cli {
namespace {

constexpr size_t kVariableNamesBytesShown = 4000;

// Only these values are stored, because any other one may be a password.
constexpr const char* kSearchPaths[] = {
    "PATH",       "LD_LIBRARY_PATH", "LIBRARY_PATH", "CPATH",         "PKG_CONFIG_PATH",
    "MODULEPATH", "PYTHONPATH",      "PYTHONHOME",   "VIRTUAL_ENV",   "CONDA_PREFIX",
    "PERL5LIB",   "R_HOME",          "R_LIBS",       "R_LIBS_USER",   "JAVA_HOME",
    "CLASSPATH",  "NODE_PATH",       "RUBYLIB",      "JULIA_PROJECT", "MATLABPATH"};

// These variables describe a login, a terminal or a shell.
constexpr const char* kLoginPrefixes[] = {
    "_",      "SSH_",   "KRB5",       "XDG_",        "DBUS_",         "SUDO_",
    "MOTD_",  "HOME=",  "USER=",      "LOGNAME=",    "MAIL=",         "HOSTNAME=",
    "SHELL=", "SHLVL=", "PWD=",       "OLDPWD=",     "PS1=",          "VIRTUAL_ENV_PROMPT=",
    "TERM=",  "TERM_",  "COLORTERM=", "LS_COLORS=",  "LESSOPEN=",     "LESSCLOSE=",
    "TMUX",   "STY=",   "DISPLAY=",   "XAUTHORITY=", "FANMILL_STATE="};

std::string NameOfEntry(const std::string& entry) { return entry.substr(0, entry.find('=')); }

bool IsSearchPath(const std::string& entry) {
  return std::ranges::count(kSearchPaths, NameOfEntry(entry)) > 0;
}

std::vector<std::string> EntriesToStore(const std::vector<std::string>& variables) {
  std::vector<std::string> stored;
  for (const std::string& entry : variables) {
    const auto starts = [&entry](const char* prefix) { return entry.starts_with(prefix); };
    if (std::ranges::any_of(kLoginPrefixes, starts)) continue;
    stored.push_back(IsSearchPath(entry) ? entry : NameOfEntry(entry));
  }
  return stored;
}

// Returns the names of the search paths that differ in this process.
std::string ChangedPaths(const std::vector<std::string>& stored) {
  std::vector<std::string> names;
  for (const std::string name : kSearchPaths) {
    const char* const value = std::getenv(name.c_str());
    const bool is_same = value == nullptr
                             ? std::ranges::count(stored, name, NameOfEntry) == 0
                             : std::ranges::count(stored, absl::StrCat(name, "=", value)) > 0;
    if (!is_same) names.push_back(name);
  }
  return absl::StrJoin(names, ", ");
}

std::string MissingVariables(std::vector<std::string> stored) {
  std::erase_if(stored, [](const std::string& entry) {
    return IsSearchPath(entry) || std::getenv(entry.c_str()) != nullptr;
  });
  return Printable(absl::StrJoin(stored, ", "), kVariableNamesBytesShown);
}

void SayEnvironment(const std::string& state, const std::vector<std::string>& stored,
                    bool keeps_paths) {
  const std::string again =
      absl::StrCat("fanmill down", StateWords(state), ", then fanmill up", StateWords(state));
  const std::string cure = "; to restore that: " + again + " in the earlier environment";
  if (const std::string changed = ChangedPaths(stored); !changed.empty()) {
    Say(keeps_paths ? absl::StrCat("batches continue, so the workers keep their earlier ", changed,
                                   "; to change that: ", again)
                    : absl::StrCat("the workers had another ", changed, " before", cure));
  }
  if (const std::string missing = MissingVariables(stored); !missing.empty())
    Say(absl::StrCat("the workers no longer have ", missing, cure));
}

}  // namespace

fleet::PartEnvironment ChooseEnvironment(const std::string& state, fleet::ClusterState before,
                                         const pb::CommandReply& status,
                                         const fleet::Request& typed,
                                         fleet::ClusterSettings& settings) {
  bool has_batches = false;
  for (const auto& [batch, phase] : client::BatchesOf(status)) has_batches |= !IsEnd(phase);
  const bool has_stopped = before == fleet::ClusterState::kStopped;
  // A user changes the environment with `down` and `up`, without a reboot between them.
  const bool resumes = !settings.variables.empty() && (before != fleet::ClusterState::kNone ||
                                                       settings.last_start.IsBeforeReboot());
  const bool keeps_paths = resumes && has_batches;
  if (!settings.variables.empty() && (has_batches || has_stopped))
    SayEnvironment(state, settings.variables, keeps_paths);

  std::vector<std::string> variables = ProcessVariables();
  if (keeps_paths) {
    std::erase_if(variables, IsSearchPath);
    std::ranges::copy_if(settings.variables, std::back_inserter(variables), IsSearchPath);
  } else {
    settings.variables = EntriesToStore(variables);
  }
  // A relative path in a setup or a tool begins where the user has typed it.
  const bool keeps_directory = (keeps_paths || (resumes && !settings.worker.empty())) &&
                               typed.settings.worker.empty() && !typed.jobs.has_value();
  if (std::error_code error; !keeps_directory)
    settings.directory = std::filesystem::current_path(error).string();
  return {variables, settings.directory};
}

void AdoptEnvironment(const std::vector<fleet::RecordedProcess>& running,
                      fleet::ClusterSettings& settings) {
  for (const fleet::RecordedProcess& process : running) {
    if (!settings.variables.empty()) return;
    if (!process.IsWorker() && process.name != fleet::kAllocate) continue;
    if (const auto environment = fleet::ReadPartEnvironment(process)) {
      settings.variables = EntriesToStore(environment->variables);
      settings.directory = environment->directory;
    }
  }
}

}  // namespace fanmill::cli
