#include "worker/process/slurm_step.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"

namespace fanmill {
namespace {

uint32_t NumberInVariable(const Variables& environment, const char* name) {
  uint32_t number = 0;
  return absl::SimpleAtoi(FindVariable(environment, name).value_or(""), &number) ? number : 0;
}

}  // namespace

std::optional<Duration> JobTimeLeft(const Variables& environment, int64_t unix_s) {
  constexpr int64_t kSecondsMax = int64_t{10} * 366 * 24 * 3600;
  std::optional<Duration> least;
  for (const char* name : {"FANMILL_JOB_END_TIME", "SLURM_JOB_END_TIME"}) {
    int64_t end = 0;
    if (!absl::SimpleAtoi(FindVariable(environment, name).value_or(""), &end) || end <= 0) continue;
    const Duration left = Seconds(std::clamp<int64_t>(end - unix_s, 0, kSecondsMax));
    if (least <= Duration{0} || (left > Duration{0} && left < least)) least = left;
  }
  return least;
}

bool IsInJob(const Variables& environment) {
  constexpr const char* kNames[] = {"FANMILL_JOB_ID", "SLURM_JOB_ID", "SGE_JOB_SPOOL_DIR",
                                    "_CONDOR_JOB_AD", "PBS_JOBID",    "LSB_JOBID"};
  return std::ranges::any_of(
      kNames, [&](const char* name) { return FindVariable(environment, name).has_value(); });
}

uint64_t JobDiskBytes(const Variables& environment) {
  const uint64_t mib = NumberInVariable(environment, "FANMILL_JOB_DISK_MIB");
  return mib > 0 ? mib << 20 : UINT64_MAX;
}

uint32_t JobGpus(const Variables& environment) {
  return NumberInVariable(environment, "FANMILL_JOB_GPUS");
}

// The list "2(x3),1" means that three hosts have two processes each, and the fourth has one.
uint32_t SlurmTasksOnHost(const Variables& environment) {
  uint32_t host = 0;
  if (!absl::SimpleAtoi(FindVariable(environment, "SLURM_NODEID").value_or(""), &host)) return 1;
  const std::string list = FindVariable(environment, "SLURM_STEP_TASKS_PER_NODE").value_or("");
  for (const std::string& part : std::vector<std::string>(absl::StrSplit(list, ','))) {
    const std::pair<std::string, std::string> texts =
        absl::StrSplit(part, absl::ByAnyChar("(x)"), absl::SkipEmpty());
    uint32_t tasks = 0;
    uint32_t hosts = 1;
    if (!absl::SimpleAtoi(texts.first, &tasks)) break;
    if (!texts.second.empty() && !absl::SimpleAtoi(texts.second, &hosts)) break;
    if (host < hosts) return std::max(tasks, 1u);
    host -= hosts;
  }
  return 1;
}

// By default, each process sees all GPUs of the step. With the binding per_task, which
// --gpus-per-task implies, each has its own. Slurm 22.05 puts the step's binding into
// SLURMD_TRES_BIND. It sets the other two variables only for the options of sbatch and salloc.
bool SharesSlurmGpus(const Variables& environment) {
  if (FindVariable(environment, "SLURM_LOCALID").value_or("0") == "0") return false;
  for (const char* name : {"SLURMD_TRES_BIND", "SLURM_GPU_BIND"}) {
    const std::optional<std::string> binding = FindVariable(environment, name);
    if (binding.has_value()) return !absl::StrContains(*binding, "per_task:");
  }
  return !FindVariable(environment, "SLURM_GPUS_PER_TASK").has_value();
}

}  // namespace fanmill
