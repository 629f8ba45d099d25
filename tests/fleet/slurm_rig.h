// Runs the scheduler script for Slurm. Other scripts take the place of Slurm's commands.
#ifndef FANMILL_TESTS_FLEET_SLURM_RIG_H_
#define FANMILL_TESTS_FLEET_SLURM_RIG_H_

#include <cstdlib>
#include <filesystem>
#include <string>

#include "fleet/jobs/scheduler.h"
#include "lib/command/shell_quote.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fleet {

struct SlurmRig {
  // Each command warns, as those of Slurm do about an old slurm.conf.
  void Mock(const std::string& name, const std::string& script) const {
    WriteFile(dir / name, "#!/bin/sh\ncd " + ShellQuote(dir / ".") + "\necho \"$*\" >>calls" +
                              "\necho 'error: Ignoring ControlMachine' >&2\n" + script + "\n");
    std::filesystem::permissions(dir / name, std::filesystem::perms::owner_all);
  }

  Scheduler Slurm(JobPlan plan = {}) const {
    Mock("sinfo", "echo 'CLUSTER: a'; echo 127.0.1.1");
    plan.cluster = "c";
    plan.shared = dir / "100%";
    plan.directory = dir / "deleted";
    plan.variables.push_back("PATH=" + (dir / ".") + ":" + std::getenv("PATH"));
    std::filesystem::create_directories(plan.JobFolder());
    return Scheduler(plan);
  }

  const TempDir dir;
};

// Returns the job for this line of squeue.
inline Job SlurmJobOf(const std::string& id, const std::string& state,
                      const std::string& reason = "") {
  const SlurmRig rig;
  rig.Mock("squeue", "echo '" + id + "|" + state + "||" + reason + "'");
  return rig.Slurm().List().value().jobs.at(0);
}

}  // namespace fanmill::fleet

#endif  // FANMILL_TESTS_FLEET_SLURM_RIG_H_
