// The values with a special meaning in the messages between the session and the executor.
#ifndef FANMILL_WORKER_TOOL_SLOT_CODES_H_
#define FANMILL_WORKER_TOOL_SLOT_CODES_H_

#include <cstdint>

namespace fanmill {

// The code of a CANCELLED task whose tool has to get one task at a time.
inline constexpr int32_t kTakesOneCode = -1;
// No task has this index. In ClearSlot.stop, it means that other slots are idle: the slot gives
// back the tasks behind the running one, but stops a tool only if that is worth a new start. R46
inline constexpr uint32_t kTakeBackIndex = UINT32_MAX;

}  // namespace fanmill

#endif  // FANMILL_WORKER_TOOL_SLOT_CODES_H_
