#include "slurm/sbatch/variables.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "fleet/jobs/search_path.h"
#include "lib/client/own_secrets.h"
#include "lib/client/own_variables.h"
#include "lib/command/caller_variables.h"
#include "lib/command/shell_quote.h"
#include "lib/command/task_environment.h"
#include "lib/core/gpu_names.h"
#include "lib/core/secrets.h"
#include "lib/os/process.h"
#include "lib/os/subprocess.h"
#include "lib/os/user.h"
#include "lib/os/variables_file.h"

namespace fanmill::slurm {
namespace {

// A job does not pass its default of OMP_NUM_THREADS on to the jobs that it submits.
constexpr char kDefaultThreads[] = "FANMILL_SLURM_THREADS";

std::pair<std::string, std::string> NameAndValue(const std::string& entry) {
  return absl::StrSplit(entry, absl::MaxSplits('=', 1));
}

bool IsOfSlurm(const std::string& name) {
  return name.starts_with("SLURM_") || name.starts_with("SLURMD_");
}

// Returns true if the variable describes the job that calls sbatch. A real Slurm sets too many
// names to list them.
bool DescribesCallingJob(const std::string& name) {
  constexpr const char* kSetByFanmill[] = {
      "ARRAY_", "CLUSTER_NAME",  "CONF",     "CPUS_",   "EXPORT_ENV", "GPUS",
      "GTIDS",  "HINT",          "THREADS_", "JOB",     "LOCALID",    "MEM_PER_",
      "NNODES", "NODE",          "NPROCS",   "NTASKS",  "OPEN_MODE",  "OVERCOMMIT",
      "PROCID", "RESTART_COUNT", "STEP",     "SUBMIT_", "TASK"};
  if (!IsOfSlurm(name) || OwnVariable("SLURM_JOB_ID").empty()) return false;
  if (OwnVariable("FANMILL_SLURM_PATH").empty() || name.starts_with("SLURMD_")) return true;
  return std::ranges::any_of(kSetByFanmill, [&name](const char* start) {
    return name.starts_with(absl::StrCat("SLURM_", start));
  });
}

// A comma within quotes does not split. As in Slurm, the quotes stay.
Words ExportedItems(const std::string& list) {
  Words items(1);
  char quote = 0;
  for (const char next : list) {
    if (next == quote) {
      quote = 0;
    } else if (quote == 0 && (next == '"' || next == '\'')) {
      quote = next;
    }
    if (next == ',' && quote == 0) {
      items.emplace_back();
    } else {
      items.back() += next;
    }
  }
  return items;
}

// Returns the caller's variables, and names its secrets in the spec.
Variables CallerVariables(client::Cluster& cluster, Request& job) {
  client::AddCallerSecrets(job.spec);
  pb::Needs needs;
  *needs.mutable_items() = job.spec.needs().items();
  Variables variables;
  const Words own = client::VariablesToSend(cluster, job.spec, job.script.text);
  for (const std::string& entry : VariablesForTask(own, needs, {})) {
    if (DescribesCallingJob(entry) || entry == "OMP_NUM_THREADS=" + OwnVariable(kDefaultThreads))
      continue;
    if (IsGpuVariable(entry) && !entry.ends_with('=')) continue;  // The job does not hold them.
    variables.insert(NameAndValue(entry));
  }
  // The hosts of a job share the caller's folders.
  for (const char* kind : {"CACHE", "CONFIG", "DATA", "STATE"}) {
    const std::string name = absl::StrCat("XDG_", kind, "_HOME");
    if (const char* value = std::getenv(name.c_str())) variables[name] = value;
  }
  return variables;
}

Variables UnnamedVariables(client::Cluster& cluster, Request& job) {
  Variables variables;
  if (ExportsAll(job.options)) variables = CallerVariables(cluster, job);
  // As in Slurm, these travel in any case.
  for (const std::string& entry : ProcessVariables()) {
    if (IsOfSlurm(entry) && !DescribesCallingJob(entry)) variables.insert(NameAndValue(entry));
  }
  return variables;
}

Variables VariablesOfExport(const Request& job) {
  Variables variables;
  for (const std::string& item : ExportedItems(job.options.Last("export").value_or("ALL"))) {
    const auto [name, value] = NameAndValue(item);
    if (name.empty() || SetsSecret(name + "=", job.spec)) continue;
    if (name != item) {
      variables[name] = value;
    } else if (const char* own = std::getenv(name.c_str())) {
      variables[name] = own;
    }
  }
  return variables;
}

// A login shell resets PATH on many systems.
bool MayResetPath(const std::string& script) {
  const std::string first = script.substr(0, script.find('\n'));
  if (!absl::StrContains(first, "bash")) return false;
  const Words lines = absl::StrSplit(script, '\n');
  return IsLoginShell(script) || std::ranges::any_of(lines, [](const std::string& line) {
           return absl::StrContains(line, "/etc/profile") ||
                  (absl::StrContains(" " + line, " PATH=") && absl::StrContains(line, "/bin") &&
                   line.find("PATH") == line.rfind("PATH"));
         });
}

// Functions outlast a new PATH. With them, `kill $!` after `srun &` reaches only a subshell, so the
// end of that subshell sends SIGTERM to the command.
void AddCommandFunctions(Variables& variables) {
  constexpr char kBody[] = R"(() {
if [ $BASHPID != $$ ] && setpriv --pdeathsig TERM true 2>/dev/null; then
  PATH=$FANMILL_SLURM_PATH:$PATH setpriv --pdeathsig TERM "$FUNCNAME" "$@"
else
  PATH=$FANMILL_SLURM_PATH:$PATH command "$FUNCNAME" "$@"
fi
})";
  for (const CommandRow& command : AllCommands())
    variables[absl::StrCat("BASH_FUNC_", command.name, "%%")] = kBody;
}

Variables ArrayVariables(const Array& array) {
  const std::vector<uint32_t>& indexes = array.indexes;
  if (indexes.empty()) return {};
  // Slurm takes the first step that the list names.
  const size_t colon = array.text.find(':');
  const auto step =
      colon == std::string::npos ? 1 : std::strtol(&array.text[colon + 1], nullptr, 10);
  return {{"SLURM_ARRAY_TASK_COUNT", absl::StrCat(indexes.size())},
          {"SLURM_ARRAY_TASK_MIN", absl::StrCat(indexes.front())},
          {"SLURM_ARRAY_TASK_MAX", absl::StrCat(indexes.back())},
          {"SLURM_ARRAY_TASK_STEP", absl::StrCat(step)}};
}

Variables SlurmVariables(const Request& job) {
  std::error_code error;
  Variables variables = {
      {"SLURM_JOB_NAME", job.spec.job().name()},
      {"SLURM_SUBMIT_DIR", std::filesystem::current_path(error)},
      {"SLURM_SUBMIT_HOST", HostName()},
      {"SLURM_JOB_USER", LoginName()},
      {"SLURM_JOB_UID", absl::StrCat(getuid())},
      {"SLURM_JOB_GID", absl::StrCat(getgid())},
      {"SLURM_CLUSTER_NAME", "fanmill"},
      {"SLURM_JOB_PARTITION", "fanmill"},
      {"SLURM_NNODES", "1"},
      {"SLURM_JOB_NUM_NODES", "1"},
      {"SLURM_PROCID", "0"},
      {"SLURM_LOCALID", "0"},
      {"SLURM_NODEID", "0"},
      {"SLURM_GTIDS", "0"},
      {"ENVIRONMENT", "BATCH"},
      {"SLURM_CONF", "/dev/null"}};  // A real Slurm's commands fail without their configuration.
  const Variables copied = {{"account", "SLURM_JOB_ACCOUNT"},
                            {"dependency", "SLURM_JOB_DEPENDENCY"},
                            {"export", "SLURM_EXPORT_ENV"},
                            {"hint", "SLURM_HINT"},
                            {"ntasks-per-core", "SLURM_NTASKS_PER_CORE"},
                            {"ntasks-per-socket", "SLURM_NTASKS_PER_SOCKET"},
                            {"threads-per-core", "SLURM_THREADS_PER_CORE"},
                            {"partition", "SLURM_JOB_PARTITION"},
                            {"qos", "SLURM_JOB_QOS"}};
  for (const auto& [option, name] : copied) {
    const std::string value = job.options.Last(option).value_or("");
    if (!value.empty() && !(option == "export" && absl::EqualsIgnoreCase(value, "ALL")))
      variables[name] = value;
  }
  if (job.options.Last("hint").value_or("multithread") != "multithread")
    variables.emplace("SLURM_THREADS_PER_CORE", "1");
  if (const auto mode = job.options.Last("open-mode"))
    variables["SLURM_OPEN_MODE"] = absl::AsciiStrToLower(mode->substr(0, 1));
  variables.merge(Variables(job.resources.variables));
  variables.merge(ArrayVariables(job.array));
  return variables;
}

}  // namespace

Variables AddVariables(client::Cluster& cluster, Request& job) {
  Variables unnamed = UnnamedVariables(cluster, job);
  Variables sent = VariablesOfExport(job);
  const std::string threads = absl::StrCat(job.resources.threads);
  if (!unnamed.contains("OMP_NUM_THREADS") && sent.emplace("OMP_NUM_THREADS", threads).second)
    sent[kDefaultThreads] = threads;
  // The shell keeps this name of the job's folder only if it is right.
  sent.emplace("PWD", OwnVariable("PWD"));
  // `scontrol show job` prints it.
  sent["FANMILL_SLURM_SCRIPT"] = job.script.path.empty() ? "(null)" : job.script.path;
  if (sent.contains("PATH")) sent["PATH"] = fleet::WithoutAsSlurm(sent["PATH"]);
  if (MayResetPath(job.script.text)) AddCommandFunctions(sent);

  // The start of the job unsets all variables of Slurm, so these take another way.
  Variables own = SlurmVariables(job);
  std::string exports;
  for (const auto& [name, value] : sent) {
    if (IsOfSlurm(name) && IsPlainVariable(name)) {
      own.emplace(name, value);
    } else {
      job.spec.add_env(absl::StrCat(name, "=", value));
    }
  }
  for (const auto& [name, value] : unnamed) {
    if (IsOfSlurm(name) && IsPlainVariable(name)) {
      if (!SetsSecret(name, job.spec))
        absl::StrAppend(&exports, "export ", name, "=", ShellQuote(value), "\n");
    } else {
      job.caller_env.push_back(absl::StrCat(name, "=", value));
    }
  }
  if (!ExportsAll(job.options)) job.spec.add_env(kLoginOnlyEntry);
  if (!exports.empty()) job.caller_env.push_back("FANMILL_SLURM_EXPORTS=" + exports);
  return own;
}

bool ExportsAll(const Options& options) {
  const auto is_all = [](const std::string& item) { return absl::EqualsIgnoreCase(item, "ALL"); };
  return std::ranges::any_of(ExportedItems(options.Last("export").value_or("ALL")), is_all);
}

bool IsLoginShell(const std::string& script) {
  const std::string first = script.substr(0, script.find('\n'));
  const size_t shell = first.find("bash");
  return shell != std::string::npos && first.find('l', shell) != std::string::npos;
}

bool IsPlainVariable(const std::string& entry) {
  return IsNameOfVariable(NameAndValue(entry).first);
}

}  // namespace fanmill::slurm
