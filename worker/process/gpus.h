// Decides which GPUs a worker offers, and which variables give some of them to a task. Without
// --offer, it offers only the GPUs that were assigned to it: others may belong to other users. R164
#ifndef FANMILL_WORKER_PROCESS_GPUS_H_
#define FANMILL_WORKER_PROCESS_GPUS_H_

#include <vector>

#include "absl/status/status.h"
#include "lib/core/resources.h"
#include "worker/process/variables.h"

namespace fanmill {

inline constexpr char kGpuResource[] = "gpu";
inline constexpr char kCudaVariable[] = "CUDA_VISIBLE_DEVICES";
inline constexpr char kRocrVariable[] = "ROCR_VISIBLE_DEVICES";

// Returns the variables that select GPUs for the tasks of a worker with this environment.
std::vector<const char*> GpuVariables(const Variables& environment);

// Adds the assigned GPUs if `resources` does not mention "gpu". Replaces "gpu=auto" with the GPUs
// that nvidia-smi lists; an error names --offer. REQUIRES: no other thread waits for children.
absl::Status DetectGpus(const Variables& environment, Resources& resources);

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_GPUS_H_
