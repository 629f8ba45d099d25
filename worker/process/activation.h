// Activation: how a task starts in the software of its batch. R209
#ifndef FANMILL_WORKER_PROCESS_ACTIVATION_H_
#define FANMILL_WORKER_PROCESS_ACTIVATION_H_

#include <string>
#include <vector>

#include "worker/process/variables.h"

namespace fanmill {

struct Activation {
  // These entries win over those of the worker and the batch. A name without "=" removes a
  // variable.
  Variables env = {};
  std::vector<std::string> words = {};  // They precede the command.
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_ACTIVATION_H_
