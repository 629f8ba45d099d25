// Takes the notices of sbatch past an engine that reads its stderr, to the stderr of
// `fanmill as-slurm`. No process keeps that stream open for this purpose. A notice is lost if the
// stream is a socket, if it is full, or if COMMAND has ended or has replaced it.
#ifndef FANMILL_SLURM_BASE_NOTICE_DETOUR_H_
#define FANMILL_SLURM_BASE_NOTICE_DETOUR_H_

#include <csignal>

#include "lib/os/file.h"

namespace fanmill::slurm {

// Names this process's stderr in a variable, for the commands that it starts.
void OfferStderr();

// Returns true if stderr is a pipe or a socket, and is not the offered stream.
bool IsStderrCaptured();

// While it exists, stderr is the offered stream, if that can be opened.
class NoticeDetour {
 public:
  explicit NoticeDetour(bool is_wanted);
  NoticeDetour(const NoticeDetour&) = delete;
  NoticeDetour& operator=(const NoticeDetour&) = delete;
  ~NoticeDetour();

 private:
  FileDescriptor own_stderr_;
  void (*on_broken_pipe_)(int) = SIG_DFL;
};

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_BASE_NOTICE_DETOUR_H_
