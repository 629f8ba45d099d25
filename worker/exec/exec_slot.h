// ExecSlot: the commands of one slot of the ExecLoop, and the processes and the output of the
// present attempt. It decides the outcome. The loop has the timers, and changes the phases
// (exec_loop.h).
#ifndef FANMILL_WORKER_EXEC_EXEC_SLOT_H_
#define FANMILL_WORKER_EXEC_EXEC_SLOT_H_

#include <memory>
#include <optional>
#include <string>

#include "worker/exec/exec_command.h"
#include "worker/exec/grant_holders.h"
#include "worker/exec/handler.h"
#include "worker/exec/job_attempt.h"
#include "worker/exec/shared_term.h"
#include "worker/exec/tally.h"
#include "worker/exec/usage_meter.h"
#include "worker/process/capture.h"
#include "worker/process/descendants.h"
#include "worker/process/spawn.h"

namespace fanmill {

struct ExecSlot {
  enum class Phase {
    kIdle,
    kWaiting,
    kRunning,
    kTrailing,
    kTimedOut,
    kStopping,
    kUnread,
    kStopped,
    kSweeping
  };
  enum class Part { kHeld, kReleased, kStopped };  // if the task belongs to a gang. R285, R286
  // kTrailing: what the first process left running in its group.
  struct Rest {
    Ending first{};       // how the first process ended,
    Instant since;        // and when
    Instant grace_began;  // `since`, plus the time in which the worker has read no output
    std::string text;     // for a person, if it had to be killed
    pb::Note note = pb::NO_NOTE;
    std::optional<Phase> before_unread = std::nullopt;
    bool is_empty = false;  // Nothing is left, and the slot waits only for a signal. R66
  };

  const TaskToRun& task() const { return work.tasks[next]; }
  // Returns true if the task in hand has started and has not ended.
  bool Runs() const {
    return child.pid > 0 || phase == Phase::kTrailing || phase == Phase::kUnread ||
           phase == Phase::kTimedOut || phase == Phase::kStopping;
  }
  SharedTerm::Attempt Attempt() const;
  bool AwaitsPartners() const { return work.place != nullptr && part == Part::kHeld; }
  // Returns true if the part of this chunk has waited here, and may start now.
  bool ReleasePart(uint64_t chunk);

  // These three decide on the processes that outlive the first one. A Slurm job has its own rule in
  // each. R244
  bool SparesRest() const;
  Duration PatienceForRest() const;  // REQUIRES: the first process has ended by itself.
  // Returns true if the slot keeps its grant until a sweep has ended. R165
  bool AwaitsSweep() const;

  void LogStop(JobAttempt::Stop cause);  // It does nothing unless the task is a job.
  void EndOverMemory();
  void KillRest() const;
  void ReleaseHolder();
  // The attempt's group has had its signals. The sweep ends the processes that left the group.
  Sweep TakeSweep();
  // Also takes the output. REQUIRES: the first process has ended.
  TaskOutcome TakeOutcome(const HandlerTools& tools, Instant ended);
  void BecomeIdle();

  Phase phase = Phase::kIdle;
  Part part = Part::kHeld;
  RunTasks work;
  size_t next = 0;  // the task in hand
  std::shared_ptr<CommandMaker> maker;
  std::unique_ptr<Capture> capture;  // made when first used; none where output is inherited
  bool watched = false;              // its output is read when there is some
  bool wrote_much = false;           // the task before did
  bool was_stopped = false;          // by StopAttempt, or by a SIGTERM to the whole worker
  bool is_stop_awaited = false;      // A stop waits for the end of this attempt.
  bool used_too_much = false;        // It was killed because of its memory.
  Child child;
  std::optional<JobAttempt> job;
  std::unique_ptr<GrantHolder> holder;  // while the task runs, if it has memory or items
  Rest rest;
  AttemptUsage usage;  // of the attempt, once its first process has ended
  HeldProcesses kin;   // what stemmed from the child when it was told to stop
  Instant began;
  Instant stopped = kNever;    // when it got its first signal
  Instant limits_began;        // `began`, plus the delays of the loop since then
  Duration killed_after{0};    // kTimedOut, kStopping: the end of the grace, from `limits_began`
  int tries = 0;               // how often this task could not be started just now
  std::optional<Tally> tally;  // of what ended and was not told yet; while it has work
  TasksRan answer{};           // kStopped, kSweeping: sent when no process is left
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_EXEC_SLOT_H_
