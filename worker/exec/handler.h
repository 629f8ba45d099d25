// The seam between the worker and the ways of running a task. A handler has a name and makes, of
// the bytes of a task's payload, a status, a value, a stdout and a stderr. It is given the tasks of
// one slot at a time, to run one after the other, and answers with TasksRan from any thread; the
// last answer to a RunTasks says `idle`. A cancel reaches every handler.
#ifndef FANMILL_WORKER_EXEC_HANDLER_H_
#define FANMILL_WORKER_EXEC_HANDLER_H_

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "lib/core/handlers.h"
#include "lib/core/instant.h"
#include "lib/core/limits.h"
#include "lib/core/local.h"
#include "lib/core/message.h"
#include "lib/os/mailbox.h"
#include "worker/exec/load_watch.h"
#include "worker/exec/running_attempt.h"
#include "worker/exec/spills.h"
#include "worker/exec/task_output.h"
#include "worker/process/leftovers.h"
#include "worker/process/line_printer.h"
#include "worker/process/slot_table.h"
#include "worker/process/suspension.h"
#include "worker/tool/tool_options.h"

namespace fanmill {

struct ExecutorOptions {
  std::vector<std::string> handlers{kOwnHandlers.begin(), kOwnHandlers.end()};  // what to offer
  std::string spill_dir = "/tmp";  // for outputs above kInlineOutputBytesMax, in unnamed files
  uint64_t output_bytes_max = kOutputStreamBytesMax;  // per task and stream; more is dropped
  std::vector<std::string> environment = {};          // "NAME=value", inherited by tasks
  TaskOutput output = {};                             // of exec's tasks
  // Asked when one of exec's tasks has ended, by the executor's thread, before the next one starts.
  // True: none starts any more; all that is handed here is given back.
  std::function<bool(bool ok)> is_last = {};
  // Named in messages about what this host lacks. Empty: their reader is on this host.
  std::string host = {};
  // Called by the executor's thread when everything is stopped: it kills these processes, which
  // tasks that ended had left running.
  std::function<void(const std::vector<Leftover>&)> on_leftovers = {};
  ToolOptions tool = {};  // has a command for each of `handlers` that is a tool of the worker
  // The memory that the worker offers. Idle tools end if they hold so much that a grant lacks room.
  uint64_t memory_bytes = 0;
  // These void the running attempts if they reach the whole job. The executor takes them.
  sigset_t job_signals = {};
  const Suspension* suspension = nullptr;  // null: the guardian never stops the tasks
  bool measures_load = true;               // R271
};

// What a handler works with. All of it outlives the handler.
struct HandlerTools : ExecutorOptions {
  Mailbox<Message>& answers;
  Spills& spills;
  SlotTable& table;    // a started attempt is entered; idle before it is told
  LinePrinter* lines;  // null but where whole lines are printed
  LoadWatch& load;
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
  // Does nothing by default, because only `exec` runs the parts of gangs.
  virtual void Start(const StartPart& start) {}
  // Does nothing if the handler has no task in the slot.
  virtual void Clear(const ClearSlot& clear) = 0;
  // Returns true if the handler will reply with OutputPeeked.
  virtual bool Peek(const PeekOutput& peek) { return false; }
  // See DrainSlots.
  virtual void Drain() = 0;
};

inline bool Concerns(const StopTasks& stop, uint32_t batch) {
  return stop.batch == 0 || stop.batch == batch;
}

// The times of a spec, in a range that is safe to calculate with. Duration::max(): no timeout.
inline Duration TimeoutOf(const pb::Spec& spec) {
  if (spec.timeout_us() == 0) return Duration::max();
  return Micros(
      static_cast<int64_t>(std::min<uint64_t>(spec.timeout_us(), Duration::max().count())));
}

inline Duration GraceOf(const pb::Spec& spec) {
  return Micros(static_cast<int64_t>(spec.grace_us()));
}

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_HANDLER_H_
