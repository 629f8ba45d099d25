// Failures: what to tell a person about the tasks that failed: the first few, those with the same
// cause together; and about tasks whose work was cut off though they succeeded.
#ifndef FANMILL_CLI_OUTPUT_FAILURES_H_
#define FANMILL_CLI_OUTPUT_FAILURES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "lib/client/result_reader.h"

namespace fanmill::cli {

inline constexpr size_t kFailuresShownMax = 10;

// Whether processes that the task had left in the background were killed.
bool LeftProcesses(const client::Result& result);

// Tasks that failed for the same reason.
struct FailureGroup {
  std::string text;  // "tasks 3, 5-7: exit code 1: No such file"
  // That run them again, where they are known, in that order. For a tool: its last lines.
  std::vector<std::string> commands;
};

class Failures {
 public:
  // Beyond the first few, failures are not kept.
  bool full() const { return shown_ == kFailuresShownMax; }
  // The terminal result of a task that is not ok. `command`: runs it again; empty: not known.
  // `number`: what people call it; 0: by its place in the batch. `host`: where it ran; empty: not
  // known, or here.
  void Add(const client::Result& result, const std::string& command = "", uint64_t number = 0,
           const std::string& host = "");
  // In the order of their first tasks to fail. Tasks are numbered from 1.
  std::vector<FailureGroup> Groups() const;
  size_t shown() const { return shown_; }

  // A task, by its number, left processes in the background that its worker killed.
  void AddLeft(uint64_t number);
  // One sentence about these tasks; empty: there are none.
  std::string LeftText() const;

 private:
  struct Cause {
    std::string text;
    std::map<uint64_t, std::string> tasks;  // their numbers and commands
    std::set<std::string> hosts;            // where they ran
    std::vector<std::string> tool_lines;    // of the first of them
  };
  std::vector<Cause> causes_;
  size_t shown_ = 0;
  std::map<uint64_t, std::string> left_;  // the first tasks of AddLeft
  uint64_t left_count_ = 0;
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_OUTPUT_FAILURES_H_
