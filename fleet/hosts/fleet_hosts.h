// The hosts of `fanmill up` and `fanmill add`, and how ssh reaches them.
#ifndef FANMILL_FLEET_HOSTS_FLEET_HOSTS_H_
#define FANMILL_FLEET_HOSTS_FLEET_HOSTS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "fleet/hosts/host.h"
#include "fleet/hosts/remote.h"
#include "fleet/launch/launch.h"
#include "fleet/record/cluster_record.h"
#include "fleet/record/worker_settings.h"
#include "lib/client/cluster.h"
#include "lib/core/instant.h"
#include "lib/flags/command_spec.h"
#include "lib/net/address.h"

namespace fanmill::cli {

struct HostOptions {
  std::vector<std::string> words;  // HOST...
  std::string file;                // "-": stdin
  uint32_t slots = 0;              // for hosts that name none; 0: one per CPU
  std::string ssh;                 // empty: the recorded command, or ssh
  uint32_t fanout = fleet::SshOptions().fanout;
  fleet::WorkerSettings worker;
  std::string dir;      // on each host
  std::string gateway;  // empty: none
  bool tunnel = false;
  const CommandSpec* command =
      nullptr;  // its --address or --listen binds the hosts to that address

  // Adds HOST..., and the options for ssh and for workers, to the group that `app` is at.
  void AddTo(CommandSpec& app);
  // An error names the line at fault.
  absl::StatusOr<std::vector<fleet::Host>> Read() const;
  fleet::SshOptions Ssh(const fleet::ClusterRecord& record) const;
};

// Returns the ssh command that was typed, or else the recorded one with its directory. Needs no
// open record.
fleet::SshOptions SshOf(const std::string& state, const std::string& typed);
absl::Status RecordSsh(fleet::ClusterRecord& record, const fleet::SshOptions& ssh);

// --state. A cluster is a directory.
void AddStateOption(CommandSpec& app, std::string& state);

// " --state DIR", if the other commands would not find the cluster without it.
std::string StateWords(const std::string& state);

// Opens the record of a cluster. If another command has it open, prints that, calls `on_wait`, and
// waits up to `patience`. Refuses a copy of a running cluster.
absl::StatusOr<fleet::ClusterRecord> OpenRecord(const std::string& state, Duration patience,
                                                const std::function<void()>& on_wait = {});

// Returns true if `fanmill join` has stored a ticket in the directory.
bool HasJoined(const std::string& state);
// Returns an error if the user has joined a cluster, and has nothing of an own one to act on.
absl::Status CheckNotOnlyJoined(const fleet::ClusterRecord& record, const char* command);

// Returns the pids of the ready workers by their names, and of those that have brought running
// tasks through the door. A worker whose ticket was just revoked still looks ready, and is left
// out.
std::map<std::string, uint64_t> ConnectedWorkers(const std::string& state,
                                                 const client::Members& members);

// A controller on a loopback address serves only hosts that see this machine at such an address.
// `advice` continues the error's "To use ".
absl::Status CheckSeenAsLocal(const Address& controller, const absl::StatusOr<std::string>& seen,
                              const char* advice);

// The signals of this command, and its messages.
fleet::LaunchHooks HooksOfCommand();

// Starts workers on the hosts and puts these on record. A host keeps the recorded settings that it
// does not name. Returns kExitOk if all workers are ready, or kExitNoReceipt if hosts are missing.
int StartHosts(fleet::ClusterRecord& record, const fleet::SshOptions& ssh,
               const std::vector<fleet::Host>& hosts, client::Cluster& cluster, Duration patience);

}  // namespace fanmill::cli

#endif  // FANMILL_FLEET_HOSTS_FLEET_HOSTS_H_
