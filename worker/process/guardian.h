// A process under guard. Three processes: the one that was started is the outer guardian, its fork
// the inner guardian, and a fork of that the working child, which does the work. Each sees the
// death of its neighbours at once, and whoever is left when one or two die, for whatever reason
// and in the same instant, ends every descendant there is. With one guardian only, `kill -9` of
// both in a row was too quick: within the 100 microseconds that a process needs to wake up and
// look, the second was dead too.
//
// Signals: whoever is asked to stop (SIGINT, SIGTERM, SIGHUP, SIGQUIT), the outer guardian alone
// counts it and tells the working child through the pipes between them. The others block these
// signals, so that one Ctrl-C (which goes to the whole foreground group) or one `pkill` or one
// systemd stop (which goes to all) counts once. SIGHUP stays ignored where it was (nohup).
//
// The outer guardian and the working child stay in one process group, so that Ctrl-Z, fg and
// reading from the terminal work as for any command.
// Ctrl-Z stops the working child's tasks first, which are in groups of their own: whatever
// has a PauseHook is told, and pause_relay.h says in which order the guarded stop. `kill -STOP`
// reaches the tasks only with a Suspension, and a SIGTSTP counts in the outer guardian alone.
//
// Not covered: all three killed in the same instant. Then the kernel still kills each task's first
// process (see spawn.h), but not what those had started.
#ifndef FANMILL_WORKER_PROCESS_GUARDIAN_H_
#define FANMILL_WORKER_PROCESS_GUARDIAN_H_

#include <functional>
#include <vector>

#include "worker/process/leftovers.h"
#include "worker/process/suspension.h"

namespace fanmill {

// The exit code of whoever ends because the guardian above it died.
inline constexpr int kGuardianDiedCode = 137;
// The exit code when there could be no guardian at all ("Fanmill could not work").
inline constexpr int kCannotGuardCode = 5;

struct Death {
  int status = 0;     // of the process below, as from waitpid
  int left_over = 0;  // descendants that could not be killed
};

struct GuardianHooks {
  // After a death of the working child, or of a guardian, that was no return from child_main, and
  // after all descendants are gone that could be killed: called once. In the working child, beside
  // its threads, when it was a guardian that died, and else in a guardian that is left; of these
  // none ever had a second thread, and the hook may start some. Stop signals stay blocked: the hook
  // has to bound its own time, in the child to 3 s.
  std::function<void(const Death& death)> on_child_death;
  // After a return from child_main, in a guardian: it is about to kill these.
  std::function<void(const std::vector<Leftover>& leftovers)> on_leftovers = {};
  // Without it, SIGHUP asks to stop. With it, SIGHUP calls it in each of the three processes, and
  // does nothing else. The working child calls it in a thread beside its own.
  std::function<void()> on_hangup = {};
  // If true, it also handles the signals of lib/os/scheduler_signals.h. The inner guardian
  // leaves the process group, so that it can end the tasks after a SIGKILL to that group.
  bool expects_scheduler = false;
  // With it, the tasks stop while the working child is stopped. It lies in shared memory.
  Suspension* suspension = nullptr;
};

// To be called first thing in main, before any thread or socket exists and before anything that
// must not exist twice. Runs child_main(signals_fd) in the working child and exits there with what
// it returned; static destructors run. signals_fd is to be polled by the child's loop and read
// with TakeSignals. When the guardians die, the child's descendants are killed and it ends by
// itself, whatever its loop is doing, without child_main being told.
// Returns only in the outer guardian, when no descendant is left: the working child's exit code,
// or 128 + N when signal N ended it. Children that the caller already had keep running.
int RunGuarded(const std::function<int(int signals_fd)>& child_main, const GuardianHooks& hooks);

// For whoever called RunGuarded, after it: the first signal by which this process was asked to
// stop; 0: none. It may have come too late to reach child_main.
int StopSignal();

// For child_main, from any of its threads: ends the working child with this exit code as if it had
// returned, whatever its other threads are doing. No destructor runs.
[[noreturn]] void EndGuarded(int exit_code);

// The numbers of the stop signals that have come since the last call, in order; never blocks.
std::vector<int> TakeSignals(int signals_fd);

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_GUARDIAN_H_
