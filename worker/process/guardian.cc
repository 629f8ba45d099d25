#include "worker/process/guardian.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <new>
#include <thread>

#include "lib/core/check.h"
#include "lib/os/held_process.h"
#include "lib/os/pause_hook.h"
#include "lib/os/process_stat.h"
#include "lib/os/scheduler_signals.h"
#include "lib/os/stop_signals.h"
#include "worker/process/descendants.h"
#include "worker/process/pause_relay.h"
#include "worker/process/spawn.h"

namespace fanmill {
namespace {

struct Pipe {
  int read_end;
  int write_end;
};

Pipe MakePipe() {
  int ends[2];
  FANMILL_CHECK(pipe2(ends, O_CLOEXEC | O_NONBLOCK) == 0);
  return {ends[0], ends[1]};
}

// A pipe that came to be descriptor 1 would get somebody's log lines.
void OccupyStandardDescriptors() {
  int fd;
  do {
    fd = open("/dev/null", O_RDWR);
  } while (fd >= 0 && fd <= STDERR_FILENO);
  if (fd >= 0) close(fd);
}

bool WaitReadable(int fd) {
  pollfd wanted{fd, POLLIN, 0};
  return poll(&wanted, 1, -1) > 0;
}

// What all of the guarded know.
struct Guarded {
  const GuardianHooks& hooks;
  std::atomic<bool>& reported;         // the working child has told of a guardian's death
  std::atomic<pid_t>& working_child;   // 0: there is none yet
  std::atomic<uint64_t>& child_began;  // its ProcessStat::began, set first
  // These descendants are older than the guardians, such as the gzip of `fanmill run > >(gzip)`.
  std::vector<pid_t> inherited;
};

// It tells of that itself: a guardian that is left may be killed before it comes to it.
[[noreturn]] void EndWithoutGuardian(const Guarded& guarded) {
  StopSpawning();
  Death death;
  bool quiet = false;
  while (!quiet) {  // a spawn under way may still make a child that this round does not see
    quiet = !SpawnUnderWay();
    death.left_over = KillAllDescendants();
  }
  death.status = W_EXITCODE(kGuardianDiedCode, 0);
  if (guarded.hooks.on_child_death) guarded.hooks.on_child_death(death);
  guarded.reported.store(true);
  _exit(kGuardianDiedCode);
}

// How one of the guarded reaches the guardian above it.
struct Above {
  int words;  // to be read; ends with the guardian
  int still;  // where to say that all stands still
};

void OnWord(uint8_t signal, const Guarded& guarded, const Above& guardian, int signals_out) {
  if (signal == SIGTSTP) {
    PauseHook::PauseAll();
    SendByte(guardian.still, signal);
  } else if (signal == SIGCONT) {
    PauseHook::ResumeAll();
  } else if (signal == SIGHUP && guarded.hooks.on_hangup) {
    guarded.hooks.on_hangup();
  } else {
    SendByte(signals_out, signal);
  }
}

// In a thread of its own, since the child's loop may hang just when the guardian dies.
void WatchGuardian(const Guarded& guarded, Above guardian, int signals_out) {
  while (true) {
    uint8_t words[64];
    const ssize_t n = read(guardian.words, words, sizeof words);
    if (n == 0) EndWithoutGuardian(guarded);
    for (ssize_t i = 0; i < n; ++i) OnWord(words[i], guarded, guardian, signals_out);
    if (n < 0) WaitReadable(guardian.words);
  }
}

// Between two attempts to use the terminal from the background: we shall be stopped in a moment.
void Nap(int) {
  const int error = errno;
  poll(nullptr, 0, 10);
  errno = error;
}

// Where they are blocked, a terminal gives an error to who reads from it in the background. Like
// this it sends them to the whole group, and the outer guardian sees to it that all is stopped;
// who reads goes on when the job is in the foreground again.
void LetTheTerminalStopUs() {
  sigset_t set;
  sigemptyset(&set);
  for (const int signal : {SIGTTIN, SIGTTOU}) {
    struct sigaction action = {};
    FANMILL_CHECK(sigaction(signal, nullptr, &action) == 0);
    if (action.sa_handler == SIG_IGN) continue;
    action.sa_handler = Nap;
    // Who reads looks anew whether there is anything: what was there may have been the shell's.
    action.sa_flags = signal == SIGTTIN ? 0 : SA_RESTART;
    FANMILL_CHECK(sigaction(signal, &action, nullptr) == 0);
    sigaddset(&set, signal);
  }
  FANMILL_CHECK(pthread_sigmask(SIG_UNBLOCK, &set, nullptr) == 0);
}

int BeWorkingChild(const std::function<int(int)>& child_main, const Guarded& guarded,
                   Above guardian) {
  guarded.child_began.store(StatOf(getpid()).began);
  guarded.working_child.store(getpid());
  BecomeSubreaper();
  const Pipe signals = MakePipe();
  std::thread(WatchGuardian, std::cref(guarded), guardian, signals.write_end).detach();
  LetTheTerminalStopUs();
  return child_main(signals.read_end);
}

// Where a guardian hears of signals: from the kernel, or from the guardian above it, whose death it
// hears of by the end of that pipe.
struct SignalSource {
  int fd;
  bool is_kernel;
};

// How a guardian reaches the process below it.
struct Below {
  pid_t pid;
  int words;  // where to write
  int still;  // to be read
};

enum class Died { kChild, kGuardianAbove };

int stop_signal = 0;  // the first that came to this process

// Passes on what has come. False when the guardian above is dead.
bool PassSignalsOn(const SignalSource& from, const Below& child, const GuardianHooks& hooks,
                   PauseRelay& pauses) {
  const auto pass_on = [&](uint8_t signal) {  // true: it asks to stop
    if (pauses.Take(signal)) return false;
    SendByte(child.words, signal);
    if (signal != SIGHUP || !hooks.on_hangup) return true;
    hooks.on_hangup();
    return false;
  };
  if (from.is_kernel) {
    signalfd_siginfo got;
    while (read(from.fd, &got, sizeof got) == sizeof got) {
      if (pass_on(static_cast<uint8_t>(got.ssi_signo)) && stop_signal == 0) {
        stop_signal = static_cast<int>(got.ssi_signo);
      }
    }
    return true;
  }
  for (uint8_t signal;;) {
    const ssize_t n = read(from.fd, &signal, 1);
    if (n == 0) return false;
    if (n < 0) return true;
    pass_on(signal);
  }
}

// Takes in what the child says of a pause. False when it will say no more.
bool HearStill(int still, PauseRelay& pauses) {
  uint8_t word;
  ssize_t n;
  while ((n = read(still, &word, 1)) == 1) pauses.OnStill();
  return n != 0;
}

// Blocks SIGCHLD, and returns a descriptor that is readable after a child has ended, stopped or
// continued. Earlier changes are not reported. REQUIRES: the process has one thread.
FileDescriptor WatchChildren() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGCHLD);
  FANMILL_CHECK(pthread_sigmask(SIG_BLOCK, &set, nullptr) == 0);
  FileDescriptor changes(signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK));
  FANMILL_CHECK(changes.get() >= 0);
  return changes;
}

void DiscardChanges(int changes) {
  signalfd_siginfo change;
  while (read(changes, &change, sizeof change) > 0) continue;
}

bool IsReapable(pid_t child) {
  siginfo_t dead{};
  FANMILL_CHECK(waitid(P_PID, static_cast<id_t>(child), &dead, WEXITED | WNOHANG | WNOWAIT) == 0);
  return dead.si_pid != 0;
}

// Returns at the first death. The child stays unreaped.
Died AwaitDeath(int changes, const SignalSource& signals, const Below& child,
                const GuardianHooks& hooks, PauseRelay& pauses) {
  if (IsReapable(child.pid)) return Died::kChild;
  int still = child.still;  // -1: ended, since the child is ending; poll passes over it
  SuspensionWatch suspension(child.pid, signals.is_kernel ? nullptr : hooks.suspension);
  while (true) {
    suspension.Tick();
    pollfd wanted[] = {{changes, POLLIN, 0}, {signals.fd, POLLIN, 0}, {still, POLLIN, 0}};
    if (poll(wanted, 3, signals.is_kernel ? pauses.WaitMillis() : suspension.WaitMillis()) < 0) {
      FANMILL_CHECK(errno == EINTR);
      continue;
    }
    DiscardChanges(changes);
    if (IsReapable(child.pid)) return Died::kChild;
    if (wanted[1].revents != 0 && !PassSignalsOn(signals, child, hooks, pauses)) {
      return Died::kGuardianAbove;
    }
    if (wanted[2].revents != 0 && !HearStill(still, pauses)) still = -1;
    pauses.Tick();
  }
}

Death ReapAll(pid_t child, const std::vector<pid_t>& spared,
              const std::function<void()>& before_kill) {
  Death death;
  const auto on_reaped = [&](pid_t pid, int status) {
    if (pid == child) death.status = status;
  };
  death.left_over = KillAllDescendants(on_reaped, before_kill, spared);
  if (death.left_over > 0) {
    std::fprintf(
        stderr,
        "fanmill: %d of the processes started by tasks could not be killed within %lld s. They "
        "belong to another user or hang in the kernel; to see them: ps --ppid %d\n",
        death.left_over, static_cast<long long>(kKillTimeMax.count()), getpid());
  }
  return death;
}

// How long the working child is left alone to end what it started, once it knows that it must.
constexpr std::chrono::seconds kOwnEndTimeMax{4};

// It does so itself, and goes on when the guardians are killed meanwhile; were it killed first, and
// the killer next, nobody would be left to go on.
// The working child is the caller's own child here: if the inner guardian died, the outer one has
// adopted it.
void AwaitOwnEnd(const Guarded& guarded, int changes) {
  const pid_t pid = guarded.working_child.load();
  const auto child = HeldProcess::IfBegan(pid, guarded.child_began.load());
  if (!child.has_value()) return;
  child->Signal(SIGCONT);  // it may be stopped
  const auto give_up = std::chrono::steady_clock::now() + kOwnEndTimeMax;
  while (!child->HasEnded()) {
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(give_up - std::chrono::steady_clock::now());
    if (left.count() <= 0) return;
    pollfd wanted{changes, POLLIN, 0};
    poll(&wanted, 1, static_cast<int>(left.count()));
    DiscardChanges(changes);
  }
}

int ExitCodeOf(int status) {
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int BeGuardian(const Below& child, const Guarded& guarded, const SignalSource& signals,
               PauseRelay pauses, const std::atomic<bool>& returned) {
  const FileDescriptor changes =
      WatchChildren();  // after the fork, so the child's mask is as before
  const Died died = AwaitDeath(changes.get(), signals, child, guarded.hooks, pauses);
  close(child.words);  // whoever is below sees it
  const bool orderly = died == Died::kChild && returned.load();
  const bool is_outer = signals.is_kernel;
  if (orderly && is_outer) {  // The inner guardian has ended all processes of the tasks.
    int status = 0;
    waitpid(child.pid, &status, 0);
    return ExitCodeOf(status);
  }
  if (!orderly) AwaitOwnEnd(guarded, changes.get());
  const Death death = ReapAll(child.pid, is_outer ? guarded.inherited : std::vector<pid_t>(), [&] {
    if (!orderly || !guarded.hooks.on_leftovers) return;
    const std::vector<Leftover> leftovers = FindLeftovers();
    if (!leftovers.empty()) guarded.hooks.on_leftovers(leftovers);
  });
  const bool untold = !returned.load() && !guarded.reported.load();
  if (untold && guarded.hooks.on_child_death) guarded.hooks.on_child_death(death);
  return died == Died::kGuardianAbove ? kGuardianDiedCode : ExitCodeOf(death.status);
}

// Of this process, in memory shared with the guardian above it: it ended in order.
std::atomic<bool>* ended_in_order = nullptr;

// In memory shared across the forks.
template <class T>
std::atomic<T>& MakeShared() {
  void* page = mmap(nullptr, sizeof(std::atomic<T>), PROT_READ | PROT_WRITE,
                    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  FANMILL_CHECK(page != MAP_FAILED);
  return *new (page) std::atomic<T>(T{});
}

// Forks: runs body in the new process, which ends with it, and guards that. `up_fd` as of
// PauseRelay.
int Guard(const std::function<int(Above guardian)>& body, const Guarded& guarded,
          const SignalSource& signals, int up_fd) {
  BecomeSubreaper();
  std::atomic<bool>& returned = MakeShared<bool>();
  const Pipe down = MakePipe();
  const Pipe up = MakePipe();
  std::fflush(nullptr);  // or what is buffered would be written twice
  const pid_t child = fork();
  if (child == 0) {
    close(signals.fd);
    if (up_fd >= 0) close(up_fd);
    close(down.write_end);
    close(up.read_end);
    ended_in_order = &returned;
    EndGuarded(body({down.read_end, up.write_end}));
  }
  close(down.read_end);
  close(up.write_end);
  if (child < 0) {
    std::fprintf(stderr, "fanmill: cannot create a process: %s; check ulimit -u\n",
                 std::strerror(errno));
    close(down.write_end);
    return kCannotGuardCode;
  }
  // In a job, it stays in the session of the tasks, and receives their signals. In a terminal, the
  // kernel would take a parent in another group of the session for a shell with job control.
  if (guarded.hooks.expects_scheduler && !signals.is_kernel) {
    HasControllingTerminal() ? setsid() : setpgid(0, 0);
  }
  return BeGuardian({child, down.write_end, up.read_end}, guarded, signals,
                    PauseRelay(child, down.write_end, up_fd), returned);
}

}  // namespace

int RunGuarded(const std::function<int(int)>& child_main, const GuardianHooks& hooks) {
  OccupyStandardDescriptors();
  signal(SIGCHLD, SIG_DFL);  // where it was ignored, nobody could wait for a child
  signal(SIGXFSZ, SIG_IGN);  // a file above ulimit -f is an error of who writes it, not the end
  sigset_t stop = BlockStopSignals({SIGQUIT, SIGTSTP, SIGTTIN, SIGTTOU, SIGCONT});
  if (hooks.expects_scheduler) BlockSchedulerSignals(stop);
  const int signal_fd = signalfd(-1, &stop, SFD_CLOEXEC | SFD_NONBLOCK);
  FANMILL_CHECK(signal_fd >= 0);
  const Guarded guarded{hooks, MakeShared<bool>(), MakeShared<pid_t>(), MakeShared<uint64_t>(),
                        HasChildren() ? Descendants(getpid()) : std::vector<pid_t>()};
  const auto work = [&](Above guardian) { return BeWorkingChild(child_main, guarded, guardian); };
  const auto guard_work = [&](Above guardian) {
    return Guard(work, guarded, {guardian.words, false}, guardian.still);
  };
  return Guard(guard_work, guarded, {signal_fd, true}, -1);
}

int StopSignal() {
  sigset_t pending;
  sigpending(&pending);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP, SIGQUIT}) {
    if (stop_signal == 0 && sigismember(&pending, signal) == 1) stop_signal = signal;
  }
  return stop_signal;
}

void EndGuarded(int exit_code) {
  ended_in_order->store(true);
  // Not exit: what was there before the fork is the first process's to tidy up, once.
  std::fflush(nullptr);
  _exit(exit_code);
}

std::vector<int> TakeSignals(int signals_fd) {
  std::vector<int> signals;
  uint8_t bytes[64];
  ssize_t n;
  while ((n = read(signals_fd, bytes, sizeof bytes)) > 0) {
    signals.insert(signals.end(), bytes, bytes + n);
  }
  return signals;
}

}  // namespace fanmill
