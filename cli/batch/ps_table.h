// Decides how `fanmill ps` prints tasks: as a table, or as a JSON object on each line. Both forms
// escape values and host names.
#ifndef FANMILL_CLI_BATCH_PS_TABLE_H_
#define FANMILL_CLI_BATCH_PS_TABLE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "lib/client/status.h"

namespace fanmill::cli {

// A named task that does not run.
struct IdleTask {
  enum State { kWaiting, kOk, kFailed, kCancelled, kStopping };
  struct Failure {
    pb::Status status;
    int32_t code;
    std::string items = {};
  };

  uint64_t number = 0;
  State state = kWaiting;
  std::optional<Failure> failure;  // for kFailed, if it is known
};

struct TaskList {
  google::protobuf::RepeatedPtrField<pb::ActiveTask> running;
  uint32_t batch = 0;                 // of the idle tasks
  std::map<uint64_t, IdleTask> idle;  // by position
  uint64_t omitted = 0;
};

// A wide table has the column ITEMS if a running task has items.
std::string TaskTable(const TaskList& list, bool is_wide = false);
std::string TaskJsonLines(const TaskList& list);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_PS_TABLE_H_
