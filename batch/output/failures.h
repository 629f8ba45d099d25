// Failures: the lines about tasks that failed, and about tasks whose work was cut off though they
// succeeded. A few failures are listed from their results. Many become a line for each cause that
// the sink has counted.
#ifndef FANMILL_BATCH_OUTPUT_FAILURES_H_
#define FANMILL_BATCH_OUTPUT_FAILURES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "batch/output/task_words.h"
#include "lib/client/result_reader.h"
#include "lib/command/option_name.h"
#include "lib/details/causes.h"

namespace fanmill::cli {

inline constexpr size_t kFailuresShownMax = 10;

// Tasks that failed for the same reason.
struct FailureGroup {
  std::string text;  // "tasks 3, 5-7: exit code 1: No such file"
  // That run them again, where they are known, in that order. For a tool: its last lines.
  std::vector<std::string> commands;
};

// Returns "120 tasks (3, 5, 8, ...): exit code 1: {}: no such file (100 on h3, 20 on h1)", fit for
// a terminal. It names hosts only if `words` does. A cause without failed tasks counts attempts.
// If the cause lists no tasks, the line has only their count.
std::string CauseLine(const FailureCause& cause, const TaskWords& words);

// Returns "exit code 1: No such file", fit for a terminal.
std::string FailureText(const client::Result& result, OptionName name_of = AsTyped);

class Failures {
 public:
  // Returns true if Add has a use for the result: it is one of the first few, or the first one with
  // its cause.
  bool Wants(const client::Result& result) const;
  // The terminal result of a task that is not ok. `command`: runs it again; empty: not known.
  // `number`: what people call it; 0: by its place in the batch. `host`: where it ran; empty: not
  // known, or here.
  void Add(const client::Result& result, const std::string& command = "", uint64_t number = 0,
           const std::string& host = "");
  // Replaces the first few failures by the largest causes, if these cover more tasks. Each gets the
  // command of one of its tasks.
  void UseCauses(const std::vector<FailureCause>& causes, const TaskWords& words);
  // The largest cause first, or else in the order of their first tasks to fail. Tasks count from 1.
  std::vector<FailureGroup> Groups() const;
  uint64_t shown() const { return shown_; }  // tasks that Groups covers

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
    ItemLabels items = {};
  };

  std::vector<Cause> causes_;
  uint64_t shown_ = 0;
  std::set<std::string> example_keys_;
  std::map<uint64_t, std::vector<std::string>> examples_;  // FailureGroup::commands, by task
  std::vector<FailureGroup> by_cause_;                     // empty: UseCauses has changed nothing
  std::map<uint64_t, std::string> left_;                   // the first tasks of AddLeft
  uint64_t left_count_ = 0;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_FAILURES_H_
