// LoadWatch decides when to sample the commands and tools of the slot table, and sends
// LoadMeasured. Reading /proc may block, so it has a thread of its own. That thread takes a bounded
// share of one CPU for any number of slots, and sleeps while no process has a task. R271
#ifndef FANMILL_WORKER_EXEC_LOAD_WATCH_H_
#define FANMILL_WORKER_EXEC_LOAD_WATCH_H_

#include <condition_variable>
#include <mutex>
#include <thread>

#include "lib/core/message.h"
#include "lib/os/mailbox.h"
#include "worker/process/slot_table.h"

namespace fanmill {

class AttemptSampler;

class LoadWatch {
 public:
  LoadWatch(const SlotTable& table, Mailbox<Message>& answers) : table_(table), answers_(answers) {}
  ~LoadWatch();

  // It measures nothing without this call, or if the host has no room for the thread.
  void Start();
  // Call it after an attempt has entered the table. Only the first call after an idle time makes a
  // system call.
  void NoteAttempt();

 private:
  void SampleWhileBusy(AttemptSampler& attempts);
  // These two return false if the thread must end.
  bool AwaitAttempt();
  bool Sleep(Duration time);
  bool TakeNewAttempt();

  const SlotTable& table_;
  Mailbox<Message>& answers_;
  std::mutex mutex_;  // for the three flags
  std::condition_variable changed_;
  bool has_new_attempt_ = false;
  bool is_idle_ = false;
  bool must_end_ = false;
  std::thread thread_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_LOAD_WATCH_H_
