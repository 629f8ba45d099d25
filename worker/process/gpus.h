// Decides which GPUs a worker offers, and which variables give some of them to a task. Without
// --offer, it offers only the GPUs that were assigned to it: others may belong to other users. R164
#ifndef FANMILL_WORKER_PROCESS_GPUS_H_
#define FANMILL_WORKER_PROCESS_GPUS_H_

#include <string>

#include "absl/status/status.h"
#include "lib/core/gpu_names.h"
#include "lib/core/resources.h"
#include "lib/os/file.h"
#include "worker/process/variables.h"

namespace fanmill {

// Changes a task's variables so that each runtime shows it only the GPUs of the list. R165
void SelectGpus(const std::string& list, const Variables& worker, Variables& task);

// Adds the assigned GPUs if `resources` does not mention "gpu". Replaces "gpu=auto" with them, or
// with all that nvidia-smi lists if no variable assigns any, and then a GPU with its MIG instances.
// An error names --offer. REQUIRES: no other thread waits for children.
absl::Status DetectGpus(const Variables& environment, Resources& resources);

// The GPUs of a job for which no variable assigns any.
struct UnassignedGpus {
  std::string notice;    // is empty if the job sees only as many GPUs as it has requested
  FileDescriptor claim;  // keeps other such jobs from these GPUs while it is open
};

// Acts as DetectGpus, and also checks "gpu=auto" against the request of a job. Fails if another job
// has claimed the GPUs. Without nvidia-smi, a job for N GPUs offers those from 0 to N-1.
absl::Status DetectGpusOfWorker(const Variables& environment, Resources& resources,
                                UnassignedGpus& unassigned);

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_GPUS_H_
