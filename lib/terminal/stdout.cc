#include "lib/terminal/stdout.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <optional>

#include "absl/strings/str_cat.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/terminal/progress.h"
#include "lib/transfer/thread_waits.h"

namespace fanmill::cli {
namespace {

constexpr size_t kPieceBytes = 64 << 10;  // after each it is known that somebody reads

absl::Status OutputError(int error) {
  if (error == EPIPE) return NobodyReads();
  return absl::UnavailableError(absl::StrCat("cannot write the output: ", ErrorText(error)));
}

std::atomic<uint64_t> stdout_bytes{0};
std::atomic<bool> unflushed{false};  // something was written and not flushed since

// Elsewhere nothing is in the way of the line; and into a pipe one may wait for long.
bool IsTerminal(int fd) {
  static const bool terminals[] = {isatty(STDIN_FILENO) != 0, isatty(STDOUT_FILENO) != 0,
                                   isatty(STDERR_FILENO) != 0};
  return terminals[fd];
}

bool IsStdoutOnDisk() {
  static const bool is_file = [] {
    struct stat status = {};
    return fstat(STDOUT_FILENO, &status) == 0 && S_ISREG(status.st_mode);
  }();
  return is_file;
}

}  // namespace

absl::Status NobodyReads() { return absl::AbortedError("the reader of the output has exited"); }

absl::Status WriteStdout(const std::string& bytes) {
  if (bytes.empty()) return absl::OkStatus();
  std::optional<AboveProgress> above;
  if (IsTerminal(STDOUT_FILENO)) above.emplace().Printed(bytes);
  unflushed = true;
  std::optional<TimedWait> wait;  // The clock would cost more than a short write.
  if (bytes.size() >= BUFSIZ && IsStdoutOnDisk()) wait.emplace(&ThreadWaits::disk);
  for (size_t at = 0; at < bytes.size(); at += kPieceBytes) {
    const size_t size = std::min(kPieceBytes, bytes.size() - at);
    stdout_bytes += size;
    if (std::fwrite(bytes.data() + at, 1, size, stdout) != size) return OutputError(errno);
  }
  return absl::OkStatus();
}

uint64_t StdoutBytes() { return stdout_bytes; }

absl::Status FlushStdout(bool synced) {
  if (!unflushed.exchange(false)) return absl::OkStatus();  // or the line would flicker
  std::optional<AboveProgress> above;
  if (IsTerminal(STDOUT_FILENO)) above.emplace();
  if (std::fflush(stdout) != 0) return OutputError(errno);
  if (synced && fdatasync(STDOUT_FILENO) != 0 && errno != EINVAL && errno != EROFS) {
    return OutputError(errno);
  }
  return absl::OkStatus();
}

absl::Status WriteStderr(const std::string& bytes) {
  AboveProgress above;
  if (IsTerminal(STDERR_FILENO)) above.Printed(bytes);
  const bool written = std::fwrite(bytes.data(), 1, bytes.size(), stderr) == bytes.size();
  return written ? absl::OkStatus() : OutputError(errno);
}

absl::Status WriteAndFlushStdout(const std::string& bytes) {
  const absl::Status written = WriteStdout(bytes);
  return written.ok() ? FlushStdout() : written;
}

int PrintOut(const std::string& text) {
  const absl::Status printed = WriteAndFlushStdout(text);
  return printed.ok() ? kExitOk : Complain(printed);
}

}  // namespace fanmill::cli
