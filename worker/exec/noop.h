// noop: succeeds at once, whatever the payload. Shows what everything but the work costs.
#ifndef FANMILL_WORKER_EXEC_NOOP_H_
#define FANMILL_WORKER_EXEC_NOOP_H_

#include "worker/exec/handler.h"

namespace fanmill {

// Runs in the caller's thread: it is over before it could be handed to another.
class NoopHandler final : public Handler {
 public:
  explicit NoopHandler(const HandlerTools& tools) : tools_(tools) {}
  bool Run(RunTasks work) override;
  void Stop(const StopTasks& stop) override {  // nothing ever runs when it is called
    tools_.answers.Put(TasksStopped{stop.batch});
  }
  void Clear(const ClearSlot& clear) override {}
  void Drain() override {}

 private:
  const HandlerTools& tools_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_NOOP_H_
