// ToolProcess: one process of a tool, from its start until nothing is left of it. It holds the tool
// to the contract, and stops it otherwise. It does not decide what that means for the tasks.
//
//   kStarting --ready--> kReady --Close, or idle: EOF--> kClosing
//        \                 |                                /
//         +-- Stop, a time limit, a fault: TERM --> kStopping --grace: KILL
//
// When the process ends, in any phase, kSweeping kills all that it has started. Then it is kGone.
#ifndef FANMILL_WORKER_TOOL_TOOL_PROCESS_H_
#define FANMILL_WORKER_TOOL_TOOL_PROCESS_H_

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/core/instant.h"
#include "worker/process/descendants.h"
#include "worker/tool/answer_reader.h"
#include "worker/tool/tool_log.h"
#include "worker/tool/tool_options.h"
#include "worker/tool/tool_pipes.h"

namespace fanmill {

struct ToolEnd {
  enum class Cause { kDied, kFault, kTimedOut, kTooMuchMemory, kStopped };

  Cause cause = Cause::kDied;
  std::string text;  // what the tool did, and its last lines: "closed its stdout\n"
  Ending ending{};
  bool was_ready = false;
  bool has_answered = false;   // any task in its life
  bool has_read_last = false;  // any byte of its last unanswered task
  int unkillable = 0;          // processes that it left
};

class ToolProcess {
 public:
  enum class Phase { kStarting, kReady, kClosing, kStopping, kSweeping, kGone };
  struct Limits {
    Duration timeout = Duration::max();  // of a task
    Duration grace{0};
  };

  // `mark`: an entry that only this process has in its environment.
  ToolProcess(const ToolTimes& times, ToolLog::Writer log, const std::string& mark)
      : times_(times), log_(std::move(log)), sweep_(mark) {}

  SpawnFailure Start(Instant now, const Command& command, const WatchDescriptor& watch);
  void set_answer_bytes_max(uint64_t bytes) { reader_.set_bytes_max(bytes); }
  // Queues a task for the next Advance. REQUIRES: kReady.
  void Send(Instant now, std::string id, std::string_view value);
  // Writes, reads and checks the time limits. Returns the new answers, in the order of the tasks.
  // A single skip at their end stands for all further tasks.
  // Call it after each event of a watched descriptor, and at the Deadline.
  std::vector<ToolAnswer> Advance(Instant now);
  Instant Deadline() const;
  // Returns the output of the task that Advance has read since the last call. R206
  std::string TakeOutput() { return std::exchange(output_, {}); }

  void Close(Instant now);  // asks it to end. REQUIRES: it has no task
  void Stop(Instant now, bool at_once);
  // Kills it at once. `text` states what it did. An earlier reason to stop it stays the cause.
  void KillForMemory(Instant now, const std::string& text);
  void Postpone(Duration pause);

  Phase phase() const { return phase_; }
  bool IsUsable() const { return phase_ == Phase::kStarting || phase_ == Phase::kReady; }
  ToolWishes wishes() const { return reader_.wishes(); }
  pid_t pid() const { return child_.pid; }
  const Child& child() const { return child_; }
  const ToolEnd& end() const { return end_; }  // REQUIRES: kGone
  void set_limits(Limits limits) { limits_ = limits; }

 private:
  std::vector<ToolAnswer> Read(Instant now);
  // The bytes of a tool that exits instead of reading its task belong to no task. R206
  bool CapturesOutput() const { return wishes().output && HasReadLast(); }
  bool HasReadLast() const;
  void OnAnswer(Instant now, std::vector<ToolAnswer>& answers);
  Instant SilenceDeadline() const;
  void OnDeadline(Instant now);
  void StopFor(Instant now, ToolEnd::Cause cause, std::string text);
  void OnEnded(const Ending& ending);

  const ToolTimes times_;
  Limits limits_;
  ToolLog log_;
  ToolPipes pipes_;
  AnswerReader reader_;
  Sweep sweep_;
  Child child_;
  Phase phase_ = Phase::kStarting;
  Instant since_;         // the beginning of the phase, of the running task, or of being idle
  Instant heard_;         // the last news on its stdout
  bool is_late_ = false;  // the log says that it starts slowly
  // The tasks that it gets while it has no others form a group. It must run the first, and after a
  // skip it must skip all others.
  enum class Next { kMustRun, kMaySkip, kMustSkip } next_ = Next::kMustRun;
  std::deque<std::string> unanswered_;  // ids
  size_t last_task_bytes_ = 0;
  std::string output_;
  ToolEnd end_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_TOOL_TOOL_PROCESS_H_
