// Tool: a tool as all slots of a worker share it. It starts the processes, and sets the pause after
// starts that fail.
#ifndef FANMILL_WORKER_EXEC_TOOL_H_
#define FANMILL_WORKER_EXEC_TOOL_H_

#include <cstdint>
#include <memory>
#include <string>

#include "lib/core/instant.h"
#include "lib/core/local.h"
#include "worker/exec/exec_command.h"
#include "worker/exec/handler.h"
#include "worker/tool/tool_process.h"

namespace fanmill {

class Tool {
 public:
  // The tool that these tasks ask for.
  Tool(const HandlerTools& tools, const RunTasks& work);

  // Starts a process for the slot and the grant of `work`. Returns null if the start has failed
  // already.
  std::unique_ptr<ToolProcess> Start(Instant now, const RunTasks& work,
                                     const WatchDescriptor& watch);
  void OnReady();
  void OnReadyEnded() { --ready_; }
  // `what` the process did that was started at `started`.
  void OnFailedStart(Instant now, Instant started, const std::string& what);

  // Returns true if tasks should not wait for the next start.
  bool IsGivenUp() const;
  // Returns true if its batch has ended: the session has then released the spec.
  bool IsOver() const { return batch_ != 0 && spec_.expired(); }
  // Returns true if its batch waits for its processes to exit by themselves. R207
  bool IsAwaited() const { return maker_.spec()->awaits_tools(); }
  // The end of a task because of the last failed start. Other hosts may try the task. R114
  TaskOutcome Refusal(const TaskToRun& task) const;
  std::string Sentence(const std::string& what) const { return "tool '" + name_ + "' " + what; }

  DirectoryCheck& directory() { return maker_.directory(); }
  uint32_t batch() const { return batch_; }  // that brought it; 0: it is the worker's
  Instant next_start() const { return next_start_; }

 private:
  const HandlerTools& tools_;
  const uint32_t batch_;
  const std::weak_ptr<const pb::Spec> spec_;
  const std::string name_;
  CommandMaker maker_;
  ToolTimes times_;
  int ready_ = 0;     // processes
  int failures_ = 0;  // in a row
  std::string failure_;
  bool lacks_files_ = false;  // as in the SpawnFailure of the last start
  Instant next_start_{};
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_TOOL_H_
