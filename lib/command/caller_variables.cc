#include "lib/command/caller_variables.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/core/gpu_names.h"

namespace fanmill {
namespace {

constexpr std::string_view kLocalPrefixes[] = {
    "HOME=", "HOSTNAME=", "DISPLAY=", "TMPDIR=", "PWD=", "SSH_", "XDG_", "FANMILL_"};
// An activation sets these, or they replace a part of an interpreter.
constexpr std::string_view kActivationPrefixes[] = {
    "CONDA_",  "_CONDA_",    "VIRTUAL_ENV",      "PYTHONHOME=", "PYTHONNOUSERSITE=",
    "R_HOME=", "JAVA_HOME=", "LD_LIBRARY_PATH=", "LD_PRELOAD="};
// Their absolute entries would hide the modules of an environment. An image has its own values.
constexpr std::string_view kModulePathPrefixes[] = {"PYTHONPATH=", "PERL5LIB=", "R_LIBS"};

bool NamesOtherEnvironment(const std::string& text, const std::string& own,
                           const std::vector<std::string>& all) {
  return std::ranges::any_of(all, [&](const std::string& entry) {
    if (!entry.starts_with("CONDA_PREFIX=/") && !entry.starts_with("VIRTUAL_ENV=/")) return false;
    const std::string folder = entry.substr(entry.find('/'));
    return folder != own && absl::StrContains(text + "/", folder + "/");
  });
}

// Splits at each space, except behind a backslash. The words keep their backslashes.
std::vector<std::string> MakeFlagsOf(std::string_view text) {
  std::vector<std::string> words(1);
  bool is_escaped = false;
  for (const char c : text) {
    if (c == ' ' && !is_escaped) {
      words.emplace_back();
    } else {
      words.back() += c;
    }
    is_escaped = c == '\\' && !is_escaped;
  }
  return words;
}

bool IsJobserverFlag(std::string_view word) { return word.starts_with("--jobserver-"); }

bool SetsFanmillAsShell(std::string_view word) {
  return (word.starts_with("SHELL=") || word.starts_with("SHELL:=")) &&
         (word.ends_with("=fanmill") || word.ends_with("/fanmill"));
}

// A make in the task cannot reach the caller's jobserver, and has only the task's slot. It runs its
// recipes itself: if it waited for further tasks, a few such makes could hold all slots for ever.
std::string MakeFlagsForTask(std::string_view text) {
  std::vector<std::string> words = MakeFlagsOf(text);
  const bool has_jobserver = std::ranges::any_of(words, IsJobserverFlag);
  const bool has_shell = std::ranges::any_of(words, SetsFanmillAsShell);
  std::erase_if(words, [&](std::string_view word) {
    return (has_jobserver && (IsJobserverFlag(word) || word.starts_with("-j"))) ||
           (has_shell && (SetsFanmillAsShell(word) || word.starts_with(".SHELLFLAGS")));
  });
  return absl::StrJoin(words, " ");
}

// The new task does not hold these GPUs. An empty list hides all GPUs, and stays.
bool NamesGpusOfCallingTask(const std::string& entry, const std::vector<std::string>& caller) {
  return IsGpuVariable(entry) && !entry.ends_with('=') &&
         !VariableValue(caller, "FANMILL_RESOURCE_GPU").empty();
}

// These would connect the new task to the gang of the calling part.
bool DescribesCallingPart(const std::string& entry, const std::vector<std::string>& caller) {
  constexpr std::string_view kPrefixes[] = {"PET_NODE_RANK=",
                                            "PET_NNODES=",
                                            "PET_MASTER_",
                                            "HYDRA_LAUNCHER",
                                            "HYDRA_HOST_FILE=",
                                            "HYDRA_ENV=none",
                                            "OMPI_MCA_plm_",
                                            "OMPI_MCA_orte_",
                                            "PRTE_MCA_plm_",
                                            "PRTE_MCA_prte_default_hostfile=",
                                            "PRTE_MCA_prte_leave_session_attached="};
  if (VariableValue(caller, "FANMILL_NODES").empty()) return false;
  return entry.ends_with("_SOCKET_IFNAME=" +
                         std::string(VariableValue(caller, "FANMILL_INTERFACE"))) ||
         std::ranges::any_of(kPrefixes, [&](auto prefix) { return entry.starts_with(prefix); });
}

}  // namespace

std::vector<std::string> VariablesForTask(const std::vector<std::string>& caller,
                                          const v1::Needs& needs, const v1::Software& software) {
  std::vector<std::string> context;  // The rules read only these, once for each entry.
  std::ranges::copy_if(caller, std::back_inserter(context), [](const std::string& entry) {
    return entry.starts_with("FANMILL_") || entry.starts_with("CONDA_PREFIX=") ||
           entry.starts_with("VIRTUAL_ENV=");
  });
  std::vector<std::string> entries;
  for (const std::string& entry : caller) {
    if (NamesGpusOfCallingTask(entry, context) || DescribesCallingPart(entry, context)) continue;
    std::optional<std::string> sent = VariableForTask(entry);
    if (sent.has_value()) sent = VariableWithSoftware(*sent, software, context);
    if (sent.has_value() && !IsSetByWorker(*sent, needs)) entries.push_back(*std::move(sent));
  }
  return entries;
}

std::optional<std::string> VariableForTask(std::string_view entry) {
  const size_t equals = entry.find('=');
  const auto starts = [entry](std::string_view prefix) { return entry.starts_with(prefix); };
  if (equals == 0 || equals == std::string_view::npos ||
      std::ranges::any_of(kLocalPrefixes, starts) || SetsFanmillAsShell(entry)) {
    return std::nullopt;
  }
  if (!starts("MAKEFLAGS=") && !starts("MFLAGS=")) return std::string(entry);
  return std::string(entry.substr(0, equals + 1)) + MakeFlagsForTask(entry.substr(equals + 1));
}

std::optional<std::string> VariableWithSoftware(const std::string& entry,
                                                const v1::Software& software,
                                                const std::vector<std::string>& all) {
  if (software.folder().empty() && software.image().empty()) return entry;
  const auto starts = [&entry](std::string_view prefix) { return entry.starts_with(prefix); };
  const bool names_modules = std::ranges::any_of(kModulePathPrefixes, starts);
  if (std::ranges::any_of(kActivationPrefixes, starts) ||
      ((names_modules || starts("PATH=")) && !software.image().empty()))
    return std::nullopt;
  const std::string name = entry.substr(0, entry.find('=') + 1);
  std::vector<std::string> parts = absl::StrSplit(entry.substr(name.size()), ':');
  const size_t erased = std::erase_if(parts, [&](const std::string& part) {
    return (names_modules && part.starts_with('/')) ||
           NamesOtherEnvironment(part, software.folder(), all);
  });
  if (parts.empty() || (erased > 0 && !names_modules && !name.ends_with("PATH=")))
    return std::nullopt;
  return name + absl::StrJoin(parts, ":");
}

bool IsSetByWorker(std::string_view entry, const v1::Needs& needs) {
  if (entry.starts_with("OMP_NUM_THREADS=")) return needs.cpus() != 0 || needs.pin();
  return !needs.items().empty() && IsGpuVariable(entry);
}

// An empty list hides all GPUs on any host.
bool IsWeakVariable(std::string_view entry) {
  return entry.starts_with("SLURM_") || entry.starts_with("SLURMD_") ||
         (IsGpuVariable(entry) && !entry.ends_with('='));
}

std::string_view VariableValue(const std::vector<std::string>& entries, std::string_view name) {
  for (const std::string_view entry : entries) {
    if (VariableName(entry) == name && entry != name) return entry.substr(name.size() + 1);
  }
  return "";
}

}  // namespace fanmill
