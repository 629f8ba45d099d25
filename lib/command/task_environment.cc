#include "lib/command/task_environment.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "lib/command/caller_variables.h"
#include "lib/core/gpu_names.h"

namespace fanmill {
namespace {

using NameSet = std::set<std::string, std::less<>>;

NameSet NamesListedIn(const std::vector<std::string>& worker, const char* list) {
  const std::vector<std::string> names =
      absl::StrSplit(std::string(VariableValue(worker, list)), ' ', absl::SkipEmpty());
  return {names.begin(), names.end()};
}

}  // namespace

void AddCallerVariables(const std::vector<std::string>& worker,
                        const std::vector<std::string>& hidden, v1::Spec& spec) {
  if (spec.caller_env().empty()) return;
  NameSet taken = NamesListedIn(worker, kSetupVariables);
  for (const std::string& entry : spec.env()) taken.emplace(VariableName(entry));
  v1::Software software = spec.software();
  const std::string image(VariableValue(worker, "FANMILL_WORKER_IMAGE"));
  if (!spec.has_software() && !image.empty()) {
    software.set_image(image);
    for (const std::string& entry : worker) taken.emplace(VariableName(entry));
  }
  std::vector<std::string> entries(spec.caller_env().begin(), spec.caller_env().end());
  // `sbatch` has already chosen them, by the rules of Slurm.
  if (!spec.has_job()) entries = VariablesForTask(entries, spec.needs(), software);
  const auto named = std::exchange(*spec.mutable_env(), {});
  for (const std::string& entry : entries) {
    if (taken.contains(VariableName(entry)) || std::ranges::count(hidden, entry) > 0) continue;
    spec.add_env(entry);
    if (IsWeakVariable(entry)) spec.add_weak_env(entry);
    if (spec.has_software() && !IsGpuVariable(entry))
      spec.add_weak_env(std::string(VariableName(entry)));
  }
  spec.mutable_env()->MergeFrom(named);
}

std::vector<std::string> WorkerVariablesFor(const v1::Spec& spec, std::vector<std::string> worker) {
  const bool is_login_only = std::ranges::count(spec.env(), kLoginOnlyEntry) > 0;
  const bool is_whole =
      is_login_only || std::ranges::count(spec.caller_env(), "PATH", VariableName) > 0;
  const bool is_in_image = !VariableValue(worker, "FANMILL_WORKER_IMAGE").empty();
  NameSet replaced = is_whole && !is_in_image ? NamesListedIn(worker, kShellVariables) : NameSet();
  for (const std::string& name : NamesListedIn(worker, kSetupVariables)) replaced.erase(name);
  for (const char* name : {"PATH", "USER", "LOGNAME", "SHELL", "LANG"}) {
    if (is_login_only) replaced.erase(name);
  }
  std::erase_if(worker, [&replaced](const std::string& entry) {
    const std::string_view name = VariableName(entry);
    // A task may start a worker, which these lists would not describe.
    if (name == kShellVariables || name == kSetupVariables) return true;
    // The lists of GPUs are a part of the worker's offer.
    return replaced.contains(name) && VariableForTask(entry).has_value() && !IsGpuVariable(entry) &&
           !IsWeakVariable(entry);
  });
  return worker;
}

std::vector<std::string> CallerFoldersFor(const v1::Spec& spec,
                                          const std::vector<std::string>& worker, bool is_in_job) {
  const NameSet of_shell = is_in_job ? NameSet() : NamesListedIn(worker, kShellVariables);
  const NameSet of_setup = NamesListedIn(worker, kSetupVariables);
  std::vector<std::string> folders;
  for (const std::string& entry : spec.caller_env()) {
    const std::string_view name = VariableName(entry);
    if (name != "TMPDIR" && !(name.starts_with("XDG_") && name.ends_with("_HOME"))) continue;
    const bool is_free = VariableValue(worker, name).empty() || of_shell.contains(name);
    if (is_free && !of_setup.contains(name)) folders.push_back(entry);
  }
  return folders;
}

bool PrintsLog(const v1::Spec& spec, const std::vector<std::string>& argv) {
  if (spec.files().has_checkpoints()) return true;
  const bool is_exec = spec.packed() && spec.argv_size() == 1 && spec.argv(0) == "{}";
  const bool may_be_long = is_exec || !spec.needs().items().empty() || spec.timeout_us() != 0 ||
                           spec.timeout_percent() != 0;
  if (!may_be_long || spec.has_job() || spec.files().has_blocks()) return false;
  return std::ranges::none_of(argv, [](const std::string& word) {
    return absl::StrReplaceAll(word, {{"2>", ""}, {">&", ""}, {"||", ""}}).find_first_of(">|") !=
           std::string::npos;
  });
}

}  // namespace fanmill
