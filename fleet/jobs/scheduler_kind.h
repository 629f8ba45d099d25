// SchedulerKind: which scheduler a cluster uses, and the names that follow from that. Slurm has its
// own flag, keys and advice, and all other schedulers share theirs. Pure.
#ifndef FANMILL_FLEET_JOBS_SCHEDULER_KIND_H_
#define FANMILL_FLEET_JOBS_SCHEDULER_KIND_H_

#include <string>
#include <vector>

#include "lib/client/problem.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

// Returns the names of the scripts in fleet/schedulers/.
std::vector<std::string> ShippedSchedulers();

struct SchedulerKind {
  std::string name = "slurm";  // of a shipped script, or the full path of a site's script
  bool is_slurm_copy = false;

  bool IsSlurm() const { return name == "slurm" || is_slurm_copy; }
  // Returns the text of the shipped script, or null for a site's script.
  const char* Script() const;
  std::string Title() const;  // "Grid Engine", or the name of the site's file
  // Returns the word that starts JSON fields, causes and file names.
  std::string Key() const { return IsSlurm() ? "slurm" : "scheduler"; }
  std::vector<std::string> Flag() const;  // {"--scheduler", "pbs"}
  std::string Up() const;                 // "fanmill up --scheduler pbs"
  const char* OptionsText() const { return IsSlurm() ? "options for sbatch" : "options behind --"; }
  std::string WorkerOf(const std::string& job) const {
    return (IsSlurm() ? "slurm-" : "job-") + job;
  }
  // Returns how long a new job may be missing from the scheduler's list.
  Duration ListLag() const { return IsSlurm() ? Duration{0} : Seconds(15); }
  // Puts the key in front of the cause.
  Problem ProblemOf(const std::string& cause, const std::string& text,
                    const std::string& fix) const {
    return {Key() + "_" + cause, text, fix};
  }

  bool operator==(const SchedulerKind&) const = default;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_SCHEDULER_KIND_H_
