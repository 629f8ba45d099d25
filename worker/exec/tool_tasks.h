// ToolTasks: the tasks that one slot has for a tool. It decides which of them a process gets, and
// which one is to blame when the process ends.
#ifndef FANMILL_WORKER_EXEC_TOOL_TASKS_H_
#define FANMILL_WORKER_EXEC_TOOL_TASKS_H_

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/core/range_set.h"
#include "worker/exec/handler.h"
#include "worker/exec/shared_term.h"
#include "worker/exec/tally.h"
#include "worker/exec/tool.h"
#include "worker/process/capture.h"
#include "worker/tool/tool_process.h"

namespace fanmill {

class ToolTasks {
 public:
  // `tool` outlives it.
  ToolTasks(const HandlerTools& tools, Tool& tool, RunTasks work, Instant now);

  // Sends further tasks, and ends those that this host's folder does not suit.
  // REQUIRES: the process is ready, and IsWaiting.
  void SendTo(ToolProcess& process, Instant now);
  // Adds to the stdout of the running task. Call it before OnAnswers and OnEnd. R206
  void AddOutput(std::string_view bytes);
  void OnAnswers(std::vector<ToolAnswer> answers, Instant now);
  // The process has ended. The tasks that are not to blame wait for the next one.
  void OnEnd(const ToolEnd& end, Instant now);
  // No process gets further tasks. `cancelled` has the indexes of those that must not run. R46,
  // R154, R155
  void Clear(const RangeSet& cancelled);
  // Each ends all remaining tasks.
  void Refuse(Instant now);
  void GiveBack(Instant now);
  // Passes the ends on to the session, if they are the last ones or are due. Returns when the
  // others are due.
  Instant Report(Instant now);
  void Postpone(Duration pause, Instant now) { since_ = std::min(since_ + pause, now); }

  bool IsDone() const { return next_ == work_.tasks.size(); }
  bool IsWaiting() const { return !IsDone() && sent_ == next_; }  // no process has any of them
  bool WasSent() const { return sent_at_ != kNever; }
  bool Runs(const StopAttempt& attempt) const;
  // Returns the task if a process has it and has not answered it, and otherwise null.
  const TaskToRun* FindSent(uint32_t batch, uint64_t task) const;
  // Returns the stdout of the running task, or null if its tool lacks the wish `output`.
  const CapturedStream* output() const { return output_.has_value() ? &*output_ : nullptr; }
  // Returns when the process has to be stopped because it runs a cancelled task, or kNever. R154
  Instant CancelAt() const;
  bool IsCleared() const { return is_cleared_; }
  // Returns the first attempt without an end. REQUIRES: !IsDone().
  SharedTerm::Attempt Running(Instant ended, Ending ending = {}) const {
    return {work_.batch, work_.tasks[next_].task, work_.tasks[next_].attempt, since_, ended,
            ending};
  }
  const RunTasks& work() const { return work_; }

 private:
  uint64_t AnswerBytesMax() const;
  TaskOutcome TakeNext(pb::Status status, int code, Duration run);
  void AddWithOutput(TaskOutcome outcome, Instant ended);
  bool HasOutput() const { return output_.has_value() && output_->size() + output_->dropped() > 0; }
  void NoteRunning();

  const HandlerTools& tools_;
  Tool& tool_;
  RunTasks work_;
  Tally tally_;
  size_t next_ = 0;       // the first task that has not ended
  size_t sent_ = 0;       // the first task that the process does not have
  size_t suspected_ = 0;  // the tasks before this one are sent one at a time
  size_t group_;          // how many tasks were last sent together, at most
  pid_t pid_ = 0;
  Instant since_;  // when task next_ began
  Instant sent_at_ = kNever;
  Instant report_at_ = kNever;
  RangeSet cancelled_;  // indexes
  bool is_cleared_ = false;
  // It outlasts a process, because the same attempt may continue in the next one.
  std::optional<CapturedStream> output_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_TOOL_TASKS_H_
