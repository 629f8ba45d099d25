// The doctor in the simulator: the real examination, and hosts that are always healthy.
#ifndef FANMILL_TESTS_SIM_DOCTOR_H_
#define FANMILL_TESTS_SIM_DOCTOR_H_

#include <memory>

#include "tests/sim/process.h"

namespace fanmill::sim {

// Returns a node that also answers checkups.
std::unique_ptr<Node> WithHealth(std::unique_ptr<Node> node);

// A doctor that examines the cluster once. When it ends, it counts "doctor_complete" if no reply is
// missing, and "doctor_deaf" for each member that reports no signal. If it `prunes` the caches,
// it counts "doctor_pruned" for each member that has done so exactly once.
Process::Setup DoctorSetup(HostId host, HostId controller, bool prunes);

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_DOCTOR_H_
