#include "slurm/outside_job.h"

#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "fleet/jobs/search_path.h"
#include "lib/core/status_macros.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"
#include "slurm/base/host_names.h"
#include "slurm/base/notice_detour.h"
#include "slurm/sbatch/request.h"
#include "slurm/sbatch/resources.h"

namespace fanmill::slurm {
namespace {

using enum Argument;

constexpr OptionRow kSrunAlone[] = {
    {"chdir", 'D', kRequired},
    {"cpus-per-task", 'c', kRequired},
    {"gpus", 'G', kRequired},
    {"gres", 0, kRequired},
    {"job-name", 'J', kRequired},
    {"mem", 0, kRequired},
    {"mem-per-cpu", 0, kRequired},
    {"nodelist", 'w', kRequired},
    {"nodes", 'N', kRequired, "SLURM_NNODES"},
    {"ntasks", 'n', kRequired, "SLURM_NTASKS"},
    {"quiet", 'Q'},
    {"time", 't', kRequired},
};
constexpr OptionRow kSrunAloneIgnored[] = {
    {"account", 'A', kRequired},
    {"partition", 'p', kRequired},
    {"qos", 'q', kRequired},
    {"unbuffered", 'u'},
};
constexpr CommandRow kSrunAloneCommand = {"srun", "", kSrunAlone, kSrunAloneIgnored};

absl::StatusOr<Options> OptionsOfLoneTask(Words words) {
  const absl::StatusOr<Options> typed = Options::Parse(kSrunAloneCommand, std::move(words));
  if (!typed.ok()) {
    const absl::string_view why = typed.status().message();
    return absl::Status(
        typed.status().code(),
        absl::StrCat(why.substr(0, why.find(';')),
                     " outside a job, where srun runs one task with fanmill exec; use sbatch"));
  }
  Options options = Options::FromVariables(kSrunAloneCommand);
  options.Append(*typed);
  if (const std::string count = options.Last("nodes").value_or("1"); count != "1")
    return InvalidValue("nodes", count, absl::StrCat("1, because ", kOneHostText));
  if (const std::string count = options.Last("ntasks").value_or("1"); count != "1")
    return InvalidValue("ntasks", count, "1 outside a job; sbatch starts several tasks");
  if (options.operands().empty()) return absl::InvalidArgumentError("COMMAND is missing");
  if (std::ranges::count(options.operands(), ":") > 0)
    return absl::InvalidArgumentError("Fanmill does not support ':' between several commands");
  return options;
}

absl::StatusOr<Words> ExecOptionsFor(const Options& options) {
  ASSIGN_OR_RETURN(Resources resources, ReadResources(options, {}));
  Words words = {"--ungroup", "--no-rerun", absl::StrCat("--cpus=", resources.cpus)};
  if (resources.memory_mib != 0)
    words.push_back(absl::StrCat("--memory=", resources.memory_mib, "M"));
  if (resources.gpus != 0) words.push_back(absl::StrCat("--need=gpu=", resources.gpus));
  if (!resources.gpu_type.empty()) cli::Say("the GPU type is ignored");
  if (options.Has("time")) {
    ASSIGN_OR_RETURN(const Request job, ReadRequest(options, {"srun", "#!/bin/sh\n"}));
    const uint32_t minutes = job.spec.job().limit_minutes();
    if (minutes != 0) words.push_back(absl::StrCat("--timeout=", minutes, "m"));
  }
  ASSIGN_OR_RETURN(const Words hosts, HostNamesIn(options.Last("nodelist").value_or("")));
  if (hosts.size() > 1) return InvalidValue("nodelist", absl::StrJoin(hosts, ","), "one host");
  if (!hosts.empty()) words.push_back("--on=" + hosts[0]);
  if (const auto name = options.Last("job-name")) words.push_back("--name=" + *name);
  if (const auto folder = options.Last("chdir")) words.push_back("--cwd=" + *folder);
  resources.variables.merge(Variables{{"SLURM_NTASKS", "1"},
                                      {"SLURM_NNODES", "1"},
                                      {"SLURM_PROCID", "0"},
                                      {"SLURM_LOCALID", "0"},
                                      {"SLURM_NODEID", "0"}});
  for (const auto& [name, value] : resources.variables)
    words.push_back(absl::StrCat("--env=", name, "=", value));
  return words;
}

// A terminal would make each command wait for Ctrl-D.
bool HasInput() {
  struct stat input = {};
  return fstat(STDIN_FILENO, &input) == 0 && (S_ISREG(input.st_mode) || S_ISFIFO(input.st_mode));
}

absl::Status Become(const std::string& program, const Words& words) {
  execv(program.c_str(), Pointers(words).data());
  return absl::NotFoundError(absl::StrCat("cannot run ", program, ": ", ErrorText(errno)));
}

}  // namespace

absl::Status SrunAlone(Words words, const cli::ClusterOptions& cluster, bool is_captured) {
  ASSIGN_OR_RETURN(const Options options, OptionsOfLoneTask(std::move(words)));
  ASSIGN_OR_RETURN(Words exec, ExecOptionsFor(options));
  exec.insert(exec.begin(), {"fanmill", "exec"});
  if (!cluster.controller.empty()) exec.push_back("--controller=" + cluster.controller);
  if (!cluster.key.empty()) exec.push_back("--key=" + cluster.key);
  if (cluster.insecure_network) exec.emplace_back("--insecure-network");
  if (HasInput()) exec.emplace_back("--stdin");
  exec.emplace_back("--");
  exec.insert(exec.end(), options.operands().begin(), options.operands().end());
  if (!options.Has("quiet")) {
    const NoticeDetour detour(is_captured);
    cli::Say(absl::StrCat("outside a job, srun runs fanmill exec, so the task has no job id",
                          HasInput() ? "; it starts after the end of stdin" : ""));
  }
  std::error_code error;
  return Become(std::filesystem::read_symlink("/proc/self/exe", error), exec);
}

absl::Status Salloc(Words words) {
  // The commands in the allocation have to reach that Slurm too.
  const std::string path = fleet::WithoutAsSlurm(OwnVariable("PATH"));
  const bool is_in_job = !OwnVariable("FANMILL_SLURM_SRUN").empty();
  for (const absl::string_view folder : absl::StrSplit(path, ':', absl::SkipEmpty())) {
    const std::string program = absl::StrCat(folder, "/salloc");
    if (is_in_job || access(program.c_str(), X_OK) != 0) continue;
    cli::Say(absl::StrCat("Fanmill has no salloc, so ", program,
                          " requests this allocation from the real Slurm"));
    SetOwnVariable("PATH=" + path);
    words.insert(words.begin(), "salloc");
    return Become(program, words);
  }
  return Refusal("Fanmill has no salloc; use sbatch, or srun for one command");
}

}  // namespace fanmill::slurm
