// The names of the handlers that Fanmill itself has. Every other name is a tool of a worker.
#ifndef FANMILL_LIB_CORE_HANDLERS_H_
#define FANMILL_LIB_CORE_HANDLERS_H_

#include <algorithm>
#include <array>
#include <string_view>

namespace fanmill {

// The handler of a batch that brings its own tool: Spec.argv is the command of the tool.
inline constexpr char kToolHandler[] = "tool";
inline constexpr std::array<std::string_view, 4> kOwnHandlers = {"exec", "noop", "sleep",
                                                                 kToolHandler};

inline constexpr int kIdleBatchToolsMax = 8;  // in a slot; the worker's own tools do not count

// In Spec.env of such a batch: how long the tool may take to get ready, such as "10m".
inline constexpr char kToolStartTimeoutEntry[] = "FANMILL_TOOL_START_TIMEOUT=";
// In the stderr of a task that its tool did not answer: before the tool's last lines, and before
// each of them.
inline constexpr char kToolLinesHead[] = "; its last lines:\n";
inline constexpr char kToolLineMark[] = "  | ";

inline constexpr char kHandlerNameRule[] = "a name has 1 to 64 letters, digits, '_', '-' or '.'";
inline bool IsHandlerName(std::string_view name) {
  constexpr std::string_view kSigns =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.";
  return !name.empty() && name.size() <= 64 && name.find_first_not_of(kSigns) == name.npos;
}

inline bool IsWorkersTool(std::string_view handler) {
  return std::ranges::find(kOwnHandlers, handler) == kOwnHandlers.end();
}
inline bool IsTool(std::string_view handler) {
  return handler == kToolHandler || IsWorkersTool(handler);
}
// Returns true if the batch has a command, which runs in the batch's directory.
inline bool HasCommand(std::string_view handler) {
  return handler == "exec" || handler == kToolHandler;
}

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_HANDLERS_H_
