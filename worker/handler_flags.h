// The options of fanmill-worker that say what it can run: handlers and tools.
#ifndef FANMILL_WORKER_HANDLER_FLAGS_H_
#define FANMILL_WORKER_HANDLER_FLAGS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "lib/flags/command_spec.h"
#include "worker/exec/executor.h"

namespace fanmill {

class HandlerFlags {
 public:
  void AddTo(CommandSpec& app);
  // Sets the handlers and the tools. An error names the option.
  absl::Status Fill(ExecutorOptions& options) const;

 private:
  std::vector<std::string> handlers_ = ExecutorOptions().handlers;
  std::vector<std::string> tools_;  // NAME=COMMAND
  ToolTimes times_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_HANDLER_FLAGS_H_
