// The workers of a cluster on other hosts: starts them, waits until they are ready, and stops them.
// Reports one line for each host.
#ifndef FANMILL_FLEET_HOSTS_HOST_WORKERS_H_
#define FANMILL_FLEET_HOSTS_HOST_WORKERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "fleet/hosts/host.h"
#include "fleet/hosts/host_call.h"
#include "fleet/hosts/remote.h"
#include "fleet/launch/launch.h"
#include "fleet/record/cluster_record.h"
#include "lib/client/cluster.h"
#include "lib/client/problem.h"
#include "lib/core/instant.h"
#include "lib/net/address.h"

namespace fanmill::fleet {

class HostStart {
 public:
  // `plan` and `cluster` outlive it.
  HostStart(const HostPlan& plan, client::Cluster& cluster, LaunchHooks hooks);

  // Returns the number of hosts whose worker did not become ready. Each login has `patience`, and
  // so has each worker, however long its host waited for its turn. A worker that is running already
  // stays, unless the plan lists it as outdated.
  absl::StatusOr<size_t> Run(const std::vector<Host>& hosts, Duration patience);
  // The hosts and relays for which this run has changed nothing, because no login succeeded.
  const std::set<std::string>& unreached() const { return unreached_; }
  // Returns why each host failed. The reason is empty for a host whose worker became ready.
  const HostFailures& outcomes() const { return outcomes_; }
  // Returns the incarnations of the workers that count as failed because they drain.
  const std::set<uint64_t>& draining() const { return draining_; }

 private:
  struct Pending {
    Host host;
    Address controller;  // as its worker knows it; a relay's address if it is not the plan's
    uint64_t pid = 0;    // of its worker; 0: not started yet
    Instant started;
    Instant explain_due = kNever;  // then the host is asked why the worker does not join
    bool is_reached = false;
    bool is_second_try = false;  // on a new tunnel, or at another address
    Problem doubt;               // why it may not be ready
  };
  using Pendings = std::map<std::string, Pending>;

  void Begin(const Host& host);
  void Start(Pending& pending, Archive archive);
  void OnAnswer(const RemoteAnswer& answer);
  // These return why the host has failed, or nothing.
  std::string OnGatewayAddress(Pending& pending, const std::string& address);
  std::string OnStarted(Pending& pending, const std::string& pid);
  std::string OnBlocked(Pending& pending, const std::string& client);
  void OnMissingProgram(Pending& pending);
  void OnProgramSent();
  void LookForWorkers();
  void CheckLateWorkers();
  std::string WhyBlocked(const Pending& pending, const std::string& client) const;
  std::string WhyLate(const Pending& pending) const;
  void Fail(Pendings::iterator pending, const std::string& why);

  const HostPlan& plan_;
  client::Cluster& cluster_;
  LaunchHooks hooks_;
  RemoteCalls calls_;
  Duration patience_{0};
  Pendings pending_;
  size_t failed_ = 0;
  std::set<std::string> unreached_;
  HostFailures outcomes_;
  std::set<uint64_t> draining_;
  std::map<std::string, absl::StatusOr<Address>> relays_;  // by gateway
  Instant look_due_;
  // Hosts may share a home: the first host gets the program alone, and the others wait for it.
  std::string first_;  // empty: all hosts have the program
  bool first_is_done_ = false;
  std::vector<std::string> waiting_for_program_;
};

// Ends the workers and relays on these hosts, by force after `patience`, and deletes the cluster's
// files there. Keeps their logs, and calls `on_stopped` for each host that has confirmed. Also ends
// all relays and tunnels on this machine.
absl::Status StopHosts(const SshOptions& ssh, const std::string& cluster,
                       const std::vector<Host>& hosts, Duration patience, const LaunchHooks& hooks,
                       const std::function<void(const Host&)>& on_stopped);

// Returns the last MiB of the log on a host.
absl::StatusOr<std::string> ReadHostLog(const SshOptions& ssh, const std::string& cluster,
                                        const Host& host, const LaunchHooks& hooks);
// Returns the file in which StopHosts keeps the log of a host.
std::string KeptHostLog(const std::string& state, const Host& host);

// The state of a host's worker, as a login shows it.
struct HostLook {
  enum class Way { kUntested, kOpen, kBlocked };
  Way way = Way::kUntested;           // from the host to `controller`
  std::string controller = {};        // the address that the worker got at its last start
  std::string pid = {};               // empty: no worker is running
  std::vector<std::string> log = {};  // the last lines
};
// Changes nothing on the host. `patience`: for the login.
absl::StatusOr<HostLook> LookAtHost(const SshOptions& ssh, const std::string& cluster,
                                    const Host& host, Duration patience, const LaunchHooks& hooks);

// Returns the address of this machine from which ssh reaches these hosts, or their gateways. It is
// a loopback address only if no host sees another one. Hosts with a tunnel need none.
absl::StatusOr<std::string> AddressSeenBy(const std::vector<Host>& hosts, const SshOptions& ssh,
                                          const LaunchHooks& hooks, bool is_temporary = false);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_HOSTS_HOST_WORKERS_H_
