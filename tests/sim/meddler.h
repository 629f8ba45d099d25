// A Meddler is a person with a ticket who tries to start, cancel, pause, share, extend, read and
// prune the batches of the others. The checker knows nothing of these requests, so it reports any
// effect. The meddler itself reports each value or output that it gets of a private batch. R230,
// R296
#ifndef FANMILL_TESTS_SIM_MEDDLER_H_
#define FANMILL_TESTS_SIM_MEDDLER_H_

#include <cstdint>

#include "tests/sim/process.h"

namespace fanmill::sim {

// The seeds from this one on have tickets and a meddler.
inline constexpr uint64_t kFirstTeamSeed = 3'000'000'000;

void DrawTeam(ClusterPlan& plan, Random& random);
// Gives a ticket to each sender whose name starts with "person", as the event loop does by the key.
// The workers get one if the plan wants that.
void AddTicket(const ClusterPlan& plan, Message& message);
Process::Setup MeddlerSetup(const ClusterPlan& plan, Checker& checker);

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_MEDDLER_H_
