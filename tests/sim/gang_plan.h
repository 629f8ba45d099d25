// Draws the scenarios with gangs, and builds the parts of those that tests write down.
#ifndef FANMILL_TESTS_SIM_GANG_PLAN_H_
#define FANMILL_TESTS_SIM_GANG_PLAN_H_

#include <cstdint>

#include "tests/sim/cluster.h"

namespace fanmill::sim {

inline constexpr uint64_t kFirstGangSeed = 6'000'000'000;
inline constexpr Duration kHostsAreReady = Seconds(4);  // The servers start within two seconds.

Scenario DrawGangs(uint64_t seed);

// Returns a cluster with one worker on each host.
ClusterPlan EqualHosts(uint32_t hosts, uint32_t slots);
// These add a batch that opens when the hosts are ready. The result is valid until the next call.
BatchPlan& AddTasks(ClusterPlan& plan, uint64_t tasks, Duration run);
BatchPlan& AddGang(ClusterPlan& plan, uint32_t parts, Duration run);

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_GANG_PLAN_H_
