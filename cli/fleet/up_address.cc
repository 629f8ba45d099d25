#include "cli/fleet/up_address.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/hosts/host_workers.h"
#include "fleet/jobs/scheduler.h"
#include "fleet/launch/ports.h"
#include "fleet/record/door_record.h"
#include "fleet/record/restored_address.h"
#include "lib/core/duration_text.h"
#include "lib/net/address.h"
#include "lib/net/free_ports.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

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

bool CanListenAgain(const Address& last) {
  if (!last.tcp()) return true;
  if (!fleet::IsOwnHost(last.host)) return false;
  for (const Instant deadline = Now() + kPortPatience; Now() < deadline;) {
    if (CanListen(last.host, last.port, kPortsOfController)) return true;
    WaitFor(kPortRetry);
  }
  return false;
}

void SayMove(const Address& last, bool has_door) {
  Say(absl::StrCat("the cluster's last address, ", last.ForPeople(), ", is no longer available: ",
                   fleet::IsOwnHost(last.host) ? "another program uses the port"
                                               : "it is gone from this machine",
                   ". The cluster moves, and tasks that still run elsewhere start again",
                   has_door ? ", except behind the door" : ""));
}

// Returns the last address without its port, or "" if the command asks for another cluster.
std::string RememberedHost(const fleet::ClusterRecord& record, const fleet::Request& request,
                           const fleet::Request& typed) {
  const auto is_new = [&record](const fleet::Host& host) {
    return fleet::FindHost(record.hosts(), host.name) == nullptr;
  };
  const bool needs_address =
      !request.settings.place.empty() || (request.IsRemote() && request.settings.door.empty());
  const bool is_same = typed.settings.place.empty() && !typed.jobs.has_value() &&
                       std::ranges::none_of(typed.hosts, is_new);
  return needs_address && is_same ? request.settings.last_start.host : "";
}

// A host that replies proves that the network is there. A named address may be on a second one.
bool MayLackNetwork(const fleet::Request& request, const fleet::SshOptions& ssh) {
  const fleet::ClusterSettings& settings = request.settings;
  const bool has_rebooted = settings.last_start.IsBeforeReboot();
  if (request.hosts.empty() || !settings.door.empty()) return has_rebooted;
  if (has_rebooted && !(settings.place.address.empty() && settings.place.listen.empty()))
    return true;
  fleet::LaunchHooks quiet = HooksOfCommand();
  quiet.say = [](const std::string&) {};
  return !fleet::AddressSeenBy(request.hosts, ssh, quiet).ok();
}

absl::Status AwaitOwnHost(const std::string& host, Duration patience) {
  Say(absl::StrCat("waiting up to ", FormatDuration(patience),
                   " (--timeout) until this machine has the cluster's last address, ", host));
  for (const Instant deadline = After(Now(), patience);
       !fleet::IsOwnHost(host) && Now() < deadline;) {
    if (SignalSeen() != 0) return absl::CancelledError("interrupted");
    WaitFor(kPortRetry);
  }
  return absl::OkStatus();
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
                                      const fleet::SshOptions& ssh, const std::string& last_host) {
  if (!place.listen.empty()) return place.listen;
  // A scheduler script need not name any nodes. If Slurm's names none, Slurm is down.
  const bool knows_no_nodes = request.settings.door.empty() && request.hosts.empty() &&
                              request.jobs.has_value() && request.jobs->nodes.empty() &&
                              !request.jobs->kind.IsSlurm();
  absl::StatusOr<std::string> host = !place.address.empty() ? NamedHost(place.address, request, ssh)
                                     : knows_no_nodes       ? AddressOfOwnName()
                                                            : AddressSeenByWorkers(request, ssh);
  if (absl::IsUnavailable(host.status()) && !last_host.empty() && fleet::IsOwnHost(last_host)) {
    Say("using the cluster's last address, " + last_host);
    host = last_host;
  }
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
                                         const fleet::SshOptions& ssh, Duration patience) {
  const absl::StatusOr<Address> last = ParseAddress(record.address(), kControlPort);
  if (last.ok() && !record.Running().empty())
    return KeepListen(typed.settings.place, record, *last);
  const bool stays = last.ok() && StaysAt(*last, record.state(), typed);
  const std::string host = stays ? last->host : RememberedHost(record, request, typed);
  if (!host.empty() && !fleet::IsOwnHost(host) && MayLackNetwork(request, ssh)) {
    if (absl::Status waited = AwaitOwnHost(host, patience); !waited.ok()) return waited;
  }
  if (stays && CanListenAgain(*last)) return record.address();
  absl::StatusOr<std::string> listen = NewListen(UsablePlace(request, typed), request, ssh, host);
  if (!listen.ok()) return listen;
  if (stays && *listen != record.address()) SayMove(*last, !request.settings.door.empty());
  // The controller would refuse such an address too, but suggest options that `fanmill up` lacks.
  const absl::StatusOr<Address> address = ParseAddress(*listen, kControlPort);
  if (!address.ok() || !IsWildcard(*address)) return listen;
  return absl::FailedPreconditionError(
      absl::StrCat("workers cannot connect to ", address->host,
                   "; name one address of this machine. To list its addresses: ip address"));
}

std::string PlannedListen(const std::string& state, const fleet::Request& request,
                          const fleet::Request& typed) {
  std::string last = fleet::LastAddressIn(state);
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
