// The user's settings for Slurm: times, options for sbatch, and variables. Each setting reaches the
// jobs, or the user gets a message. Pure.
#ifndef FANMILL_FLEET_JOBS_SLURM_OPTIONS_H_
#define FANMILL_FLEET_JOBS_SLURM_OPTIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

// Reads the forms of ParseDuration, days ("1d"), and Slurm's forms M:S, H:M:S, D-H, D-H:M and
// D-H:M:S. A bare number is seconds, as in all options of Fanmill; Slurm would read minutes.
std::optional<Duration> ParseSlurmTime(const std::string& text);

// Refuses options that Fanmill sets itself or cannot work with, and words that sbatch would take
// for its script. Reads the words as getopt_long does: "-Ot5", "--job=x", "--nodes 2".
absl::Status CheckSbatchOptions(const std::vector<std::string>& options);

// The user's own choices for the resources of a job. Fanmill then requests none of that kind,
// because sbatch refuses pairs such as --mem and --mem-per-cpu, and its options beat its variables.
struct SbatchChoices {
  bool has_cpus = false;
  bool has_cpus_per_gpu = false;
  bool has_memory = false;
  bool has_gpus = false;
  uint32_t cpus = 0;  // of --cpus-per-task; 0: not given
  std::string comment;
};
// `variables` are NAME=VALUE.
SbatchChoices SbatchChoicesIn(const std::vector<std::string>& options,
                              const std::vector<std::string>& variables);

struct SlurmVariables {
  std::vector<std::string> settings;  // NAME=VALUE, sorted
  std::vector<std::string> ignored;   // a sentence for each setting that the jobs do not get
};
// Selects the user's settings from `environment` (NAME=VALUE). The result has no credentials, and
// no variable of a job in which the caller runs.
absl::StatusOr<SlurmVariables> SlurmVariablesOf(const std::vector<std::string>& environment);

// Returns true if Slurm's commands must not inherit this variable. They get the recorded settings
// instead, so that the jobs do not depend on the shell that runs a later command. The GPUs of
// this machine are not those of a job.
bool IsWithheldFromSlurm(const std::string& name);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_SLURM_OPTIONS_H_
