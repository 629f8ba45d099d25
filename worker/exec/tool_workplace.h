// The Workplace of a tool's tasks always has this type.
#ifndef FANMILL_WORKER_EXEC_TOOL_WORKPLACE_H_
#define FANMILL_WORKER_EXEC_TOOL_WORKPLACE_H_

#include <functional>
#include <memory>

#include "lib/core/local.h"

namespace fanmill {

struct ToolWorkplace : Workplace {
  // The executor calls it before a process gets its first task, and keeps the result until that
  // process is gone. `is_clean`: no other process has had these tasks. R184
  std::function<std::shared_ptr<void>(bool is_clean)> on_ready;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_TOOL_WORKPLACE_H_
