// Tally: gathers how a slot's tasks ended into as few messages as will hold it. Plain successes in
// a row are one entry if they are short. The start of a task is its end minus its run time.
#ifndef FANMILL_WORKER_EXEC_TALLY_H_
#define FANMILL_WORKER_EXEC_TALLY_H_

#include <string>

#include "lib/core/instant.h"
#include "lib/core/local.h"
#include "lib/core/message.h"
#include "lib/os/mailbox.h"

namespace fanmill {

class Tally {
 public:
  // `began`: when the first of the tasks to come began.
  Tally(Mailbox<Message>& answers, uint32_t slot, Instant began);

  // A success without a byte of output. `run_us` is told as part of a sum.
  void AddOk(const TaskToRun& task, Duration run, Instant ended);
  // The same for a task that was measured. A task with a known peak shares no entry. R160
  void AddOk(const TaskToRun& task, const TaskOutcome& outcome, Instant ended);
  void Add(TaskOutcome outcome, Instant ended);
  // The tasks from index `next` of the work on were stopped before they began.
  void AddCancelled(const RunTasks& work, size_t next, Instant ended, int code = 0);
  // Takes those out of the work that come after the one that runs, since `began`, and tells it at
  // once.
  void GiveBackAfter(size_t running, RunTasks& work, Instant began, int code = 0);
  void NoteOwnDirectory() { in_own_directory_ = true; }  // R289
  bool empty() const { return ran_.ok_count == 0 && ran_.outcomes.empty(); }
  // What was gathered, for later.
  TasksRan Take(bool idle);
  // Tells what was gathered, and begins anew. `idle`: it was the last of the slot's tasks.
  void Tell(bool idle);

 private:
  Mailbox<Message>& answers_;
  TasksRan ran_;
  bool in_own_directory_ = false;
};

// An outcome without output.
TaskOutcome EndedAs(const TaskToRun& task, pb::Status status, int code, Duration run);
// Of a task that was cancelled while it waited for its turn.
TaskOutcome NeverBegun(const TaskToRun& task);
// How a task ended that never began, for this reason. `host_error`: the errno if the host lacks
// something that others may have, else 0. R114
TaskOutcome NotStarted(const TaskToRun& task, std::string reason, int host_error = 0,
                       bool lacks_files = false);

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_TALLY_H_
