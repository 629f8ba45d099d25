// A value with a special meaning in the messages between the session and the executor.
#ifndef FANMILL_WORKER_TOOL_SLOT_CODES_H_
#define FANMILL_WORKER_TOOL_SLOT_CODES_H_

#include <cstdint>

#include "proto/fanmill.pb.h"

namespace fanmill {

// The code of a CANCELLED task whose tool has to get one task at a time.
inline constexpr int32_t kTakesOneCode = -1;

// Returns true if a tool gets one task at a time, because each task has files of its own making.
inline bool SeparatesTasks(const v1::Files& files) {  // R184
  return !files.returned().empty() || !files.returned_failed().empty() || files.has_checkpoints();
}

}  // namespace fanmill

#endif  // FANMILL_WORKER_TOOL_SLOT_CODES_H_
