// RunningAttempt: what the executor shows of a task with a process to the threads that save its
// snapshots. R292
#ifndef FANMILL_WORKER_EXEC_RUNNING_ATTEMPT_H_
#define FANMILL_WORKER_EXEC_RUNNING_ATTEMPT_H_

#include <array>
#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/core/local.h"

namespace fanmill {

// The end of an output is saved in parts of this size, so only its last part travels again.
inline constexpr uint64_t kSavedPartBytes = 16 << 10;

struct RunningAttempt {
  struct Stream {
    uint64_t size = 0;
    std::string end = {};  // It starts at a multiple of kSavedPartBytes.
  };

  uint32_t slot;
  uint32_t batch;
  TaskToRun task;                      // Its payload and its attachment are not valid.
  bool is_whole;                       // It has got no signal, and its first process lives.
  std::array<Stream, 2> streams = {};  // stdout and stderr
};

struct InspectAttempts {
  std::optional<uint32_t> slot = {};  // absent: all
  bool copies_output = false;
  std::shared_ptr<std::promise<std::vector<RunningAttempt>>> answer = {};
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_RUNNING_ATTEMPT_H_
