// Servers that return with an older or an empty state. An earlier batch may then end with an error,
// but no batch may get anything of another one. Later batches must be right in every way.
#ifndef FANMILL_TESTS_SIM_ROLLBACKS_H_
#define FANMILL_TESTS_SIM_ROLLBACKS_H_

#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "lib/core/instant.h"
#include "lib/core/random.h"

namespace fanmill::sim {

class Process;
class Scheduler;
struct ClusterPlan;
struct Faults;

// The seeds from this one on have rollbacks.
inline constexpr uint64_t kFirstRollbackSeed = 2'000'000'000;

struct Rollback {
  std::optional<Duration> copied;  // the time of the copy; none: the state is empty
  Duration at{0};
  std::array<bool, 3> servers = {true, true, true};  // controller, ventilator, sink
  bool is_clock_behind = false;                      // The epochs then fall too.
};

// Adds rollbacks, and batches that may get the numbers of lost ones.
void DrawRollbacks(ClusterPlan& plan, Faults& faults, Random& random);

void ScheduleRollback(const Rollback& rollback, const std::vector<Process*>& servers,
                      Scheduler& scheduler);

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_ROLLBACKS_H_
