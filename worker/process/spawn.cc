#include "worker/process/spawn.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>

#include "lib/core/check.h"
#include "lib/os/clone_child.h"
#include "lib/os/file.h"
#include "lib/os/landlock.h"
#include "lib/os/subprocess.h"
#include "lib/os/system_calls.h"
#include "worker/process/podman.h"
#include "worker/process/usable_cpus.h"

namespace fanmill {
namespace {

constexpr size_t kArgumentBytesMax = 128 << 10;  // the kernel's MAX_ARG_STRLEN, with the final NUL

std::atomic<bool> spawning_stopped{false};
std::atomic<int> spawns_under_way{0};

enum class Step { kNone, kClone, kConfine, kStdin, kOutput, kCwd, kPin, kExec };

// What the child is told, and what it tells: it runs in the parent's memory until it execs.
struct Plan {
  const char* program;
  char* const* argv;
  char* const* env;
  const char* cwd;
  int stdin_fd;  // -1: /dev/null
  int null_mode;
  int stdout_fd;
  int stderr_fd;
  pid_t parent;
  uint64_t changed_signals;
  pid_t group;               // to join; 0: a new one
  const rlimit* file_limit;  // nullptr: as it is
  rlimit64 tag;
  uint64_t memory_bytes;
  const cpu_set_t* cpus;
  size_t cpus_bytes;  // 0: it is not pinned
  int umask;
  int ruleset;
  Step failed_step;
  int error;
};

[[noreturn]] __attribute__((no_sanitize("address", "thread", "undefined"))) void Fail(Plan* plan,
                                                                                      Step step) {
  plan->failed_step = step;
  plan->error = errno;
  syscall(SYS_exit_group, 127);
  __builtin_unreachable();
}

constexpr uint64_t BitOf(int signal) { return uint64_t{1} << (signal - 1); }

// Raw system calls only: it shares memory with a parent that other threads go on using, so no lock
// may be taken and no libc state touched. The kernel's sigaction begins with the handler; all zero,
// it is SIG_DFL.
__attribute__((no_sanitize("address", "thread", "undefined"))) void SetAll(uint64_t signals,
                                                                           unsigned long handler) {
  const unsigned long action[8] = {handler};
  for (int signal = 1; signals != 0; ++signal, signals >>= 1) {
    if ((signals & 1) != 0) syscall(SYS_rt_sigaction, signal, action, nullptr, _NSIG / 8);
  }
}

// `changed`: those that are not as at login.
__attribute__((no_sanitize("address", "thread", "undefined"))) void ResetSignals(uint64_t changed) {
  constexpr unsigned long kDefault = 0, kIgnore = 1;
  // A terminal or a scheduler may signal our group before the child has left it. Such a signal is
  // not meant for the task.
  uint64_t pending = 0;
  syscall(SYS_rt_sigpending, &pending, _NSIG / 8);
  SetAll(pending, kIgnore);  // which forgets them
  SetAll(pending | changed, kDefault);
  // A task is in no terminal's foreground: reading from one would stop it, for ever and without a
  // word. With these two ignored it is an error.
  SetAll(BitOf(SIGTTIN) | BitOf(SIGTTOU), kIgnore);
  const uint64_t none = 0;
  syscall(SYS_rt_sigprocmask, SIG_SETMASK, &none, nullptr, _NSIG / 8);
}

// Closes all descriptors above stderr. Kernels before 5.9 have no close_range.
__attribute__((no_sanitize("address", "thread", "undefined"))) void CloseOtherDescriptors() {
  if (syscall(SYS_close_range, 3u, ~0u, 0u) == 0) return;
  const long folder = syscall(SYS_openat, AT_FDCWD, "/proc/self/fd", O_RDONLY | O_CLOEXEC, 0);
  alignas(dirent64) char entries[4096];
  long size;
  while ((size = syscall(SYS_getdents64, folder, entries, sizeof entries)) > 0) {
    for (long at = 0; at < size;) {
      const auto* const entry = reinterpret_cast<const dirent64*>(entries + at);
      long fd = 0;  // stays 0 for "." and ".."
      for (const char* digit = entry->d_name; *digit >= '0'; ++digit) fd = 10 * fd + (*digit - '0');
      if (fd > STDERR_FILENO && fd != folder) syscall(SYS_close, fd);
      at += entry->d_reclen;
    }
  }
}

__attribute__((no_sanitize("address", "thread", "undefined"))) int RunInChild(void* argument) {
  Plan* const plan = static_cast<Plan*>(argument);
  syscall(SYS_prctl, PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
  if (syscall(SYS_getppid) != plan->parent) syscall(SYS_exit_group, 127);  // it died meanwhile
  syscall(SYS_setpgid, 0, plan->group);
  if (plan->ruleset >= 0 && !EnterRuleset(plan->ruleset)) Fail(plan, Step::kConfine);
  long stdin_fd = plan->stdin_fd;
  if (stdin_fd < 0) stdin_fd = syscall(SYS_openat, AT_FDCWD, "/dev/null", plan->null_mode, 0);
  if (stdin_fd < 0) Fail(plan, Step::kStdin);
  if (stdin_fd != 0 && syscall(SYS_dup3, stdin_fd, 0, 0) < 0) Fail(plan, Step::kStdin);
  if (syscall(SYS_dup3, plan->stdout_fd, 1, 0) < 0) Fail(plan, Step::kOutput);
  if (syscall(SYS_dup3, plan->stderr_fd, 2, 0) < 0) Fail(plan, Step::kOutput);
  CloseOtherDescriptors();
  if (plan->cwd[0] != '\0' && syscall(SYS_chdir, plan->cwd) < 0) Fail(plan, Step::kCwd);
  ResetSignals(plan->changed_signals);
  if (plan->file_limit != nullptr) {
    syscall(SYS_prlimit64, 0, RLIMIT_NOFILE, plan->file_limit, nullptr);
  }
  if (plan->umask >= 0) syscall(SYS_umask, plan->umask);
  if (plan->tag.rlim_cur != 0) syscall(SYS_prlimit64, 0, RLIMIT_LOCKS, &plan->tag, nullptr);
  rlimit64 resident;
  if (plan->memory_bytes != 0 && syscall(SYS_prlimit64, 0, RLIMIT_RSS, nullptr, &resident) == 0 &&
      plan->memory_bytes < resident.rlim_cur) {
    resident.rlim_cur = plan->memory_bytes;
    syscall(SYS_prlimit64, 0, RLIMIT_RSS, &resident, nullptr);
  }
  // EINVAL means that the worker has lost all of these CPUs since the grant. R243
  if (plan->cpus_bytes != 0 &&
      syscall(SYS_sched_setaffinity, 0, plan->cpus_bytes, plan->cpus) < 0 && errno != EINVAL) {
    Fail(plan, Step::kPin);
  }
  syscall(SYS_execve, plan->program, plan->argv, plan->env);
  Fail(plan, Step::kExec);
}

__attribute__((no_sanitize("address", "thread", "undefined"))) int LeadGroup(void*) {
  syscall(SYS_setpgid, 0, 0);
  syscall(SYS_exit_group, 0);
  __builtin_unreachable();
}

std::string TooLongText(const Command& command) {
  const auto is_long = [](const std::string& text) { return text.size() >= kArgumentBytesMax; };
  size_t total = 0;
  for (const auto* texts : {&command.argv, &command.env}) {
    for (const std::string& text : *texts) total += text.size() + 1 + sizeof(char*);
  }
  const auto arg = std::find_if(command.argv.begin(), command.argv.end(), is_long);
  if (arg != command.argv.end()) {
    return "argument " + std::to_string(arg - command.argv.begin()) + " has " +
           std::to_string(arg->size()) + " bytes, but Linux allows at most " +
           std::to_string(kArgumentBytesMax - 1) + "; put the value in a file";
  }
  const auto var = std::find_if(command.env.begin(), command.env.end(), is_long);
  if (var != command.env.end()) {
    return "environment variable " + var->substr(0, std::min<size_t>(var->find('='), 64)) +
           " has " + std::to_string(var->size()) + " bytes, but Linux allows at most " +
           std::to_string(kArgumentBytesMax - 1) + "; put the value in a file";
  }
  return "arguments and environment have " + std::to_string(total) +
         " bytes together, more than the system allows (a quarter of ulimit -s); put values in a "
         "file";
}

std::string ExecReason(const Command& command, int error) {
  switch (error) {
    case E2BIG:
      return TooLongText(command);
    case ENOEXEC:
      return "it is not a program for this machine";
    case ENOENT:
      return "the file, or the interpreter in its first line, does not exist";
    case EACCES:
      return "permission denied; check its mode, the folders above it, and the mount option noexec";
    case ETXTBSY:
      return "a process has it open for writing; close it first";
    default:
      return std::strerror(error);
  }
}

SpawnFailure Explain(const Command& command, const Plan& plan) {
  const std::string what = "cannot run " + command.program + ": ";
  const std::string reason = std::strerror(plan.error);
  switch (plan.failed_step) {
    case Step::kNone:
      return {};
    case Step::kClone:
      if (plan.error == EAGAIN) {
        return {EAGAIN, what + "the process limit is reached; check ulimit -u and pids.max"};
      }
      if (plan.error == EMFILE) {
        return {EMFILE, what + "too many open files; raise ulimit -n or use fewer slots"};
      }
      return {plan.error, what + "cannot create a process: " + reason};
    case Step::kConfine:
      return {plan.error, what + "cannot confine it: " + reason};
    case Step::kStdin:
      return {plan.error, what + "cannot open /dev/null as its stdin: " + reason};
    case Step::kOutput:
      return {plan.error, what + "cannot connect its output: " + reason};
    case Step::kCwd:
      return {plan.error, what + "cannot enter its working directory " + command.cwd + ": " +
                              reason + "; create it or choose another with --cwd"};
    case Step::kPin:
      return {plan.error,
              what + "sched_setaffinity: " + reason + "; allow that call, or drop --pin"};
    case Step::kExec:
      return {plan.error, what + ExecReason(command, plan.error)};
  }
  return {plan.error, what + reason};
}

int WaitForChild(const Child& child, int flags, siginfo_t* info, rusage* usage) {
  long got;
  do {
    got = syscall(SYS_waitid, kWaitByPidfd, child.pidfd, info, WEXITED | flags, usage);
  } while (got < 0 && errno == EINTR);
  return static_cast<int>(got);
}

void Discard(const Child& child) {
  WaitForChild(child, 0, nullptr, nullptr);
  close(child.pidfd);
}

bool MayCallSetsid(const Command& command) {
  return std::ranges::any_of(command.argv, [](const std::string& word) {
    return word.find("setsid") != std::string::npos;
  });
}

// Starts the plan's program. Its group has another leader if it may call setsid: one that has
// ended, and that keeps the group's id until the program has joined.
Child Start(const Command& command, Plan& plan) {
  Child leader, child;
  const bool is_led = MayCallSetsid(command);
  if (is_led) leader.pid = CloneChild(LeadGroup, nullptr, &leader.pidfd);
  if (!is_led || leader.pid > 0) {
    plan.group = std::max(leader.pid, 0);
    child.pid = CloneChild(RunInChild, &plan, &child.pidfd);
  }
  if (child.pid < 0) {
    plan.failed_step = Step::kClone;
    plan.error = errno;
  }
  if (leader.pid > 0) Discard(leader);
  child.group = is_led ? leader.pid : child.pid;
  return child;
}

// None: it may not be read.
std::optional<std::string> BeginOf(const std::string& program) {
  const FileDescriptor file(open(program.c_str(), O_RDONLY | O_CLOEXEC));
  char begin[256];  // in so much the kernel looks for an interpreter
  const ssize_t size = read(file.get(), begin, sizeof begin);
  if (size < 0) return std::nullopt;
  return std::string(begin, static_cast<size_t>(size));
}

// As shells and execvp take it: what has no first line for the kernel, and no NUL in it.
bool IsForShell(const std::string& program) {
  const std::optional<std::string> begin = BeginOf(program);
  return begin.has_value() && begin->find('\0') == std::string::npos;
}

// The path as it was typed, if it was one: a script sees it as $0.
const std::string& PathOf(const Command& command) {
  const bool is_typed = !command.argv.empty() && command.argv[0].find('/') != std::string::npos;
  return is_typed ? command.argv[0] : command.program;
}

Command ByShell(const Command& script) {
  Command command = script;
  command.program = "/bin/sh";
  command.argv.insert(command.argv.begin(), "sh");
  command.argv[1] = PathOf(script);
  return command;
}

}  // namespace

SpawnFailure CheckInterpreter(const std::string& path) {
  const std::string begin = BeginOf(path).value_or("");
  if (!begin.starts_with("#!")) return {};
  const size_t from = begin.find_first_not_of(" \t", 2);
  const size_t to = begin.find_first_of(" \t\n", from);
  if (from == std::string::npos || to == std::string::npos || begin[from] != '/') return {};
  std::string interpreter = begin.substr(from, to - from);
  struct stat seen {};
  if (stat(interpreter.c_str(), &seen) == 0 || errno != ENOENT) return {};
  const std::string what = "cannot run " + path + ": its first line names ";
  if (interpreter.back() != '\r') {
    return {ENOENT, what + interpreter + ", which does not exist; install it"};
  }
  interpreter.pop_back();
  return {ENOENT, what + interpreter + " and ends in CR LF, as on Windows; remove the CR: " +
                      "sed -i 's/\\r$//' " + path};
}

uint64_t ChangedSignals() {
  uint64_t changed = 0;
  for (int signal = 1; signal < _NSIG; ++signal) {
    unsigned long action[8] = {};  // libc hides its own signals
    syscall(SYS_rt_sigaction, signal, nullptr, action, _NSIG / 8);
    if (action[0] != 0) changed |= BitOf(signal);
  }
  return changed;
}

Spawned Spawn(const Command& command, int stdout_fd, int stderr_fd, uint64_t changed) {
  FANMILL_CHECK(stdout_fd > STDERR_FILENO && stderr_fd > STDERR_FILENO);
  const std::vector<char*> argv = Pointers(command.argv);
  const std::vector<char*> env = Pointers(command.env);
  const std::vector<cpu_set_t> cpus = MaskOf(command.cpus);
  Plan plan{.program = PathOf(command).c_str(),
            .argv = argv.data(),
            .env = env.data(),
            .cwd = command.cwd.c_str(),
            .stdin_fd = command.stdin_fd,
            .null_mode = command.has_unreadable_stdin ? O_WRONLY : O_RDONLY,
            .stdout_fd = stdout_fd,
            .stderr_fd = stderr_fd,
            .parent = getpid(),
            .changed_signals = changed,
            .group = 0,
            .file_limit = command.file_limit.has_value() ? &*command.file_limit : nullptr,
            .tag = {command.tag, RLIM64_INFINITY},
            .memory_bytes = command.memory_bytes,
            .cpus = cpus.data(),
            .cpus_bytes = cpus.size() * sizeof(cpu_set_t),
            .umask = command.umask,
            .ruleset = command.ruleset,
            .failed_step = Step::kNone,
            .error = 0};
  Spawned spawned;
  spawns_under_way.fetch_add(1);
  if (spawning_stopped.load()) {
    spawns_under_way.fetch_sub(1);
    return {{}, {ECANCELED, "cannot run " + command.program + ": this worker is shutting down"}};
  }
  spawned.child = Start(command, plan);
  spawns_under_way.fetch_sub(1);
  if (plan.failed_step == Step::kNone) return spawned;
  spawned.failure = Explain(command, plan);
  if (spawned.child.pid > 0) Discard(spawned.child);
  spawned.child = {};
  const bool by_shell = plan.failed_step == Step::kExec && plan.error == ENOEXEC &&
                        !command.argv.empty() && IsForShell(command.program);
  return by_shell ? Spawn(ByShell(command), stdout_fd, stderr_fd, changed) : spawned;
}

void BecomeCommand(const Command& command) {
  sigset_t none;
  sigemptyset(&none);
  pthread_sigmask(SIG_SETMASK, &none, nullptr);
  if (command.file_limit.has_value()) setrlimit(RLIMIT_NOFILE, &*command.file_limit);
  execve(PathOf(command).c_str(), Pointers(command.argv).data(), Pointers(command.env).data());
  const int error = errno;
  if (error == ENOEXEC && IsForShell(command.program)) BecomeCommand(ByShell(command));
  WriteAll(STDERR_FILENO,
           "fanmill: cannot run " + command.program + ": " + ExecReason(command, error) + "\n");
  _exit(error == ENOENT ? 127 : 126);
}

// A child that has left its first group leads one of its own. The first one may be gone, and its id
// may name another group by now.
pid_t GroupOf(const Child& child) {
  FANMILL_CHECK(child.pid > 1);
  return getpgid(child.pid) == child.group ? child.group : child.pid;
}

void SignalGroup(const Child& child, int signal) {
  if (signal == SIGTERM && SignalPastApptainer(child.pid, GroupOf(child), signal)) return;
  kill(-GroupOf(child), signal);
}

std::optional<Ending> Reap(Child& child, bool spares_rest) {
  siginfo_t seen{};
  const int peeked = WaitForChild(child, WNOHANG | WNOWAIT, &seen, nullptr);
  if (spawning_stopped.load()) return std::nullopt;
  FANMILL_CHECK(peeked == 0);  // or somebody else reaped it
  if (seen.si_pid == 0) return std::nullopt;
  if (!spares_rest) SignalGroup(child, SIGKILL);  // while the dead one still holds the id
  Ending ending{};
  ending.group = GroupOf(child);
  siginfo_t ended{};
  WaitForChild(child, 0, &ended, &ending.usage);
  ending.signaled = ended.si_code != CLD_EXITED;
  ending.code = ended.si_status;
  close(child.pidfd);
  child = {};
  return ending;
}

// Whose parent was the dead one is our child now.
bool IsLeftOf(pid_t group) {
  siginfo_t seen;
  do {
    seen = {};
    const int flags = WEXITED | WNOHANG;
    if (syscall(SYS_waitid, P_PGID, group, &seen, flags, nullptr) != 0) return false;
  } while (seen.si_pid != 0);
  return true;
}

void StopSpawning() { spawning_stopped.store(true); }

bool SpawningStopped() { return spawning_stopped.load(); }

bool SpawnUnderWay() { return spawns_under_way.load() > 0; }

}  // namespace fanmill
