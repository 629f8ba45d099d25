// How each role is set up in the simulator: the real machines, with the options they ship with.
#ifndef FANMILL_TESTS_SIM_ROLES_H_
#define FANMILL_TESTS_SIM_ROLES_H_

#include "tests/sim/process.h"

namespace fanmill::sim {

inline constexpr HostId kControllerHost = 0;
inline constexpr HostId kVentilatorHost = 1;
inline constexpr HostId kSinkHost = 2;
inline constexpr HostId kImpostorVentilatorHost = 3;
inline constexpr HostId kImpostorSinkHost = 4;
inline constexpr HostId kFirstClientHost = 1000;
inline constexpr HostId kFirstSteererHost = 1500;
inline constexpr HostId kFirstFileClientHost = 1750;
inline constexpr HostId kOperatorHost = 2000;
inline constexpr HostId kDoctorHost = 2001;
inline constexpr HostId kListerHost = 2002;
inline constexpr HostId kProberHost = 2003;
inline constexpr HostId kMeddlerHost = 2004;
inline constexpr HostId kSnapshotClientHost = 2005;
inline constexpr HostId kFirstDrainerHost = 3000;  // two for each worker
inline constexpr HostId kFirstWorkerHost = 10'000;

Process::Setup ControllerSetup(const ClusterPlan& plan, const Faults& faults);
Process::Setup VentilatorSetup(const ClusterPlan& plan, const Faults& faults);
Process::Setup SinkSetup(const ClusterPlan& plan, const Faults& faults);
Process::Setup WorkerSetup(const ClusterPlan& plan, uint32_t index, const Faults& faults);
Process::Setup ClientSetup(const BatchPlan& plan, Checker& checker);
Process::Setup SteererSetup(const BatchPlan& plan, Checker& checker);
Process::Setup FileClientSetup(const BatchPlan& plan, Checker& checker, const FileChecker& files);
Process::Setup SnapshotClientSetup(const BatchPlan& plan, Checker& checker,
                                   const FileChecker& files);
Process::Setup ProberSetup(const BatchPlan& plan, uint64_t space, Checker& checker);
Process::Setup ListerSetup(Checker& checker);
Process::Setup OperatorSetup(bool kill);
// `times`: 1, or 2 for a person who does not wait for the running tasks any more.
Process::Setup DrainerSetup(uint32_t worker, int times);
// Others that claim to be the cluster's ventilator or sink, from state directories of their own.
Process::Setup ImpostorVentilatorSetup();
Process::Setup ImpostorSinkSetup();

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_ROLES_H_
