// Finds and ends every process that stems from this one. Relies on PR_SET_CHILD_SUBREAPER: what
// was double-forked or left its session comes back to the caller as a child when its parent dies.
// A process that a daemon, such as cron or Docker, starts for a task is not a descendant.
// All functions spare podman's pause process, and wait for the monitors of killed containers.
#ifndef FANMILL_WORKER_PROCESS_DESCENDANTS_H_
#define FANMILL_WORKER_PROCESS_DESCENDANTS_H_

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/os/held_process.h"

namespace fanmill {

// How long killing goes on before what cannot be killed (another user's process, one that hangs in
// the kernel) is given up and counted.
inline constexpr std::chrono::seconds kKillTimeMax{10};

// Makes this process the new parent of all its orphaned descendants.
void BecomeSubreaper();

// Alive, or dead and not reaped. Without any, a subreaper has no descendants either.
bool HasChildren();

// Pids of all that stem from `root`, parents before children; a snapshot that may be old already.
std::vector<pid_t> Descendants(pid_t root);

// SIGKILLs all descendants and reaps them until none is left. `reaped` hears the wait status of
// each direct child. `before` is called before the first kill, if any child is left. Returns how
// many were left after kKillTimeMax: 0 but for the unkillable. It takes the exit status of every
// child, so call it only when the process ends. It does not kill the processes in `spared`, or
// their descendants.
int KillAllDescendants(const std::function<void(pid_t, int status)>& reaped = {},
                       const std::function<void()>& before = {},
                       const std::vector<pid_t>& spared = {});

// Returns the mark as a number, for Command::tag. A process keeps its tag if it replaces its
// environment. The upper half stands for the mark up to its first dot, and the lower for the rest.
uint64_t TagOf(std::string_view mark);

// A set of processes to kill. A later process with the pid of one of them is never killed.
class HeldProcesses {
 public:
  HeldProcesses() = default;
  HeldProcesses(HeldProcesses&&) = default;
  HeldProcesses& operator=(HeldProcesses&&) = default;
  // Adds what stems from `root` now, without it, kHeldMax at most: also who has left its session,
  // or has an environment of its own.
  void AddDescendants(pid_t root);
  void Add(HeldProcesses other);
  int KillLiving();  // how many were alive

  static constexpr size_t kHeldMax = 256;

 private:
  std::vector<HeldProcess> processes_;
};

// SIGKILLs descendants pass by pass, a millisecond or so apart, for who must not wait meanwhile.
class Sweep {
 public:
  // Kills those with an environment entry that starts with the mark, or with the tag of such an
  // entry, and reaps none. With an empty mark, it kills and reaps all descendants, as
  // KillAllDescendants does.
  explicit Sweep(std::string mark);
  // These too, whatever their environment.
  void Add(HeldProcesses held) { held_.Add(std::move(held)); }
  // One pass. True when it is over: none is left, or kKillTimeMax has passed since the first pass.
  bool Pass();
  // Nothing of it happened for that long: it does not count.
  void Excuse(std::chrono::microseconds pause);
  int left() const { return left_; }  // when over: 0 but for the unkillable

 private:
  bool PassAll();
  bool PassMarked();

  std::string mark_;
  HeldProcesses held_;
  std::chrono::steady_clock::time_point give_up_{};
  int left_ = 0;
  int unclear_looks_ = 0;
};

// Reaps the dead that nobody waits for: orphans this process adopted. `is_task` tells those that
// have somebody who will call Reap for them. Returns whether there were any. To be called now and
// then by the thread that spawns.
bool ReapAdopted(const std::function<bool(pid_t)>& is_task);

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_DESCENDANTS_H_
