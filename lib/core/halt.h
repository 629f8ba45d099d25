// The rule of --halt: decides from the counts of a batch whether it stops early. R156
#ifndef FANMILL_LIB_CORE_HALT_H_
#define FANMILL_LIB_CORE_HALT_H_

#include <cstdint>
#include <optional>

#include "proto/fanmill.pb.h"

namespace fanmill {

// A percentage applies once this many tasks have ended in the way that the condition counts.
inline constexpr uint64_t kHaltPercentTasksMin = 3;

// Returns the reason if these counts meet the condition. An empty condition is never met.
std::optional<v1::Halted> CheckHalt(const v1::Halt& halt, uint64_t ok, uint64_t failed);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_HALT_H_
