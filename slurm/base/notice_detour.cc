#include "slurm/base/notice_detour.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/os/process.h"
#include "lib/os/variables_file.h"

namespace fanmill::slurm {
namespace {

// The value is "PID IDENTITY". The identity protects a process that has the same id later.
constexpr char kOfferedStderr[] = "FANMILL_SLURM_STDERR";

std::string IdentityOf(const struct stat& file) {
  return absl::StrCat(file.st_dev, ":", file.st_ino);
}

std::pair<std::string, std::string> OfferedPidAndIdentity() {
  return absl::StrSplit(OwnVariable(kOfferedStderr), ' ');
}

FileDescriptor OpenOffered() {
  const auto [pid, identity] = OfferedPidAndIdentity();
  const std::string path = absl::StrCat("/proc/", pid, "/fd/2");
  struct stat file = {};
  if (stat(path.c_str(), &file) != 0 || IdentityOf(file) != identity) return FileDescriptor();
  return FileDescriptor(
      open(path.c_str(), O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
}

}  // namespace

void OfferStderr() {
  struct stat file = {};
  if (fstat(STDERR_FILENO, &file) != 0) return;
  // The next line of COMMAND would otherwise overwrite a notice.
  if (S_ISREG(file.st_mode))
    fcntl(STDERR_FILENO, F_SETFL, fcntl(STDERR_FILENO, F_GETFL) | O_APPEND);
  SetOwnVariable(absl::StrCat(kOfferedStderr, "=", getpid(), " ", IdentityOf(file)));
}

bool IsStderrCaptured() {
  struct stat file = {};
  return fstat(STDERR_FILENO, &file) == 0 && (S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode)) &&
         IdentityOf(file) != OfferedPidAndIdentity().second;
}

NoticeDetour::NoticeDetour(bool is_wanted) {
  const FileDescriptor offered = is_wanted ? OpenOffered() : FileDescriptor();
  if (offered.get() < 0) return;
  own_stderr_ = FileDescriptor(dup(STDERR_FILENO));
  on_broken_pipe_ = std::signal(SIGPIPE, SIG_IGN);
  dup2(offered.get(), STDERR_FILENO);
}

NoticeDetour::~NoticeDetour() {
  if (own_stderr_.get() < 0) return;
  dup2(own_stderr_.get(), STDERR_FILENO);
  std::signal(SIGPIPE, on_broken_pipe_);
}

}  // namespace fanmill::slurm
