// TaskWords: how a batch's tasks are told of to people. What is left out is not known, and not
// told.
#ifndef FANMILL_BATCH_OUTPUT_TASK_WORDS_H_
#define FANMILL_BATCH_OUTPUT_TASK_WORDS_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "batch/input/task_values.h"
#include "lib/client/result_reader.h"
#include "lib/command/placeholders.h"

namespace fanmill::cli {

struct TaskWords {
  // Of the tasks in flight: a task's is forgotten once its end was taken. Outlives its users.
  TaskValues* payloads = nullptr;
  // In place of `payloads`, for a batch that another process submitted. Returns no payload if it
  // is not known. It is called for one task after the other, and may be repeated for the last one.
  std::function<absl::StatusOr<std::optional<std::string>>(uint64_t task)> read_payload;
  // The values a payload is made of. None: it is one value.
  std::function<std::vector<std::string>(std::string_view payload)> split;
  std::vector<std::string> names;  // of those values, as far as they have any
  bool is_tool = false;            // a result is a value, which is printed as a line
  bool limits_memory = false;      // The batch has --memory.
  // The command of a task as a line for a shell, or the quoted value for a tool.
  std::function<std::string(uint64_t task, uint32_t slot, std::string_view payload)> command;
  // What people call the task. None: by its place in the batch, from 1.
  std::function<uint64_t(uint64_t task)> number;
  // Where the task ran; empty: not known. None: here.
  std::function<std::string(const client::Result& result)> host;

  uint64_t NumberOf(uint64_t task) const { return number ? number(task) : task + 1; }
  std::string HostOf(const client::Result& result) const { return host ? host(result) : ""; }
  std::vector<std::string> ValuesOf(std::string_view payload) const {
    return split ? split(payload) : std::vector<std::string>{std::string(payload)};
  }
  // Empty: not known. {%} shows as 1 if the result has no slot.
  std::string CommandOf(const client::Result& result, const std::string* payload) const {
    return command && payload != nullptr ? command(result.task, std::max(result.slot, 1u), *payload)
                                         : "";
  }
};

// Of a batch whose commands, if it has any, are made from that.
TaskWords WordsOf(const Recipe& recipe, TaskValues* payloads = nullptr);
// Also uses the task numbers of the spec, as names and for {#}. R158
TaskWords WordsOf(const pb::Spec& spec, TaskValues* payloads = nullptr);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_TASK_WORDS_H_
