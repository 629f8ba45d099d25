// The workers of a cluster on other hosts: starts them, waits until they are ready, and stops them.
// Reports one line for each host.
#ifndef FANMILL_LIB_FLEET_HOST_WORKERS_H_
#define FANMILL_LIB_FLEET_HOST_WORKERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/client/cluster.h"
#include "lib/core/instant.h"
#include "lib/fleet/host.h"
#include "lib/fleet/host_failures.h"
#include "lib/fleet/launch.h"
#include "lib/fleet/program_folder.h"
#include "lib/fleet/remote.h"
#include "lib/net/address.h"

namespace fanmill::fleet {

struct HostPlan {
  SshOptions ssh;
  std::string cluster;  // ClusterRecord::Id
  Address controller;
  std::string key;  // the content of the cluster's key file
  ProgramFolder program;
};

class HostStart {
 public:
  // `plan` and `cluster` outlive it.
  HostStart(const HostPlan& plan, client::Cluster& cluster, LaunchHooks hooks);

  // Returns the number of hosts whose worker did not become ready. Each login has `patience`, and
  // so has each worker, however long its host waited for its turn. A worker that is running already
  // stays.
  absl::StatusOr<size_t> Run(const std::vector<Host>& hosts, Duration patience);
  // The hosts on which nothing ran, because the login failed.
  const std::vector<std::string>& unreached() const { return unreached_; }
  // Returns why each host failed. The reason is empty for a host whose worker became ready.
  const HostFailures& outcomes() const { return outcomes_; }

 private:
  struct Pending {
    Host host;
    uint64_t pid = 0;  // of its worker; 0: not started yet
    Instant started;
    bool is_explained = false;  // the host was asked why the worker does not join
    std::string doubt;          // why it may not be ready
  };
  using Pendings = std::map<std::string, Pending>;

  enum class Program { kExpected, kSent };
  void Start(const Host& host, Program program);
  void Explain(Pending& pending);
  void OnAnswer(const RemoteAnswer& answer);
  void OnMissingProgram(const Host& host);
  void OnProgramSent();
  void LookForWorkers();
  void CheckLateWorkers();
  std::string WhyLate(const Pending& pending) const;
  void Fail(Pendings::iterator pending, const std::string& why);

  const HostPlan& plan_;
  client::Cluster& cluster_;
  LaunchHooks hooks_;
  RemoteCalls calls_;
  Duration patience_{0};
  Pendings pending_;
  size_t failed_ = 0;
  std::vector<std::string> unreached_;
  HostFailures outcomes_;
  Instant look_due_;
  // Hosts may share a home: the first host gets the program alone, and the others wait for it.
  std::string first_;  // empty: all hosts have the program
  bool first_is_done_ = false;
  std::vector<Host> waiting_for_program_;
};

// Ends the workers on these hosts, by force after `patience`, and deletes what lies there of the
// cluster. Calls `on_stopped` for each host that has confirmed.
absl::Status StopHosts(const SshOptions& ssh, const std::string& cluster,
                       const std::vector<Host>& hosts, Duration patience, const LaunchHooks& hooks,
                       const std::function<void(const Host&)>& on_stopped);

// Returns the address of this machine from which ssh reaches these hosts. It is a loopback address
// only if no host sees another one.
absl::StatusOr<std::string> AddressSeenBy(const std::vector<Host>& hosts, const SshOptions& ssh,
                                          const LaunchHooks& hooks);

}  // namespace fanmill::fleet

#endif  // FANMILL_LIB_FLEET_HOST_WORKERS_H_
