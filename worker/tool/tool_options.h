// The tools of a worker, and the times of the contract (docs/reference/tools.md).
#ifndef FANMILL_WORKER_TOOL_TOOL_OPTIONS_H_
#define FANMILL_WORKER_TOOL_TOOL_OPTIONS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "lib/core/instant.h"

namespace fanmill {

struct ToolTimes {
  Duration start = Seconds(60);       // until `ready`
  Duration first_retry = Seconds(1);  // after a failed start; it doubles with each further one
  Duration idle = Seconds(60);        // without a task, until the end of stdin
  Duration end = Seconds(5);          // from the end of stdin to SIGTERM
  Duration silence = Seconds(10);     // in the middle of an answer
  Duration late = Millis(100);        // for tasks that were sent together as quick ones
};

struct ToolLine {
  std::string_view tool;  // its name, or its command
  uint32_t slot;          // from 1
  std::string_view text;
  bool is_own;  // the tool wrote the text; otherwise it says what the tool did
};

struct ToolOptions {
  std::map<std::string, std::string> commands;  // for /bin/sh, by the name of the handler
  ToolTimes times;
  // Called by the executor's thread.
  std::function<void(const ToolLine&)> log = [](const ToolLine&) {};
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_TOOL_TOOL_OPTIONS_H_
