// ToolSlots: the tools in all slots of a worker. They run on the thread of ExecLoop, because only
// one thread may reap children, and stop or pause all descendants.
#ifndef FANMILL_WORKER_EXEC_TOOL_SLOTS_H_
#define FANMILL_WORKER_EXEC_TOOL_SLOTS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "worker/exec/grant_holders.h"
#include "worker/exec/handler.h"
#include "worker/exec/slot_timers.h"
#include "worker/exec/tool.h"
#include "worker/exec/tool_slot.h"

namespace fanmill {

class ToolSlots {
 public:
  // After this, the loop calls Advance with the slot for each event of the descriptor.
  using Watch = std::function<void(uint32_t slot, int fd, uint32_t events)>;

  ToolSlots(const HandlerTools& tools, SharedTerm& term, GrantHolders& holders, StartQueue& starts,
            Watch watch)
      : tools_(tools),
        term_(term),
        holders_(holders),
        starts_(starts),
        watch_(std::move(watch)),
        timers_(tools.table.slots()) {}

  void Run(RunTasks work);
  void Stop(const StopTasks& stop);
  void StopOne(const StopAttempt& stop);
  void Clear(const ClearSlot& clear);
  void Drain();
  void SkipRunTime(Duration pause, Instant now);
  void ExtendDeadlines(Duration delay);
  void Advance(uint32_t slot, Instant now);
  void AdvanceIfUsed(uint32_t slot);  // It does nothing if the slot has never had a tool.
  void AdvanceDue(Instant now);
  Instant NextDeadline() const { return timers_.Next(); }
  const ToolTasks* TasksIn(uint32_t slot) const;  // Returns null if the slot has none.

  // As those of ToolSlot, for all slots.
  bool Has(uint32_t batch) const;
  bool IsParentOf(pid_t pid) const;
  int TakeUnkillable();

 private:
  const HandlerTools& tools_;
  SharedTerm& term_;
  GrantHolders& holders_;
  StartQueue& starts_;
  const Watch watch_;
  std::map<std::pair<std::string, uint32_t>, std::shared_ptr<Tool>> known_;  // by handler and batch
  std::map<uint32_t, ToolSlot> slots_;                                       // that have had a tool
  SlotTimers timers_;
  bool drains_ = false;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_TOOL_SLOTS_H_
