// Spills: outputs too large for a message, kept in their files until the session has read them.
// Files are read in a thread of their own: a slow disk must not hold up whoever asks.
#ifndef FANMILL_WORKER_EXEC_SPILLS_H_
#define FANMILL_WORKER_EXEC_SPILLS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "lib/core/local.h"
#include "lib/core/message.h"
#include "lib/os/mailbox.h"
#include "worker/process/capture.h"

namespace fanmill {

class Spills {
 public:
  // Answers to Read go to `replies`, which outlives this.
  explicit Spills(Mailbox<Message>& replies);
  ~Spills();

  // Keeps a stream that has spilled, and moves any other into `text`. Any thread may call it.
  SpilledOutput Keep(CapturedStream stream, std::string& text);
  // Answered by an OutputRead. Its bytes are empty past the end, where the disk fails, and for a
  // handle that is not known.
  void Read(const ReadOutput& read);
  std::string PathOf(uint64_t handle);
  // The file is gone once the reads before it are answered.
  void Done(const OutputDone& done);

 private:
  void Serve();
  std::string Bytes(const ReadOutput& read);
  void Forget(uint64_t handle);

  using Order = std::variant<ReadOutput, OutputDone, std::monostate>;  // monostate: the end

  Mailbox<Message>& replies_;
  Mailbox<Order> orders_;
  std::mutex mutex_;
  uint64_t next_handle_ ABSL_GUARDED_BY(mutex_) = 1;
  std::map<uint64_t, std::shared_ptr<const CapturedStream>> kept_ ABSL_GUARDED_BY(mutex_);
  std::thread thread_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_SPILLS_H_
