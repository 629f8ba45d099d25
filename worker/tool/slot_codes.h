// A value with a special meaning in the messages between the session and the executor.
#ifndef FANMILL_WORKER_TOOL_SLOT_CODES_H_
#define FANMILL_WORKER_TOOL_SLOT_CODES_H_

#include <cstdint>

namespace fanmill {

// The code of a CANCELLED task whose tool has to get one task at a time.
inline constexpr int32_t kTakesOneCode = -1;

}  // namespace fanmill

#endif  // FANMILL_WORKER_TOOL_SLOT_CODES_H_
