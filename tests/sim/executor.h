// Runs tasks in simulated time, as their plan says. Dies with its process.
#ifndef FANMILL_TESTS_SIM_EXECUTOR_H_
#define FANMILL_TESTS_SIM_EXECUTOR_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "lib/core/message.h"
#include "lib/core/random.h"
#include "tests/sim/checker.h"
#include "tests/sim/copy_checker.h"
#include "tests/sim/files.h"
#include "tests/sim/gang_checker.h"
#include "tests/sim/grant_checker.h"
#include "tests/sim/plan.h"
#include "tests/sim/scheduler.h"

namespace fanmill::sim {

class Executor {
 public:
  struct Seams {
    uint32_t machine;                            // that it runs on
    std::function<void(Message)> reply;          // to the session
    std::function<Instant()> local_now;          // the process's own clock
    std::function<void(bool kills_job)> poison;  // the worker dies of what runs
  };
  Executor(Scheduler& scheduler, Random& random, const ClusterPlan& plan, Checker& checker,
           CopyChecker& copies, GrantChecker& grants, GangChecker& gangs, FileChecker& files,
           uint64_t incarnation, Seams seams);
  ~Executor() {
    *alive_ = false;
    grants_.OnGone(incarnation_);
    gangs_.OnGone(incarnation_);
  }

  void Deliver(const Message& message);
  // Stops the tasks as StopTasks does, but sends no TasksStopped.
  void StopRunning(const StopTasks& stop);

  // Attempts that run now, for the guardian's death report.
  std::vector<v1::StartedAttempt> Started() const;

 private:
  struct Slot {
    RunTasks work;
    size_t next = 0;    // index of the task that runs
    uint64_t turn = 0;  // which event belongs to it
    Instant began;
    bool busy = false;
    bool stopping = false;
    bool is_unread = false;  // Its attempt has ended, and waits for the reader.
    bool is_held = false;    // It has a part, which has not started.
    bool is_of_failed_gang = false;
  };
  const BatchPlan& PlanOf(const v1::Spec& spec) const;
  size_t RunningEnd(const Slot& slot) const;
  void Run(const RunTasks& run);
  void Begin(uint32_t slot);
  void After(Duration delay, uint32_t slot, void (Executor::*step)(uint32_t));
  void Prepared(uint32_t slot);
  void Start(const StartPart& start);
  void AwaitOthers(uint32_t slot);
  void AwaitReader(uint32_t slot);
  void Release(uint32_t slot);
  void End(uint32_t slot);
  void EndPlainSpan(uint32_t slot);
  TaskOutcome OutcomeOf(const BatchPlan& plan, const TaskToRun& task, const Grant* grant);
  void Print(uint64_t bytes, TaskOutcome& outcome);
  void StartUpload(const Slot& slot, TaskOutcome& outcome);
  void StopCopy(const StopAttempt& stop);
  void StopSlot(uint32_t slot, bool now);
  void Stopped(uint32_t slot);
  void Clear(const ClearSlot& clear);
  void Peek(const PeekOutput& peek);
  void GiveBack(Slot& slot, size_t first, TasksRan& ran) const;
  void TellStopped(uint32_t batch);
  void Read(const ReadOutput& read);

  Scheduler& scheduler_;
  Random& random_;
  const ClusterPlan& plan_;
  Checker& checker_;
  CopyChecker& copies_;
  GrantChecker& grants_;
  GangChecker& gangs_;
  FileChecker& files_;
  uint64_t incarnation_;
  Seams seams_;
  std::map<uint32_t, Slot> slots_;
  std::map<uint64_t, uint64_t> spills_;  // handle -> size
  std::map<uint64_t, bool> uploads_;     // handle -> whether the session has stopped it
  uint64_t next_handle_ = 1;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // events outlive a crash
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_EXECUTOR_H_
