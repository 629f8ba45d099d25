// sleep: takes as long as its payload says, a decimal number of microseconds, and succeeds. All
// slots share one thread and its list of deadlines.
#ifndef FANMILL_WORKER_EXEC_SLEEP_H_
#define FANMILL_WORKER_EXEC_SLEEP_H_

#include <thread>
#include <variant>
#include <vector>

#include "worker/exec/handler.h"
#include "worker/exec/slot_timers.h"
#include "worker/exec/tally.h"

namespace fanmill {

class SleepHandler final : public Handler {
 public:
  explicit SleepHandler(const HandlerTools& tools);
  ~SleepHandler() override;
  bool Run(RunTasks work) override;
  void Stop(const StopTasks& stop) override;
  void Clear(const ClearSlot& clear) override { orders_.Put(clear); }
  void Drain() override { orders_.Put(DrainSlots()); }

 private:
  struct Given {
    RunTasks work;
    Instant at;  // its first task sleeps from here on: the hand-over is part of the sleep
  };
  struct Slot {
    RunTasks work;
    size_t next = 0;  // the task that sleeps
    bool busy = false;
    Instant began;
    bool times_out = false;  // its deadline is the spec's timeout
  };
  // The monostate ends the thread.
  using Order = std::variant<Given, StopTasks, ClearSlot, DrainSlots, std::monostate>;

  void Serve();
  void OnGiven(Given given);
  void OnStop(const StopTasks& stop, Instant now);
  void OnClear(const ClearSlot& clear);
  void OnDrain();
  void StopSlot(uint32_t slot_number, Instant now);
  void OnWake(uint32_t slot_number, Instant now);
  // Begins tasks until one takes time, or none is left.
  void Advance(uint32_t slot_number, Instant now, Tally& tally);

  const HandlerTools& tools_;
  Mailbox<Order> orders_;
  std::vector<Slot> slots_;
  SlotTimers timers_;
  bool closed_ = false;  // no task begins any more
  std::thread thread_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_SLEEP_H_
