// The machine that a cluster's record belongs to. Login nodes often share a home, and a process on
// another machine looks the same as one that has ended. Locks may not work between machines, so
// only their refusal counts as evidence.
#ifndef FANMILL_FLEET_RECORD_RECORD_MACHINE_H_
#define FANMILL_FLEET_RECORD_RECORD_MACHINE_H_

#include <string>

#include "absl/status/status.h"
#include "fleet/record/cluster_record.h"

namespace fanmill::fleet {

// In the cluster's directory, from `fanmill up` to `fanmill down`. It holds the machine's name.
inline constexpr char kMachineFile[] = "machine";

// Returns kFailedPrecondition, with the name of the machine and the cure, if the cluster on record
// may run on another machine. A restart of this machine is no error.
absl::Status CheckMachine(const std::string& state);

// Returns kFailedPrecondition if the directory is a copy whose original runs: no controller uses
// this directory, but its address or its door accepts its key. It may take a few seconds.
absl::Status CheckNoCopy(const ClusterRecord& record);

// Returns kFailedPrecondition if a controller that `fanmill up` has not started uses the directory.
absl::Status CheckNotStartedByHand(const ClusterRecord& record);

// Puts this machine on record. If two machines try that at once, only one succeeds.
absl::Status ClaimMachine(const std::string& state);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_RECORD_RECORD_MACHINE_H_
