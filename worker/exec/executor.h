// Executor: runs tasks, by whatever handler their batch asks for, and says how they ended. It
// decides nothing about which tasks run where: that is the session's, which gives each slot one
// RunTasks at a time and gets TasksRan back, the last of them with `idle`.
#ifndef FANMILL_WORKER_EXEC_EXECUTOR_H_
#define FANMILL_WORKER_EXEC_EXECUTOR_H_

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "lib/core/message.h"
#include "lib/os/local_peer.h"
#include "lib/os/mailbox.h"
#include "worker/exec/handler.h"
#include "worker/exec/spills.h"
#include "worker/process/slot_table.h"

namespace fanmill {

// "NAME=value" of this process.
std::vector<std::string> OwnEnvironment();

// That one task may need open at a time: its process, two pipes and what spills from them.
uint32_t FilesOfOneTask(const ExecutorOptions& options);

// It handles the messages of kExecutor in lib/core/local.h, and has few threads for any number of
// slots. Its end kills whatever runs, and waits for it and until the lines that tasks wrote are
// printed.
class Executor final : public LocalPeer {
 public:
  // As many slots as the table has; the table outlives it. REQUIRES: all handlers exist.
  Executor(const ExecutorOptions& options, SlotTable& table);

  bool Deliver(Message message) override;
  int event_fd() const override { return answers_.event_fd(); }
  void Collect(std::vector<Message>& messages) override;
  // Makes the event fire, so that Collect is called. From any thread.
  void Wake() { answers_.Wake(); }
  // Until the lines that tasks wrote are printed, or never will be. From any thread.
  void AwaitLines();
  // Lines that are not printed yet never will be: nobody waits for whom reads them. From any
  // thread.
  void AbandonLines();
  // Waits for the answer of the thread that runs the processes. From any other thread.
  std::vector<RunningAttempt> Inspect(InspectAttempts order);
  // Returns a path that opens a spilled output until its OutputDone. From any thread.
  std::string PathOfOutput(uint64_t handle) { return spills_.PathOf(handle); }

 private:
  bool OnRun(RunTasks work);  // true: it has ended already
  void OnStop(const StopTasks& stop);
  void OnPeek(const PeekOutput& peek);
  bool AllStopped(TasksStopped& stopped);
  void Refuse(const RunTasks& work, const std::string& reason);

  Mailbox<Message> answers_;
  Spills spills_;
  std::unique_ptr<LinePrinter> lines_;  // of TaskOutput::kLines
  LoadWatch load_;
  HandlerTools tools_;
  const std::set<std::string> offered_;
  std::map<std::string, std::unique_ptr<Handler>> handlers_;  // exec also runs the tools
  struct Stopping {
    size_t answers = 0;  // of handlers, that are to come
    uint32_t left = 0;
  };
  std::map<uint32_t, Stopping> stopping_;  // by batch
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_EXECUTOR_H_
