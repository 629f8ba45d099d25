// The seam between the worker and the ways of running a task. A handler has a name and makes, of
// the bytes of a task's payload, a status, a value, a stdout and a stderr. It is given the tasks of
// one slot at a time, to run one after the other, and answers with TasksRan from any thread; the
// last answer to a RunTasks says `idle`. A cancel reaches every handler.
#ifndef FANMILL_WORKER_EXEC_HANDLER_H_
#define FANMILL_WORKER_EXEC_HANDLER_H_

#include <functional>
#include <string>
#include <vector>

#include "lib/core/local.h"
#include "lib/core/message.h"
#include "lib/os/mailbox.h"
#include "worker/exec/spills.h"
#include "worker/exec/task_output.h"
#include "worker/process/leftovers.h"
#include "worker/process/line_printer.h"
#include "worker/process/slot_table.h"
#include "worker/tool/tool_options.h"

namespace fanmill {

// What a handler works with. All of it outlives the handler.
struct HandlerTools {
  Mailbox<Message>& answers;
  Spills& spills;
  SlotTable& table;                      // a started attempt is entered; idle before it is told
  std::string spill_dir;                 // where large outputs wait
  uint64_t output_bytes_max;             // per stream; what a task writes above it is dropped
  std::vector<std::string> environment;  // of the worker, "NAME=value"
  TaskOutput output;                     // of handlers whose tasks write
  LinePrinter* lines;                    // null but where whole lines are printed
  std::function<bool(bool ok)> is_last;  // ExecutorOptions
  std::string host;                      // likewise
  std::function<void(const std::vector<Leftover>&)> on_leftovers;  // likewise
  ToolOptions tool;                                                // likewise
};

class Handler {
 public:
  // Stops whatever runs, at once, and waits for its end; without answers.
  virtual ~Handler() = default;
  // These are called by the loop's thread and return soon. True: it has answered already, by
  // PutOwn.
  virtual bool Run(RunTasks work) = 0;
  // Answered with TasksStopped, each, after the last TasksRan of what was stopped.
  virtual void Stop(const StopTasks& stop) = 0;
  // Does nothing by default: a task that is no process has no effects, and may run to its end.
  virtual void StopOne(const StopAttempt& stop) {}
  // See DrainSlots.
  virtual void Drain() = 0;
};

inline bool Concerns(const StopTasks& stop, uint32_t batch) {
  return stop.batch == 0 || stop.batch == batch;
}

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_HANDLER_H_
