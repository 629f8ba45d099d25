#include "lib/command/task_environment.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "lib/command/caller_variables.h"
#include "lib/command/confined_hint.h"
#include "lib/core/gpu_names.h"

namespace fanmill {
namespace {

using NameSet = std::set<std::string, std::less<>>;

constexpr const char* kSearchPaths[] = {
    "PATH",       "LD_LIBRARY_PATH", "LIBRARY_PATH", "CPATH",         "PKG_CONFIG_PATH",
    "MODULEPATH", "PYTHONPATH",      "PYTHONHOME",   "VIRTUAL_ENV",   "CONDA_PREFIX",
    "PERL5LIB",   "R_HOME",          "R_LIBS",       "R_LIBS_USER",   "JAVA_HOME",
    "CLASSPATH",  "NODE_PATH",       "RUBYLIB",      "JULIA_PROJECT", "MATLABPATH"};

// A confined task also gets these variables of its worker. None of them holds a token.
constexpr std::string_view kConfinedPrefixes[] = {"USER=",
                                                  "LOGNAME=",
                                                  "SHELL=",
                                                  "HOSTNAME=",
                                                  "LANG=",
                                                  "LANGUAGE=",
                                                  "LC_",
                                                  "TZ=",
                                                  "CUDA_HOME=",
                                                  "CUDA_PATH=",
                                                  "ROCM_PATH=",
                                                  "NVIDIA_VISIBLE_",
                                                  "CUDA_DEVICE_ORDER=",
                                                  "OMP_NUM_THREADS=",
                                                  "FANMILL_MARK_",
                                                  "FANMILL_JOB_",
                                                  "FANMILL_WORKER_IMAGE="};

NameSet NamesListedIn(const std::vector<std::string>& worker, const char* list) {
  const std::vector<std::string> names =
      absl::StrSplit(std::string(VariableValue(worker, list)), ' ', absl::SkipEmpty());
  return {names.begin(), names.end()};
}

}  // namespace

bool IsSearchPath(const std::string& entry) {
  return std::ranges::count(kSearchPaths, VariableName(entry)) > 0;
}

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

void AddConfinedVariables(const std::string& home, const std::string& path, v1::Spec& spec) {
  const auto others = std::exchange(*spec.mutable_env(), {});
  spec.add_env("HOME=" + home);
  spec.add_env("PATH=" + path);
  spec.add_env("FANMILL_CONFINED=" + ConfinedHint(spec.owner()));
  spec.add_env("FANMILL_CACHE=" + home + "/.cache/fanmill");
  spec.mutable_env()->MergeFrom(others);
}

std::vector<std::string> WorkerVariablesFor(const v1::Spec& spec, std::vector<std::string> worker) {
  if (spec.is_confined()) {
    const NameSet of_setup = NamesListedIn(worker, kSetupVariables);
    std::erase_if(worker, [&of_setup](const std::string& entry) {
      return !of_setup.contains(VariableName(entry)) && !IsGpuVariable(entry) &&
             !IsSearchPath(entry) && std::ranges::none_of(kConfinedPrefixes, [&entry](auto prefix) {
               return entry.starts_with(prefix);
             });
    });
    return worker;
  }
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
  if (spec.is_confined()) return {};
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
