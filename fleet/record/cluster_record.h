// ClusterRecord: what `fanmill up` has started from a state directory. Its files are text, which
// scripts may read:
//   pids           a line for each process: PID START NAME BOOT
//   address        of the controller
//   cluster.key    if the cluster has one
//   kept.key       the copy of it for the next cluster, after --keep-key or for tickets
//   log/NAME.log   what each process writes
//   hosts          the other hosts of the cluster, a line for each: HOST [SETTING=VALUE...]
//   reached_hosts  likewise, where a worker, a relay or the key may still be
//   host_failures  a line for each host that got no worker: HOST REASON
//   ssh            the command that reaches the hosts; ssh_directory names its working directory
//   relays         the relays and tunnels on this machine (relays.h)
//   ended_workers  a name on each line: they ended without a controller, which may still list them
//   id             names the cluster on its hosts
// record_machine.h, cluster_settings.h, door_record.h and supervisor_record.h describe further
// files.
#ifndef FANMILL_FLEET_RECORD_CLUSTER_RECORD_H_
#define FANMILL_FLEET_RECORD_CLUSTER_RECORD_H_

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "fleet/hosts/host.h"
#include "fleet/record/recorded_process.h"
#include "lib/client/options.h"
#include "lib/os/file.h"

namespace fanmill::fleet {

class ClusterRecord {
 public:
  // A command that starts or stops processes works only on the machine of the cluster.
  enum class Machine { kOfCluster, kAny };

  // Makes the directory if it is missing. Refuses one that others can write to: they could
  // run programs as its owner. Only one process has a record open: while another one has, this
  // function calls `wait`, and tries again if that returns true.
  static absl::StatusOr<ClusterRecord> Open(const std::string& state,
                                            const std::function<bool()>& wait = {},
                                            Machine machine = Machine::kOfCluster);
  // From now on, a process that wants the record sends SIGTERM to this one.
  void AllowInterruption() const;

  // All that were started, also those that have ended.
  const std::vector<RecordedProcess>& processes() const { return processes_; }
  std::vector<RecordedProcess> Running() const;

  absl::Status Add(RecordedProcess process);  // replaces the process of the same name
  // Forgets the processes that have ended.
  absl::Status DropEnded();
  // Ends the cluster, and its key unless a ticket needs that. The logs, the journals, the hosts and
  // the settings stay.
  void Clear();

  // The hosts on which `fanmill up` starts workers, whether they can be reached or not.
  const std::vector<Host>& hosts() const { return hosts_; }
  absl::Status PutHost(const Host& host);  // replaces the host of the same name
  absl::Status DropHost(const std::string& name);
  // The hosts that `fanmill down` visits. A host that was dropped stays here until nothing of the
  // cluster is left on it.
  const std::vector<Host>& reached_hosts() const { return reached_hosts_; }
  absl::Status PutReachedHost(const Host& host);
  absl::Status DropReachedHost(const std::string& name);
  // Workers that ended, with their tasks, while no controller ran. The next controller finds them
  // in its book, and they never confirm anything to it.
  std::vector<std::string> EndedWorkers() const;
  absl::Status SetEndedWorkers(const std::vector<std::string>& names);
  absl::Status SetSsh(const std::string& command);
  // Stays the same as long as the directory exists.
  absl::StatusOr<std::string> Id() const;

  std::string address() const;  // empty: no controller has told one
  std::string AddressFile() const { return state_ + "/address"; }
  std::string ReachedHostFile() const { return state_ + "/reached_hosts"; }
  std::string KeyFile() const { return state_ + "/cluster.key"; }
  std::string KeptKeyFile() const { return state_ + "/kept.key"; }
  std::string LogFolder() const { return state_ + "/log"; }
  std::string LogOf(const std::string& name) const { return LogFolder() + "/" + name + ".log"; }
  const std::string& state() const { return state_; }

 private:
  ClusterRecord(std::string state, FileDescriptor lock)
      : state_(std::move(state)), lock_(std::move(lock)) {}
  std::string EndedWorkerFile() const { return state_ + "/ended_workers"; }
  absl::Status Write() const;

  std::string state_;
  FileDescriptor lock_;
  std::vector<RecordedProcess> processes_;
  std::vector<Host> hosts_;
  std::vector<Host> reached_hosts_;
};

// The processes on record, also while another process has the record open.
std::vector<RecordedProcess> RecordedProcesses(const std::string& state);
// Likewise, the hosts on which `fanmill up` starts workers.
std::vector<Host> RecordedHosts(const std::string& state);
std::vector<Host> RecordedReachedHosts(const std::string& state);
std::string RecordedId(const std::string& state);   // empty: none is recorded
std::string RecordedSsh(const std::string& state);  // the command of the last `up`, or nothing
// Returns the address of the controller and the key file. Each is empty if there is none.
client::Options RecordedClient(const std::string& state);
// Returns true if a command with this --controller, which may be empty, reaches that controller.
bool IsRecordedController(const std::string& state, const std::string& controller);
// Returns true if the last controller has ended because of a shutdown.
bool HasShutDown(const std::string& state);

// The last reason for which each host got no worker.
using HostFailures = std::map<std::string, std::string>;  // the reason, by the host's name
HostFailures ReadHostFailures(const std::string& state);

// Replaces the entries of the hosts in `news`. An empty reason deletes the host's entry.
// REQUIRES: the caller has the cluster's record open.
absl::Status UpdateHostFailures(const std::string& state, const HostFailures& news);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_RECORD_CLUSTER_RECORD_H_
