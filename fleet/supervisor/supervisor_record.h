// The supervisor in the directory of its cluster. Its files are text:
//   supervisor   its process: PID START NAME BOOT. It is not in `pids`, so that it outlives a kill
//                of all parts. A supervisor ends when this file no longer names it
//   restarts     a line for each restart: UNIX_TIME NAME REASON
//   left         a name on each line: these workers have left in order, and stay away
//   outdated     an incarnation on each line: these workers drain, and start again
#ifndef FANMILL_FLEET_SUPERVISOR_SUPERVISOR_RECORD_H_
#define FANMILL_FLEET_SUPERVISOR_SUPERVISOR_RECORD_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "fleet/launch/part_environment.h"
#include "fleet/record/cluster_record.h"
#include "fleet/record/recorded_process.h"

namespace fanmill::fleet {

inline constexpr size_t kRestartsKeptMax = 1000;  // the newest

struct Restart {
  int64_t time = 0;  // in seconds since 1970
  std::string name;  // of a part or a host
  std::string reason;
};

// Returns the supervisor on record, also if it has ended.
std::optional<RecordedProcess> RecordedSupervisor(const std::string& state);
// Starts a supervisor, which replaces the one on record.
absl::Status StartSupervisor(const ClusterRecord& record,
                             std::optional<PartEnvironment> environment = std::nullopt);
// Gives this process the GPU variables of the first worker, for the next supervisor.
void AdoptGpusOfWorker(const ClusterRecord& record);
// Returns when the supervisor has ended.
void StopSupervisor(const ClusterRecord& record);

// Returns the restarts since the cluster began, the oldest first.
std::vector<Restart> RecordedRestarts(const std::string& state);
absl::Status RecordRestarts(const ClusterRecord& record, const std::vector<Restart>& restarts);
void ForgetRestarts(const ClusterRecord& record);

std::set<uint64_t> RecordedOutdated(const std::string& state);
absl::Status AddOutdated(const ClusterRecord& record, const std::set<uint64_t>& incarnations);

std::set<std::string> RecordedLeft(const std::string& state);
absl::Status RecordLeft(const std::string& state, const std::set<std::string>& names);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_SUPERVISOR_SUPERVISOR_RECORD_H_
