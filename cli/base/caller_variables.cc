#include "cli/base/caller_variables.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "absl/strings/str_join.h"
#include "lib/core/gpu_names.h"

namespace fanmill::cli {
namespace {

constexpr std::string_view kLocalPrefixes[] = {
    "HOME=", "HOSTNAME=", "DISPLAY=", "TMPDIR=", "PWD=", "SSH_", "XDG_", "FANMILL_"};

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

bool IsSetByWorker(std::string_view entry, const v1::Needs& needs) {
  if (entry.starts_with("OMP_NUM_THREADS=")) return needs.cpus() != 0;
  return !needs.items().empty() && IsGpuVariable(entry);
}

// An empty list hides all GPUs on any host.
bool IsWeakVariable(std::string_view entry) {
  return entry.starts_with("SLURM_") || entry.starts_with("SLURMD_") ||
         (IsGpuVariable(entry) && !entry.ends_with('='));
}

}  // namespace fanmill::cli
