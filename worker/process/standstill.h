// Standstill: all that stems from one process, stopped (SIGSTOP) and continued together, wherever
// it went: another session and another process group make no difference. Who was stopped before,
// by whomever, stays so afterwards.
#ifndef FANMILL_WORKER_PROCESS_STANDSTILL_H_
#define FANMILL_WORKER_PROCESS_STANDSTILL_H_

#include <chrono>
#include <set>
#include <utility>

#include "lib/os/kin.h"

namespace fanmill {

// How long Begin waits for all to stand still: one that hangs in the kernel does so for ever.
inline constexpr std::chrono::seconds kStandstillTimeMax{1};

class Standstill {
 public:
  explicit Standstill(pid_t root) : root_(root) {}

  // Returns when no descendant of the root runs. A further call stops the processes that have
  // started or continued meanwhile.
  void Begin();
  void End();

 private:
  using Named = std::pair<pid_t, uint64_t>;  // a pid, and when it began

  bool Pass();

  const pid_t root_;
  std::set<Named> stopped_;  // by us
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_STANDSTILL_H_
