#include "fleet/launch/start_program.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

#include "lib/os/process.h"

namespace fanmill::fleet {
namespace {

// Returns the errno of a failure.
int BecomeProgram(char* const* argv, const char* log, const std::function<void()>& prepare) {
  const int out = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  const int in = open("/dev/null", O_RDONLY | O_CLOEXEC);
  if (out < 0 || in < 0 || dup2(in, STDIN_FILENO) < 0 || dup2(out, STDOUT_FILENO) < 0 ||
      dup2(out, STDERR_FILENO) < 0) {
    return errno;
  }
  prepare();
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGPIPE}) std::signal(number, SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  execv(argv[0], argv);
  return errno;
}

}  // namespace

Started StartProgram(char* const* argv, const char* log, const std::function<void()>& prepare) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return {0, errno};
  const pid_t pid = fork();
  if (pid == 0) {
    const int error = BecomeProgram(argv, log, prepare);
    const ssize_t told = write(ends[1], &error, sizeof error);
    _exit(told == sizeof error ? 127 : 126);
  }
  int error = pid < 0 ? errno : 0;
  close(ends[1]);
  // The pipe closes by itself when the program begins.
  const bool failed = pid > 0 && read(ends[0], &error, sizeof error) == sizeof error;
  close(ends[0]);
  if (failed) waitpid(pid, nullptr, 0);
  return {pid, error};
}

std::string StartErrorText(int error) {
  return ErrorText(error) + (error == EAGAIN ? "; raise the limit of processes (ulimit -u)" : "");
}

}  // namespace fanmill::fleet
