// Works out what a job needs on its one host, from the options of sbatch.
#ifndef FANMILL_SLURM_SBATCH_RESOURCES_H_
#define FANMILL_SLURM_SBATCH_RESOURCES_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "slurm/base/options.h"

namespace fanmill::slurm {

inline constexpr char kOneHostText[] =
    "a job of Fanmill runs on one host; for several hosts, use fanmill exec --nodes N COMMAND";

struct Resources {
  uint64_t cpus = 1;
  uint64_t threads = 1;     // of each task
  uint64_t memory_mib = 0;  // 0: no limit
  uint64_t gpus = 0;
  uint64_t asked_gpus = 0;  // An exclusive job may get more.
  uint64_t gres_gpus = 0;   // by --gres
  std::string gpu_type;
  Variables variables;  // They describe all this to the job.
};

// The size of a worker, all of which an exclusive job gets.
struct WorkerSize {
  uint32_t cpus = 1;
  uint32_t gpus = 0;
};

bool IsExclusive(const Options& options);

absl::StatusOr<Resources> ReadResources(const Options& options, WorkerSize least);

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_SBATCH_RESOURCES_H_
