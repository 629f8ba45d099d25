// ExecLoop: the life of the processes that are tasks, seen by the one thread that is their parent.
//
//   kIdle --RunTasks--> (start) ----> kRunning --ended--> (start the next) or kIdle
//                          |  ^          |   |
//             not now, try |  | again    |   +--timeout: TERM--> kTimedOut --grace: KILL, ended-->
//                          v  |          |                                  (next) or kIdle
//                        kWaiting        +--StopTasks: TERM--> kStopping --grace: KILL, ended-->
//                          |                                       |
//                          +------------StopTasks------------> kStopped
//
// When a task's first process ends and others of its group do not, it is kTrailing for a while
// (exec_rest.cc), and then as if all had ended at once; StopTasks makes it kStopped. So is a task
// that has ended, until it is clear whether it received a SIGTERM together with its worker.
//
// A Slurm job or a task with checkpoints stays kTimedOut or kStopping after the end of its script,
// until its process group is empty or the grace is over. The rest may still be saving its state. A
// job that requeues itself is stopped as by StopAttempt (exec_job.cc).
//
// StopAttempt acts like a timeout, but the task ends as CANCELLED. So does too much memory, without
// a grace, and the task ends with signal 9. After all three, a slot with a grant is kSweeping until
// the attempt's processes are gone. Such a slot is kWaiting while an idle tool has its resources.
//
// The part of a gang is kWaiting until StartPart. If its gang fails, it is stopped as by a timeout.
//
// ClearSlot stops one task as StopTasks does. The slot is then kSweeping until the processes of
// that attempt are killed, and is answered like one that was kStopped.
//
// An ended attempt of `exec -u` is kUnread until that command has fetched its output, because that
// command reads the stored output only of the last attempt.
//
// A timeout or a stop first looks whether the task has ended. Such a task keeps its own result.
//
// A slot is also kWaiting for its turn in the StartQueue.
//
// After DrainSlots none starts: kWaiting becomes kIdle, and so does a slot whose task ends.
//
// Between a Pause and a Resume all of it stands still, the processes too, and no time passes: what
// began and what is due move on by as much. If only this thread is late, the time counts as run
// time, but towards no limit: a task may have stood at its full pipe.
//
// kStopped waits until nothing of what was stopped runs, and until what the batch's tasks left
// behind in other sessions is killed too; then the slot is answered CANCELLED, and is kIdle.
#ifndef FANMILL_WORKER_EXEC_EXEC_LOOP_H_
#define FANMILL_WORKER_EXEC_EXEC_LOOP_H_

#include <sys/epoll.h>

#include <cstdint>
#include <deque>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "lib/core/instant.h"
#include "lib/os/file.h"
#include "worker/exec/exec_command.h"
#include "worker/exec/exec_slot.h"
#include "worker/exec/grant_holders.h"
#include "worker/exec/handler.h"
#include "worker/exec/shared_term.h"
#include "worker/exec/slot_timers.h"
#include "worker/exec/start_queue.h"
#include "worker/exec/task_stops.h"
#include "worker/exec/tool_slots.h"
#include "worker/exec/usage_meter.h"
#include "worker/exec/usual_times.h"
#include "worker/process/descendants.h"
#include "worker/process/spawn.h"

namespace fanmill {

class ExecLoop {
 public:
  struct Quit {};
  struct Pause {
    std::shared_ptr<std::promise<void>> stands;  // kept when all stands still
  };
  struct Resume {};
  using Order = std::variant<RunTasks, StartPart, StopTasks, StopAttempt, ClearSlot, PeekOutput,
                             InspectAttempts, DrainSlots, Quit, Pause, Resume>;

  ExecLoop(const HandlerTools& tools, Mailbox<Order>& orders);
  ~ExecLoop();
  // Until Quit came and nothing runs any more.
  void Run();

 private:
  // What an event is about; the slot stands above it.
  static constexpr uint32_t kOrders = 0;
  static constexpr uint32_t kProcess = 1;
  static constexpr uint32_t kOutput = 2;
  static constexpr uint32_t kRoomForLines = 3;
  static constexpr uint32_t kTool = 4;
  static constexpr uint32_t kTooMuchMemory = 5;
  static constexpr uint32_t kJobSignal = 6;
  static constexpr int kWhatBits = 3;
  // Adopted processes are reaped this often while there are any, and otherwise ever more rarely.
  static constexpr Duration kReapAdoptedEvery = Seconds(1);
  static constexpr Duration kReapAdoptedEveryMax = Seconds(10);
  using Slot = ExecSlot;
  using Phase = ExecSlot::Phase;

  void TakeOrders();
  void OnOrder(Order& order);
  void OnRun(RunTasks& work);
  void OnClear(const ClearSlot& clear);
  void OnEvent(const epoll_event& event, Instant now);
  void OnTimer(uint32_t slot_number);

  // Starts the tasks in hand until one runs, waits, or none is left.
  void Advance(uint32_t slot_number);
  void TryAgain(uint32_t slot_number);  // of a slot that waits to start its next task
  void StartQueued();
  enum class Start { kRuns, kFailed, kNotNow, kAwaitsPartners };
  Start StartTask(uint32_t slot_number, SpawnFailure* failure);
  TaskOutcome NotStartedFor(const TaskToRun& task, const SpawnFailure& failure) const;
  std::string OpenOutput(Slot& slot, const TaskToRun& task);
  Spawned SpawnTask(Slot& slot);
  Instant DeadlineOf(const Slot& slot) const;
  void LearnFrom(const Slot& ended, const TaskOutcome& outcome);
  void Watch(uint32_t slot_number, int fd, uint32_t what, uint32_t events = EPOLLIN);
  void WatchOutputInTime(uint32_t slot_number);
  void WatchOutput(uint32_t slot_number);
  void OnOutput(uint32_t slot_number);
  void OnRoomForLines();
  OutputPeeked Peek(const PeekOutput& peek) const;
  void OnPeek(const PeekOutput& peek);
  void OnInspect(const InspectAttempts& order);
  bool AwaitsReader(uint32_t slot_number);
  void EndUnread(uint32_t slot_number);
  // Returns false if the first process of the slot has not ended, or was reaped before.
  bool ReapIfEnded(uint32_t slot_number);
  void OnEnded(uint32_t slot_number);
  void LookAtRest(uint32_t slot_number);
  void LookAtStoppedRest(uint32_t slot_number);
  void KillRestForMemory(uint32_t slot_number);
  bool AwaitsStop(Slot& slot, Instant now);
  void NoteIfLast(const TaskOutcome& outcome);
  void NoteEnd(uint32_t slot_number, TaskOutcome outcome, Instant ended);
  void GiveBackRest(uint32_t slot_number);
  void TellEnds();
  void TellIdle(uint32_t slot_number);

  void OnStop(const StopTasks& stop);
  void OnStopAttempt(const StopAttempt& stop);
  void StopGrantHolders();
  void StopSlot(uint32_t slot_number, bool now);
  void StopChild(uint32_t slot_number, bool now);
  void Hold(uint32_t slot_number, TaskOutcome outcome);
  bool NothingRuns(uint32_t batch) const;
  void GoOnWithStops();
  void ReportLeftovers(std::vector<Leftover> leftovers) const;
  void TellStopped(const TaskStops::SweptBatch& swept);
  void SendHeldAnswer(uint32_t slot_number);

  void LookAtJob(uint32_t slot_number);
  void StopJobForMemory(uint32_t slot_number);

  void OnPause(Pause& pause);
  bool IsResumed();
  // Moves the deadlines by each suspension or delay of the loop so far, and returns the present
  // time. A deadline that is set from another time would move by a delay that precedes it.
  Instant CheckedNow();
  void SkipSuspension(Instant now);
  void CountNot(Duration pause, Instant now);
  void ExtendDeadlines(Duration delay, Instant now);

  std::shared_ptr<CommandMaker> MakerOf(const RunTasks& work);
  void ReapAdoptedSometimes();
  int PlanWait();  // Returns the timeout for epoll_wait.

  const HandlerTools& tools_;
  Mailbox<Order>& orders_;
  std::deque<Order> taken_;  // orders that are still to be followed
  const int epoll_fd_;
  const uint64_t changed_signals_ = ChangedSignals();
  MemoryWatch memory_watch_;
  GrantHolders holders_;  // It outlives the slots.
  std::vector<Slot> slots_;
  SharedTerm shared_term_;
  Instant skipped_until_{};    // No earlier suspension counts as run time.
  Instant expected_ = kNever;  // From this time on, the present round of the loop is late.
  StartQueue starts_;
  ToolSlots tool_slots_;
  SlotTimers timers_;
  SlotTimers watch_output_;  // when to begin, if the task still runs
  SlotTimers job_looks_;
  TaskStops stops_;
  std::map<uint32_t, std::shared_ptr<CommandMaker>> makers_;
  UsualTimes usual_times_;
  UsageMeter usage_;
  FileDescriptor inherited_out_, inherited_err_;  // where tasks write to themselves
  Instant reap_at_ = kNever;  // when to look for adopted processes that have died
  Duration reap_wait_{0};     // and how long after that again
  Instant tell_at_ = kNever;  // when to tell what the tallies have
  bool closed_ = false;       // no task starts any more
  bool quitting_ = false;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_EXEC_LOOP_H_
