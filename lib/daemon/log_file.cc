#include "lib/daemon/log_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "lib/core/check.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

// O_APPEND keeps the file whole if logrotate copies and truncates it.
constexpr int kAppend = O_WRONLY | O_CREAT | O_APPEND | O_NOCTTY | O_CLOEXEC;

// Returns 0, or the errno. A pipe without a reader is an error: open would wait for one.
int WriteTo(const std::string& path, int flags) {
  const int file = open(path.c_str(), flags | O_NONBLOCK, 0600);
  if (file < 0) return errno;
  fcntl(file, F_SETFL, O_APPEND);  // writes may wait
  for (const int standard : {STDOUT_FILENO, STDERR_FILENO}) dup2(file, standard);
  if (file > STDERR_FILENO) close(file);
  return 0;
}

void HoldBackHangup() {
  sigset_t hangup;
  sigemptyset(&hangup);
  sigaddset(&hangup, SIGHUP);
  FANMILL_CHECK(pthread_sigmask(SIG_BLOCK, &hangup, nullptr) == 0);
  std::signal(SIGHUP, SIG_DFL);  // a signal that is ignored would not wait
}

}  // namespace

absl::Status OpenLog(std::string& path) {
  if (path.empty()) return absl::OkStatus();
  if (const int error = WriteTo(path, kAppend); error != 0) {
    return absl::UnavailableError(absl::StrCat("cannot open the log file ", path, ": ",
                                               ErrorText(error),
                                               "; choose another file with --log"));
  }
  HoldBackHangup();
  std::error_code error;
  const std::filesystem::path resolved = std::filesystem::canonical(path, error);
  if (!error) path = resolved.string();
  return absl::OkStatus();
}

absl::Status ReopenLog(const std::string& path) {
  const int error = WriteTo(path, kAppend | O_NOFOLLOW);
  if (error == 0) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("cannot open the log file ", path, " again: ",
                                             error == ELOOP ? "it is a link" : ErrorText(error),
                                             "; the log continues in the old file"));
}

}  // namespace fanmill
