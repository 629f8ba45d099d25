#include "worker/tool/tool_pipes.h"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>

#include "lib/os/process.h"

namespace fanmill {
namespace {

enum PipeEnd { kReadEnd = 0, kWriteEnd = 1 };

// The largest pipe that a tool can ask for, by the default of /proc/sys/fs/pipe-max-size.
constexpr size_t kPipeBytesMax = 1 << 20;
// A pipe that has been full gets this size. All pipes of a user share 64 MiB, see pipe(7).
constexpr int kUsualPipeBytes = 64 << 10;
constexpr int kBusyPipeBytes = 256 << 10;

// Returns false with errno set if it fails.
bool OpenToolPipe(PipeEnd our_end, FileDescriptor& ours, FileDescriptor& tools) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return false;
  ours = FileDescriptor(ends[our_end]);
  tools = FileDescriptor(ends[1 - our_end]);
  return fcntl(ours.get(), F_SETFL, O_NONBLOCK) == 0;
}

// Works on both ends of a pipe, see pipe(7).
size_t BytesIn(const FileDescriptor& pipe) {
  int bytes = 0;
  return ioctl(pipe.get(), FIONREAD, &bytes) == 0 ? static_cast<size_t>(bytes) : 0;
}

}  // namespace

Spawned ToolPipes::Start(Command command, const WatchDescriptor& watch) {
  FileDescriptor in, out, err;
  if (!OpenToolPipe(kWriteEnd, stdin_, in) || !OpenToolPipe(kReadEnd, stdout_, out) ||
      !OpenToolPipe(kReadEnd, stderr_, err)) {
    const int error = errno;
    return {{}, {error, "cannot create its pipes: " + ErrorText(error)}};
  }
  command.stdin_fd = in.get();
  Spawned spawned = Spawn(command, out.get(), err.get());
  if (spawned.failure.error != 0) return spawned;
  watch(stdin_.get(), EPOLLOUT | EPOLLET);
  for (const int fd : {stdout_.get(), stderr_.get(), spawned.child.pidfd}) watch(fd, EPOLLIN);
  return spawned;
}

void ToolPipes::Write() {
  while (written_ < queued_.size()) {
    const ssize_t size = write(stdin_.get(), queued_.data() + written_, queued_.size() - written_);
    if (size < 0) {
      is_stdin_broken_ = errno == EPIPE;
      return;
    }
    written_ += static_cast<size_t>(size);
  }
  queued_.clear();
  written_ = 0;
}

void ToolPipes::CloseStdin() { stdin_ = FileDescriptor(); }

size_t ToolPipes::CountUnread() const { return queued_.size() - written_ + BytesIn(stdin_); }

const char* ToolPipes::ClosedByTool() const {
  if (stdout_.get() < 0) return "stdout";
  return is_stdin_broken_ ? "stdin" : nullptr;
}

std::string ToolPipes::Read(FileDescriptor& pipe) {
  if (pipe.get() < 0) return "";
  static thread_local const std::unique_ptr<char[]> buffer(new char[kPipeBytesMax]);
  const ssize_t size = read(pipe.get(), buffer.get(), kPipeBytesMax);
  if (size == kUsualPipeBytes && fcntl(pipe.get(), F_GETPIPE_SZ) == kUsualPipeBytes)
    fcntl(pipe.get(), F_SETPIPE_SZ, kBusyPipeBytes);
  if (size == 0) pipe = FileDescriptor();
  return {buffer.get(), static_cast<size_t>(std::max<ssize_t>(size, 0))};
}

}  // namespace fanmill
