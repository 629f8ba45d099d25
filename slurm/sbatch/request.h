// Checks the options of sbatch, and turns them into the settings of a batch. It needs no cluster.
#ifndef FANMILL_SLURM_SBATCH_REQUEST_H_
#define FANMILL_SLURM_SBATCH_REQUEST_H_

#include <string>

#include "absl/status/statusor.h"
#include "lib/client/status.h"
#include "slurm/base/array.h"
#include "slurm/sbatch/resources.h"

namespace fanmill::slurm {

struct Script {
  std::string name;  // It is the default name of the job.
  std::string text;
  std::string path = {};  // It is absolute, or empty for stdin and --wrap.
};

struct Request {
  Options options;  // of the script, the variables and the command line
  Script script;
  Resources resources = {};
  Array array = {};    // It is empty for a single job.
  pb::Spec spec = {};  // It lacks the command, the variables, the files and the order.
  Words notices = {};
  Words caller_env = {};  // the caller's variables that `--export` does not name
};

// The job gets at least `least`.
absl::StatusOr<Request> ReadRequest(const Options& typed, const Script& script,
                                    WorkerSize least = {});

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_SBATCH_REQUEST_H_
