// Starts a task's process, signals its group, and takes in its end. Everything for one child is to
// be done by one thread, and that thread must outlive its children: the kernel kills a task's
// first process when the thread that started it ends.
#ifndef FANMILL_WORKER_PROCESS_SPAWN_H_
#define FANMILL_WORKER_PROCESS_SPAWN_H_

#include <sys/resource.h>
#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace fanmill {

struct Command {
  std::string program;            // a path, as Resolve gives it
  std::vector<std::string> argv;  // argv[0] included
  std::vector<std::string> env;   // "NAME=value"; nothing is inherited
  std::string cwd;                // empty: the worker's own
  // Of open files; nullopt: the worker's own.
  std::optional<rlimit> file_limit = std::nullopt;
  int stdin_fd = -1;  // above 2, and still the caller's; -1: /dev/null
  // It becomes the soft RLIMIT_LOCKS, which Linux ignores and all descendants inherit; 0: none.
  uint64_t tag = 0;
  // It lowers the soft RLIMIT_RSS, which Linux ignores and programs such as sort obey; 0: none.
  uint64_t memory_bytes = 0;
  // The ascending ids of its CPUs. If none of them is usable, it runs on those of the worker.
  std::vector<uint32_t> cpus = {};
  int umask = -1;                     // -1: the worker's own
  bool has_unreadable_stdin = false;  // Its /dev/null is open only for writing, as under nohup.
  int ruleset = -1;                   // the descriptor of a Ruleset that confines it; -1: none
};

// Why nothing was started: text for a person, and an errno for the program (EAGAIN: not now;
// EINVAL, E2BIG: the command itself is at fault, so it starts nowhere).
struct SpawnFailure {
  int error = 0;  // 0: no failure
  std::string text;
  bool lacks_files = false;  // The working directory is missing, or the program in it.
};

struct Resolved {
  std::string path;
  SpawnFailure failure;  // ENOENT: not found, EACCES: not executable, ENOTDIR: no such cwd
};

// Where there is no PATH.
inline constexpr char kDefaultSearchPath[] = "/usr/local/bin:/usr/bin:/bin";

// Finds the program as a shell would: a name with a slash is a path (below cwd when relative),
// any other is looked up in `search_path` (as in $PATH). Worth keeping per batch.
Resolved Resolve(std::string_view program, std::string_view search_path, const std::string& cwd);

// How to run the program if it is a function that bash has exported to this environment of
// "NAME=value" entries; else empty.
std::string BashFunctionAdvice(const std::string& program,
                               const std::vector<std::string>& environment);

// What its first line names as its interpreter, when that does not exist here: then no task could
// run, and the kernel would say only that something does not.
SpawnFailure CheckInterpreter(const std::string& path);

struct Child {
  pid_t pid = -1;
  int pidfd = -1;    // readable when its first process ended
  pid_t group = -1;  // the process group that it was started in
};

struct Spawned {
  Child child;
  SpawnFailure failure;
};

// The signals that this process ignores or takes, each as the bit below its number.
uint64_t ChangedSignals();

// Starts the command in a process group of its own, which it does not lead if it may call
// setsid(1): that program forks if it leads a group, and its first process then ends at once. stdin
// is the command's, stdout and stderr go to the descriptors (both above 2, and still the caller's),
// signals are as at login, no other descriptor is open. Returns when the program runs, or with the
// reason why it does not. To look at all signals takes as long as a tenth of a short task: who
// starts many keeps `changed`.
Spawned Spawn(const Command& command, int stdout_fd, int stderr_fd,
              uint64_t changed = ChangedSignals());

// Replaces this process by the program, with its arguments, variables and limit of files, and with
// no blocked signal. If that fails, it prints the reason and exits as a shell would.
[[noreturn]] void BecomeCommand(const Command& command);

// Sends the signal to the child's whole process group: the one it was started in, or the one it has
// led since it called setsid. Only before Reap has returned its ending.
void SignalGroup(const Child& child, int signal);
pid_t GroupOf(const Child& child);  // Returns the id of that group.

struct Ending {
  bool signaled;  // `code` is a signal, else an exit code
  int code;
  rusage usage;  // of the process and of those it waited for
  pid_t group;   // its process group
};

// nullopt while the child's first process runs. Else, once: kills what is left of its process
// group, unless `spares_rest`, reaps it, closes the pidfd. Unless something is left, the id of the
// group is good for nothing after that.
std::optional<Ending> Reap(Child& child, bool spares_rest = false);

// Whether something is left of the process group of a child that was reaped; takes in the ends of
// the rest. Who has a living parent outside the group is not seen. REQUIRES: this process is a
// subreaper, and nobody else takes them in meanwhile.
bool IsLeftOf(pid_t group);

// From now on Spawn fails (ECANCELED) and Reap gives nothing back: the process is about to end, and
// how its children die says nothing about their tasks. From any thread.
void StopSpawning();
bool SpawningStopped();

// True while a Spawn that StopSpawning came too late for may still make a child.
bool SpawnUnderWay();

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_SPAWN_H_
