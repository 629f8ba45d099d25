// Plans in which hosts reach the servers over links that the work fills.
#ifndef FANMILL_TESTS_SIM_LINK_PLAN_H_
#define FANMILL_TESTS_SIM_LINK_PLAN_H_

#include <cstdint>

#include "tests/sim/cluster.h"

namespace fanmill::sim {

inline constexpr Duration kLoadOpens = Seconds(8);  // The workers have joined by then.

// The seeds from this one on draw such plans.
inline constexpr uint64_t kFirstLinkSeed = 5'000'000'000;
Scenario DrawLinks(uint64_t seed);

// Returns a plan without batches, in which all workers share one link.
Scenario Crowd(uint32_t workers, uint32_t slots, uint64_t kbit_per_s);
// Adds a batch of short tasks, which opens at kLoadOpens.
BatchPlan& AddLoad(ClusterPlan& plan, uint64_t tasks);

// All workers end a task together, each with a value or an output of 1 MB. 4,096 workers share
// 1 Gbit/s and a sink as shipped; other numbers scale both. The run fails above 1.2 times the
// floor.
Outcome SimulateBurst(uint32_t workers, bool has_values);

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_LINK_PLAN_H_
