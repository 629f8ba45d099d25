// Two macros that pass an error on to the caller. They work in functions that return absl::Status
// or absl::StatusOr.
#ifndef FANMILL_LIB_CORE_STATUS_MACROS_H_
#define FANMILL_LIB_CORE_STATUS_MACROS_H_

#include <utility>

#include "absl/status/status.h"

// Returns the status from the current function if it is an error.
#define RETURN_IF_ERROR(...)                                                                      \
  do {                                                                                            \
    if (absl::Status fanmill_status = (__VA_ARGS__); !fanmill_status.ok()) return fanmill_status; \
  } while (false)

// Assigns the value of an absl::StatusOr, or returns its error: ASSIGN_OR_RETURN(const int port,
// ReadPort(text)); It expands to several statements, so an `if` or a loop needs braces around it.
#define ASSIGN_OR_RETURN(target, ...) \
  FANMILL_ASSIGN_THROUGH(FANMILL_NUMBERED(__LINE__), target, __VA_ARGS__)

// NOLINTBEGIN(bugprone-macro-parentheses): a declaration cannot stand in parentheses.
#define FANMILL_ASSIGN_THROUGH(result, target, ...)    \
  auto result = (__VA_ARGS__);                         \
  if (!result.ok()) return std::move(result).status(); \
  target = *std::move(result)
// NOLINTEND(bugprone-macro-parentheses)

#define FANMILL_NUMBERED(line) FANMILL_RESULT_OF_LINE(line)
#define FANMILL_RESULT_OF_LINE(line) fanmill_result_##line

#endif  // FANMILL_LIB_CORE_STATUS_MACROS_H_
