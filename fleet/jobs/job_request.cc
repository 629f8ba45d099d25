#include "fleet/jobs/job_request.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "fleet/jobs/demand.h"
#include "fleet/jobs/slurm_options.h"
#include "lib/command/shell_quote.h"
#include "lib/core/duration_text.h"
#include "lib/core/limits.h"
#include "lib/core/size_text.h"

namespace fanmill::fleet {
namespace {

constexpr uint64_t kWorkerMemoryMib = 256;  // for the worker itself and its spool

// A job may lack PATH and HOME. HTCondor sets thread counts for the whole job, and the worker sets
// OMP_NUM_THREADS for a task with --cpus; the libraries of the unset variables follow that one.
// A container may have no other program than the shell. The log is stderr.
constexpr char kPrepareJob[] = R"sh(export FANMILL_JOB_ID="$1"
fanmill_worker=${2:-$fanmill_worker} fanmill_key=${3:-$fanmill_key}
case $fanmill_key in [!/]*) fanmill_key=$PWD/$fanmill_key ;; esac
case $fanmill_worker in [!/]*) fanmill_worker=$PWD/$fanmill_worker fanmill_own=$PWD ;; esac
[ -z "$fanmill_own" ] || export FANMILL_CACHE="$PWD/cache"
[ -z "$fanmill_own" ] || [ ! -f remote-env ] || (umask 077; printf '%s\n' "$PWD/remote-env" >remote-env.path)
case $(export -p) in *' PATH='*) ;; *) export PATH="${fanmill_PATH:+$fanmill_PATH:}$PATH" ;; esac
[ -d "$fanmill_HOME" ] || fanmill_HOME=$PWD
export HOME="${HOME:-$fanmill_HOME}"
if [ -n "$OMP_NUM_THREADS" ]; then
  OMP_NUM_THREADS=1
  unset OMP_THREAD_LIMIT MKL_NUM_THREADS OPENBLAS_NUM_THREADS NUMEXPR_NUM_THREADS
  for fanmill_name in CUBACORES GOMAXPROCS JULIA_NUM_THREADS PYTHON_CPU_COUNT ROOT_MAX_THREADS \
    TF_LOOP_PARALLEL_ITERATIONS TF_NUM_THREADS; do eval "$fanmill_name=$fanmill_threads"; done
fi
[ "$fanmill_seconds" != 0 ] && fanmill_now=$(date +%s 2>/dev/null) &&
  export FANMILL_JOB_END_TIME=$((fanmill_now + fanmill_seconds))
cd "$fanmill_directory" 2>/dev/null
exec >&2
read -r fanmill_node 2>/dev/null </proc/sys/kernel/hostname && echo "level=info event=node text=\"$fanmill_node\""
)sh";
// The setup uses up time too, and Slurm sets the end of the job only from version 23.02 on.
constexpr char kPrepareSlurmJob[] =
    "export SLURM_JOB_END_TIME=\"${SLURM_JOB_END_TIME:-$(($(date +%s) + fanmill_seconds))}\"\n";
// The setup runs in a login shell, and Debian's /etc/profile replaces PATH. The job's PATH then
// returns, behind the new folders that the profiles have put first.
constexpr char kSaveJobPath[] = "export fanmill_path=\"$PATH\"\n";
constexpr char kRestoreJobPath[] = R"sh(case :$PATH: in *:"$fanmill_path":*) ;; *) PATH=$(
  set -f; IFS=:
  for folder in $PATH; do
    case :$fanmill_path: in *:"$folder":*) break ;; esac
    printf %s: "$folder"
  done)$fanmill_path:$PATH ;;
esac
unset fanmill_path
)sh";

SbatchChoices ChoicesOf(const JobPlan& plan) {
  return plan.kind.IsSlurm() ? SbatchChoicesIn(plan.options, plan.variables) : SbatchChoices();
}

// Returns the CPUs that Fanmill requests for a job, or 0 if it leaves them to the user or to Slurm.
uint32_t CpusToRequest(const JobPlan& plan, const SbatchChoices& choices, const JobShape& shape,
                       uint32_t tasks) {
  const bool has_gpus = shape.gpus > 0 || choices.has_gpus;
  if (choices.has_cpus_per_gpu && has_gpus) return 0;
  if (shape.IsPlain()) return std::max(plan.slots, plan.kind.IsSlurm() ? 0u : 1u);
  return choices.has_cpus ? 0 : shape.cpus * tasks;
}

// Returns the worker's options in the syntax of the shell. Between SIGTERM and SIGKILL, Slurm waits
// 30 s, and PBS and LSF wait 10 s. A scheduler script that allows more states that in a variable.
std::string WorkerOptionsOf(const JobPlan& plan, const JobRequest& job, uint64_t memory_bytes) {
  const bool is_slurm = plan.kind.IsSlurm();
  std::string text =
      absl::StrCat(" --idle-timeout ", FormatDuration(plan.idle_time),
                   " --controller-timeout 10m --drain-timeout \"${FANMILL_JOB_DRAIN_SECONDS:-",
                   is_slurm ? 10 : 5, "}s\"");
  if (plan.job_time > Duration{0}) {
    absl::StrAppend(&text, " --lifetime ", FormatDuration(plan.job_time - kLastMinutes),
                    " --time-limit ", FormatDuration(plan.job_time));
  }
  text += " --key \"$fanmill_key\"";
  for (const auto& [name, value] : plan.worker.options)
    text += " " + ShellQuote(std::vector{name, value});
  // Only under Slurm does the worker find the resources of its job by itself.
  if (!is_slurm) {
    absl::StrAppend(&text, " --memory ", memory_bytes == 0 ? "0" : FormatSize(memory_bytes),
                    job.gpus > 0 ? " --offer gpu=auto" : "",
                    plan.worker.ValuesOf("--spill-dir").empty()
                        ? " ${fanmill_own:+\"--spill-dir=$fanmill_own\"}"
                        : "");
  }
  // Slurm may give a job more processors than it requested, such as whole cores.
  const std::string slots = is_slurm && plan.slots == 0
                                ? "\"$SLURM_CPUS_ON_NODE\""
                                : absl::StrCat(job.cpus > 0 ? job.cpus : plan.slots);
  return absl::StrCat(text, " --slots ", slots, " --name \"", plan.kind.WorkerOf("$1"), "\"");
}

}  // namespace

uint32_t SlotsPerJob(const JobPlan& plan) {
  return std::min(plan.slots > 0 ? plan.slots : ChoicesOf(plan).cpus, kSlotsPerWorkerMax);
}

uint32_t TasksPerJob(const JobPlan& plan, const JobShape& shape) {
  const uint32_t slots = SlotsPerJob(plan);
  if (shape.shares > 1 && !ChoicesOf(plan).has_gpus) return shape.TasksPerGpu(slots);
  return std::max(slots / shape.cpus, shape.TasksPerGpu(slots));
}

JobRequest RequestOf(const JobPlan& plan, const std::string& controller, const std::string& program,
                     const JobShape& shape, uint32_t tasks) {
  const SbatchChoices choices = ChoicesOf(plan);
  const uint64_t memory_bytes = choices.has_memory ? 0 : shape.memory_bytes * tasks;
  JobRequest job;
  job.cpus = CpusToRequest(plan, choices, shape, tasks);
  if (memory_bytes > 0) job.memory_mib = ((memory_bytes + (1 << 20) - 1) >> 20) + kWorkerMemoryMib;
  if (!choices.has_gpus) job.gpus = (shape.gpus * tasks + shape.shares - 1) / shape.shares;
  if (plan.kind.IsSlurm() && !shape.IsPlain())
    job.options = {"--comment=" + shape.Comment(choices.comment)};
  job.program = program;
  job.script = "#!/bin/sh\n";
  // The prefix protects the variables that the tasks inherit.
  const auto set = [&job](const std::string& name, std::string_view value) {
    absl::StrAppend(&job.script, "fanmill_", name, "=", ShellQuote(value), "\n");
  };
  set("worker", program);
  set("key", plan.KeyFile());
  set("directory", plan.directory);
  set("seconds", absl::StrCat(plan.job_time / Seconds(1)));
  set("threads", absl::StrCat(shape.cpus));
  for (const std::string& each : plan.variables) {
    if (each.starts_with("PATH=") || each.starts_with("HOME="))
      set(each.substr(0, 4), each.substr(5));
  }
  job.script += plan.kind.IsSlurm() ? kPrepareSlurmJob : kPrepareJob;
  // The number is no option, because the worker of an older image would refuse that.
  if (job.gpus > 0) absl::StrAppend(&job.script, "export FANMILL_JOB_GPUS=", job.gpus, "\n");
  if (!plan.worker.setup.empty()) job.script += kSaveJobPath;
  // The worker takes the place of the shell, so that it receives the scheduler's signals.
  absl::StrAppend(&job.script, "exec ",
                  ShellQuote(WithSettings({}, {plan.worker.setup, {}}, kRestoreJobPath)),
                  " \"$fanmill_worker\" --controller ", ShellQuote(std::string_view(controller)),
                  WorkerOptionsOf(plan, job, memory_bytes), "\n");
  return job;
}

}  // namespace fanmill::fleet
