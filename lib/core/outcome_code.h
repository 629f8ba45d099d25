// TaskOutcome::code: an exit code or a signal, and above it the errno of what the host lacked for
// the task. Another host may have that, so it is no failure of the task. R114
#ifndef FANMILL_LIB_CORE_OUTCOME_CODE_H_
#define FANMILL_LIB_CORE_OUTCOME_CODE_H_

#include <cerrno>
#include <cstdint>

namespace fanmill {

inline constexpr int32_t kHostErrorUnit = 1 << 16;
// The exit code of a task that succeeded, but whose output the worker could not store (EX_IOERR).
inline constexpr int32_t kOutputLostCode = 74;

constexpr int32_t WithHostError(int32_t code, int32_t error) {
  return code + error * kHostErrorUnit;
}
constexpr int32_t CodeIn(int32_t outcome_code) { return outcome_code % kHostErrorUnit; }
constexpr uint32_t HostErrorIn(int32_t outcome_code) {
  return static_cast<uint32_t>(outcome_code / kHostErrorUnit);
}

// Returns true if an attempt with the status FAILED has run, and its host has lost its output. R147
constexpr bool IsOutputLost(uint32_t host_error) {
  return host_error == ENOSPC || host_error == EIO;
}

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_OUTCOME_CODE_H_
