#include "cli/base/caller_variables.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/core/gpu_names.h"

namespace fanmill::cli {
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

}  // namespace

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

}  // namespace fanmill::cli
