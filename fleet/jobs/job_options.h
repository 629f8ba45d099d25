// The options of `fanmill up` and `fanmill allocate` for workers that run as jobs.
#ifndef FANMILL_FLEET_JOBS_JOB_OPTIONS_H_
#define FANMILL_FLEET_JOBS_JOB_OPTIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "fleet/jobs/job_plan.h"
#include "lib/core/duration_text.h"
#include "lib/flags/command_spec.h"

namespace fanmill::cli {

struct JobOptions {
  bool slurm = false;
  std::string scheduler;
  std::string job_time;  // as typed
  std::string idle_time = FormatDuration(fleet::kIdleTimeDefault);
  uint32_t workers_max = fleet::kWorkersMaxDefault;
  std::string shared;
  std::vector<std::string> passed_on;  // the words behind --
  const CommandSpec* command = nullptr;

  // Adds --scheduler and the options that need it, to the group that `app` is at.
  void AddTo(CommandSpec& app);
  // Returns nothing without a scheduler. `slots`: of each worker; 0: not given.
  // Prints a notice for each setting that the jobs do not get.
  absl::StatusOr<std::optional<fleet::JobPlan>> Read(uint32_t slots,
                                                     const fleet::WorkerSettings& worker) const;
};

// Returns the error for a missing or too short --time.
absl::Status TimeNeededBy(const fleet::SchedulerKind& kind);
// Returns an error if the file cannot serve as a scheduler script.
absl::Status CheckScriptFile(const std::string& path);

}  // namespace fanmill::cli

#endif  // FANMILL_FLEET_JOBS_JOB_OPTIONS_H_
