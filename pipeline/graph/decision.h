// Decision: the next step for a ready task.
#ifndef FANMILL_PIPELINE_GRAPH_DECISION_H_
#define FANMILL_PIPELINE_GRAPH_DECISION_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "pipeline/file/digest.h"

namespace fanmill::pipeline {

struct Reason {
  // new, command, variable, software, input, output, after, always, forced or temporary; for a
  // reused task, accepted or copy
  std::string_view word;
  std::string detail = {};
};

struct Decision {
  enum class Action : uint8_t {
    kReuse,      // Its success holds, and the graph has ended it.
    kRun,        // It has to run for the `reason`, with the `key`.
    kAwaitHash,  // Decide again when the large file at `path` is hashed.
    kFail,       // It cannot run because of the `fault`.
  };

  Action action;
  Reason reason = {};
  Digest key = {};
  std::string path = {};
  absl::Status fault = {};
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_DECISION_H_
