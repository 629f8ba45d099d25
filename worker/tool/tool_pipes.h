// ToolPipes: stdin, stdout and stderr of a tool. No call blocks, because the tool may itself wait
// for space in another pipe. REQUIRES: the process ignores SIGPIPE.
#ifndef FANMILL_WORKER_TOOL_TOOL_PIPES_H_
#define FANMILL_WORKER_TOOL_TOOL_PIPES_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "lib/os/file.h"
#include "worker/process/spawn.h"

namespace fanmill {

// Adds a descriptor to the caller's epoll set, for these events.
using WatchDescriptor = std::function<void(int fd, uint32_t events)>;

class ToolPipes {
 public:
  // Starts the command at the other ends of the pipes.
  Spawned Start(Command command, const WatchDescriptor& watch);

  void Queue(std::string_view bytes) { queued_.append(bytes); }
  void Write();  // as much of the queue as fits
  void CloseStdin();
  // Returns how many of the queued bytes the tool has not read.
  size_t CountUnread() const;

  // Each returns the bytes that wait in the pipe.
  std::string ReadStdout() { return Read(stdout_); }
  std::string ReadStderr() { return Read(stderr_); }
  // Returns "stdin" or "stdout" if the tool has closed it, or else null.
  const char* ClosedByTool() const;

 private:
  static std::string Read(FileDescriptor& pipe);

  FileDescriptor stdin_, stdout_, stderr_;
  bool is_stdin_broken_ = false;
  std::string queued_;
  size_t written_ = 0;  // bytes of queued_
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_TOOL_TOOL_PIPES_H_
