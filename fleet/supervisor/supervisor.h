// Supervisor: starts the parts and hosts of a cluster again when they fail.
// fleet/supervisor/restarts.h decides, and this class observes and acts.
//
// While all is well, it looks at its processes in /proc twice a second. If the cluster has hosts or
// outdated workers, it also asks the controller for its status every two seconds. It opens the
// record only to change it. During a shutdown, it restarts only the servers that are still needed.
#ifndef FANMILL_FLEET_SUPERVISOR_SUPERVISOR_H_
#define FANMILL_FLEET_SUPERVISOR_SUPERVISOR_H_

#include <sys/types.h>

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "fleet/hosts/remote.h"
#include "fleet/launch/child_process.h"
#include "fleet/launch/part_environment.h"
#include "fleet/record/cluster_record.h"
#include "fleet/supervisor/drivers.h"
#include "fleet/supervisor/replacement.h"
#include "fleet/supervisor/restarts.h"
#include "lib/client/cluster.h"

namespace fanmill::cli {

class Supervisor {
 public:
  // `keeper` is the parent of this process, which the record names as the supervisor.
  Supervisor(std::string state, pid_t keeper);
  // `fanmill down` has the record open, so it does the supervisor's work itself.
  explicit Supervisor(fleet::ClusterRecord& record);
  Supervisor(const Supervisor&) = delete;
  Supervisor& operator=(const Supervisor&) = delete;
  ~Supervisor();

  // Returns after a stop signal or a shutdown, or if the record names another supervisor.
  void Run();
  // `fanmill down` calls this instead, several times a second.
  void KeepServers();

 private:
  bool Look();
  bool Repair(bool needs_members);
  void ReadRecord();
  bool IsOnRecord() const;
  std::optional<fleet::ClusterRecord> TryRecord() const;
  bool ReplaceKeeper() const;
  void Listen();
  void ReplaceWorkers(Instant asked, fleet::Members& members);
  void RestartParts(const std::vector<std::string>& names, const fleet::Members* members);
  void LookAtHosts(const fleet::Members& members);
  void Probe(const std::vector<std::string>& names);
  void TakeProbes();
  void StartReachedHosts();
  void StopHostStarts();
  void WriteNews();

  const std::string state_;
  const pid_t keeper_;
  fleet::ClusterRecord* open_record_ = nullptr;  // that of `fanmill down`
  bool is_shutting_down_ = false;
  std::vector<fleet::RecordedProcess> parts_;  // the controller first; pid 0: never started
  fleet::PartEnvironments environments_;
  std::vector<fleet::Host> hosts_;
  Instant read_due_;
  Instant hurry_until_;                // workers start again only after the controller is back
  fleet::RecordedProcess controller_;  // the process that `cluster_` talks to
  std::unique_ptr<client::Cluster> cluster_;
  Instant first_status_ = kNever;  // of that controller
  fleet::Replacement replacement_;
  bool is_replacing_ = true;  // until a status shows that no work is left
  fleet::PartRestarts part_restarts_;
  fleet::HostRestarts host_restarts_;
  fleet::DriverRestarts driver_restarts_;
  std::set<std::string> left_;    // as on record
  fleet::HostFailures failures_;  // of probes, not yet on record
  std::optional<fleet::RemoteCalls> probes_;
  std::optional<fleet::ChildProcess> host_starts_;
  Instant host_starts_began_;
};

// Starts the workers of these hosts, if the hosts are still on record and have none. Returns the
// exit code. Any command that needs the record ends this process.
int RestartHosts(const std::string& state, const std::vector<std::string>& names);

}  // namespace fanmill::cli

#endif  // FANMILL_FLEET_SUPERVISOR_SUPERVISOR_H_
