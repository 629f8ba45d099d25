// The calls of host.sh on another host, and its answers.
#ifndef FANMILL_FLEET_HOSTS_HOST_CALL_H_
#define FANMILL_FLEET_HOSTS_HOST_CALL_H_

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "fleet/hosts/host.h"
#include "fleet/hosts/program_folder.h"
#include "fleet/hosts/remote.h"
#include "fleet/launch/launch.h"
#include "lib/core/instant.h"
#include "lib/net/address.h"

namespace fanmill::fleet {

inline constexpr Duration kAnswerWait = Millis(50);

// The cluster that a host joins.
struct HostPlan {
  SshOptions ssh;
  std::string cluster;  // ClusterRecord::Id
  Address controller;
  std::string key;  // the content of the cluster's key file
  ProgramFolder program;
  std::vector<Host> outdated = {};  // the earlier settings of the hosts whose worker is replaced
  std::vector<Host> relays = {};    // for the gateways of the hosts
  // The cluster serves one run. Its workers leave soon without it, and their folders go with them.
  bool is_temporary = false;
  std::function<decltype(StartFree)> start = StartFree;  // for relays and tunnels on this machine
  // The text of --remote-env. An empty one deletes the hosts' copies, and nullopt keeps them.
  std::optional<std::string> remote_env = {};
  // Behind a door, the workers get its name and the text of the fleet's ticket.
  std::optional<Address> door = {};
  std::string ticket = {};
  std::map<std::string, uint64_t> kept = {};  // the pids of workers that stay with an earlier key

  // A relay accepts no ticket, so a tunnel through the gateway takes its place behind a door.
  bool HasTunnel(const Host& host) const {
    return host.route.kind == Route::kTunnel ||
           (host.route.kind == Route::kGateway && door.has_value());
  }
  bool HasRelay(const Host& host) const {
    return host.route.kind == Route::kGateway && !door.has_value();
  }
};

// The variables of host.sh.
using HostVariables = std::map<std::string, std::string>;

// Returns the folder of a host's files, below Fanmill's folder there.
std::string FolderOn(const std::string& cluster, const Host& host);

// Returns the value of ssh's ProxyJump.
std::string JumpTo(const std::string& gateway);

// `arguments` become the script's "$@".
RemoteCall CallOf(const std::string& cluster, const Host& host, const std::string& verb,
                  HostVariables variables = {}, const std::vector<std::string>& arguments = {});

HostVariables VariablesOf(const Address& controller);

// Returns the call that installs the key and `program`, and runs `argv`. Unless the archive is
// sent, a host without the program answers "program".
enum class Archive { kNotSent, kSent };
RemoteCall StartCallOf(const HostPlan& plan, const Host& host, const std::string& verb,
                       const ProgramFolder& program, Archive archive, HostVariables variables,
                       const std::vector<std::string>& argv);

// "started 4711" as two parts. A call without an answer has the word "failed".
struct HostAnswer {
  explicit HostAnswer(const RemoteAnswer& answer);
  bool failed() const { return word == "failed"; }

  std::string word;
  std::string rest;
};

// Makes one call. Fails only if the user interrupts it.
absl::StatusOr<RemoteAnswer> AskHost(const SshOptions& ssh, RemoteCall call,
                                     const LaunchHooks& hooks);

// Returns the lines that explain why a process has ended, as one line. `log`: the end of its log.
std::string CauseInLog(const std::string& log);

// Returns the rule that a firewall needs for a cluster or a relay at this port.
std::string FirewallAdvice(uint16_t port);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_HOSTS_HOST_CALL_H_
