// ToolSlot: the processes of tools in one slot. One of them has the slot's tasks. The others wait
// for their next tasks, so that batches can take turns without new starts.
#ifndef FANMILL_WORKER_EXEC_TOOL_SLOT_H_
#define FANMILL_WORKER_EXEC_TOOL_SLOT_H_

#include <list>
#include <memory>
#include <utility>
#include <vector>

#include "worker/exec/grant_holders.h"
#include "worker/exec/handler.h"
#include "worker/exec/start_queue.h"
#include "worker/exec/tool.h"
#include "worker/exec/tool_tasks.h"
#include "worker/tool/tool_process.h"

namespace fanmill {

class ToolSlot {
 public:
  ToolSlot(const HandlerTools& tools, SharedTerm& term, GrantHolders& holders, StartQueue& starts,
           WatchDescriptor watch)
      : tools_(tools), term_(term), holders_(holders), starts_(starts), watch_(std::move(watch)) {}

  // Advance follows each of these.
  void Run(std::shared_ptr<Tool> tool, RunTasks work, Instant now);
  void Stop(const StopTasks& stop, Instant now);
  void StopOne(const StopAttempt& stop, Instant now);
  void Clear(const ClearSlot& clear, Instant now);
  void SkipRunTime(Duration pause, Instant now);
  void ExtendDeadlines(Duration delay);
  // Does what is due, and returns when it wants the next call.
  Instant Advance(Instant now, bool drains);

  // Returns true if the batch (0: any) still has tasks or a process here.
  bool Has(uint32_t batch) const;
  bool IsParentOf(pid_t pid) const;
  const ToolTasks* tasks() const { return tasks_.get(); }  // null if it has none
  int TakeUnkillable() { return std::exchange(unkillable_, 0); }

 private:
  struct Instance {
    std::shared_ptr<Tool> tool;
    std::unique_ptr<ToolProcess> process;
    Instant started;
    std::shared_ptr<const Grant> grant;
    std::unique_ptr<GrantHolder> holder;     // until it is gone, if it has memory or items
    std::shared_ptr<void> folder_hold = {};  // from its first task on
    bool was_ready = false;
    Instant gone = kNever;

    std::vector<ToolAnswer> Advance(Instant now);
    bool MustEnd() const { return holder != nullptr && holder->must_end(); }
  };

  // Each returns when it wants the next call.
  Instant AdvanceIdle(Instant now);
  Instant AdvanceTasks(ToolTasks& tasks, Instant now, bool drains);
  Instant ChooseProcess(ToolTasks& tasks, Instant now);
  Instant OnGone(ToolTasks& tasks, Instant now, bool drains);
  void ReadAnswers(Instant now);  // REQUIRES: a process has the tasks.

  const HandlerTools& tools_;
  SharedTerm& term_;
  GrantHolders& holders_;
  StartQueue& starts_;
  const WatchDescriptor watch_;
  std::list<Instance> instances_;  // the one that was used last comes first
  std::shared_ptr<Tool> tool_;     // of the tasks
  std::unique_ptr<ToolTasks> tasks_;
  Instance* busy_ = nullptr;         // with the tasks
  std::vector<ToolAnswer> answers_;  // that have arrived, and may follow a shared SIGTERM
  Instant answered_{};               // when the first of them arrived
  bool is_cancelled_ = false;
  int unkillable_ = 0;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_TOOL_SLOT_H_
