#include "cli/fleet/up_address.h"

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/fleet/hosts/fleet_hosts.h"
#include "cli/fleet/hosts/host_workers.h"
#include "cli/fleet/jobs/scheduler.h"
#include "cli/fleet/launch/ports.h"
#include "cli/fleet/record/door_record.h"
#include "lib/net/address.h"
#include "lib/net/free_ports.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr char kLoopback[] = "127.0.0.1";
constexpr char kUnknownAddress[] = "ADDRESS";
constexpr Duration kPortPatience = Seconds(2);  // a killed controller needs a moment to end
constexpr Duration kPortRetry = Millis(20);

// Returns the address of the running cluster, or an error if the options name another one.
absl::StatusOr<std::string> KeepListen(const fleet::Place& place,
                                       const fleet::ClusterRecord& record, const Address& running) {
  absl::StatusOr<Address> wanted = Address{running.host, place.port.value_or(0), running.path};
  if (!place.listen.empty()) wanted = ParseAddress(place.listen, kControlPort);
  if (!wanted.ok()) return wanted.status();
  if (!place.address.empty()) {
    absl::StatusOr<std::string> host = ResolveHost(place.address);
    if (!host.ok()) return host;
    wanted->host = *host;
  }
  if (wanted->port == 0) wanted->port = running.port;
  if (IsWildcard(*wanted)) wanted->host = running.host;
  if (wanted->Endpoint() == running.Endpoint()) return record.address();
  return absl::InvalidArgumentError(
      absl::StrCat("the cluster is running at ", record.address(), ", not at ", wanted->ForPeople(),
                   ". To move it, stop it first: fanmill down", StateWords(record.state()),
                   ". For a second cluster, use another --state"));
}

bool CanListenAgain(const Address& last, bool has_door) {
  if (!last.tcp()) return true;
  const bool is_own = fleet::IsOwnHost(last.host);
  for (const Instant deadline = Now() + kPortPatience; is_own && Now() < deadline;) {
    if (CanListen(last.host, last.port, kPortsOfController)) return true;
    WaitFor(kPortRetry);
  }
  Say(absl::StrCat("the cluster's last address, ", last.ForPeople(), ", is no longer available: ",
                   is_own ? "another program uses the port" : "it is gone from this machine",
                   ". The cluster moves, and tasks that still run elsewhere start again",
                   has_door ? ", except behind the door" : ""));
  return false;
}

// A cluster for this machine alone moves if it gets its first hosts or jobs, and has no door.
bool StaysAt(const Address& last, const std::string& state, const fleet::Request& typed) {
  const bool gets_first_hosts =
      (!typed.hosts.empty() && fleet::RecordedHosts(state).empty()) || typed.jobs.has_value();
  const bool has_door = !typed.settings.door.empty() || !fleet::RecordedDoor(state).empty();
  return typed.settings.place.empty() && !(gets_first_hosts && !has_door && IsLocal(last));
}

// Returns the place without a remembered address that is gone.
fleet::Place UsablePlace(const fleet::Request& request, const fleet::Request& typed) {
  const fleet::Place& place = request.settings.place;
  const std::string& named = place.listen.empty() ? place.address : place.listen;
  if (named.empty() || !typed.settings.place.empty()) return place;
  const absl::StatusOr<Address> address = ParseAddress(named, kControlPort);
  if (!address.ok() || !address->tcp() || fleet::IsOwnHost(address->host)) return place;
  Say(absl::StrCat("the remembered address ", named,
                   " is gone from this machine, and is not used"));
  return {"", "", place.port};
}

absl::StatusOr<std::string> AddressSeenByWorkers(const fleet::Request& request,
                                                 const fleet::SshOptions& ssh) {
  if (!request.settings.door.empty()) return kLoopback;
  if (!request.hosts.empty()) return fleet::AddressSeenBy(request.hosts, ssh, HooksOfCommand());
  if (request.jobs.has_value()) return fleet::AddressSeenByNodes(*request.jobs);
  return kLoopback;
}

// Debian's /etc/hosts maps the machine's own name to 127.0.1.1.
absl::StatusOr<std::string> NamedHost(const std::string& name, const fleet::Request& request,
                                      const fleet::SshOptions& ssh) {
  absl::StatusOr<std::string> host = ResolveHost(name);
  if (!host.ok() || !IsLocal(Address{*host, 0, ""})) return host;
  const std::string text = absl::StrCat("--address ", name, " is a loopback address",
                                        *host == name ? "" : " here (" + *host + ")",
                                        ", which other machines cannot reach");
  const absl::StatusOr<std::string> seen = AddressSeenByWorkers(request, ssh);
  if (seen.ok() && !IsLocal(Address{*seen, 0, ""})) {
    return absl::InvalidArgumentError(absl::StrCat(text, "; omit the option, or pass ", *seen));
  }
  if (*host != name && name != "localhost") {
    Say(text + "; to list the addresses of this machine: ip address");
  }
  return host;
}

std::string AddressOfOwnName() {
  const std::string host = ResolveHost(HostName()).value_or(kLoopback);
  return fleet::IsOwnHost(host) && !IsLocal(Address{host, 0, ""}) ? host : kLoopback;
}

absl::StatusOr<std::string> NewListen(const fleet::Place& place, const fleet::Request& request,
                                      const fleet::SshOptions& ssh) {
  if (!place.listen.empty()) return place.listen;
  // A scheduler script need not name any nodes. If Slurm's names none, Slurm is down.
  const bool knows_no_nodes = request.settings.door.empty() && request.hosts.empty() &&
                              request.jobs.has_value() && request.jobs->nodes.empty() &&
                              !request.jobs->kind.IsSlurm();
  const absl::StatusOr<std::string> host = !place.address.empty()
                                               ? NamedHost(place.address, request, ssh)
                                           : knows_no_nodes ? AddressOfOwnName()
                                                            : AddressSeenByWorkers(request, ssh);
  if (!host.ok()) return host.status();
  if (place.port.has_value()) return Address{*host, *place.port, ""}.ForPeople();
  const absl::StatusOr<uint16_t> port =
      fleet::FreePort(*host, fleet::DoorPort(request.settings.door));
  if (!port.ok()) return port.status();
  if (*port != kControlPort) {
    Say(absl::StrCat("port ", kControlPort, " is in use; this cluster uses ports ", *port, " to ",
                     *port + fleet::kPortsOfCluster - 1));
  }
  return Address{*host, *port, ""}.ForPeople();
}

}  // namespace

absl::StatusOr<std::string> ChooseListen(const fleet::ClusterRecord& record,
                                         const fleet::Request& request, const fleet::Request& typed,
                                         const fleet::SshOptions& ssh) {
  if (const absl::StatusOr<Address> last = ParseAddress(record.address(), kControlPort);
      last.ok()) {
    if (!record.Running().empty()) return KeepListen(typed.settings.place, record, *last);
    if (StaysAt(*last, record.state(), typed) &&
        CanListenAgain(*last, !request.settings.door.empty()))
      return record.address();
  }
  absl::StatusOr<std::string> listen = NewListen(UsablePlace(request, typed), request, ssh);
  if (!listen.ok()) return listen;
  // The controller would refuse such an address too, but suggest options that `fanmill up` lacks.
  const absl::StatusOr<Address> address = ParseAddress(*listen, kControlPort);
  if (!address.ok() || !IsWildcard(*address)) return listen;
  return absl::FailedPreconditionError(
      absl::StrCat("workers cannot connect to ", address->host,
                   "; name one address of this machine. To list its addresses: ip address"));
}

std::string PlannedListen(const std::string& state, const fleet::Request& request,
                          const fleet::Request& typed) {
  std::string last = fleet::RecordedClient(state).controller;
  const absl::StatusOr<Address> address = ParseAddress(last, kControlPort);
  if (address.ok() && StaysAt(*address, state, typed)) return last;
  const fleet::Place& place = request.settings.place;
  if (!place.listen.empty()) return place.listen;
  std::string host = place.address.empty() ? kLoopback : place.address;
  if (place.address.empty() && request.IsRemote() && request.settings.door.empty()) {
    host = kUnknownAddress;
    Say(absl::StrCat(host, " stands for the address of this machine that ",
                     request.hosts.empty() ? "a node of " + request.jobs->kind.Title()
                                           : request.hosts.front().name,
                     " sees"));
  }
  return Address{host, place.port.value_or(kControlPort), ""}.ForPeople();
}

}  // namespace fanmill::cli
