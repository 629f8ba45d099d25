// fanmill-relay: connects the workers and clients of another network to a cluster.
#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <sys/socket.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/daemon/cluster_key.h"
#include "lib/daemon/daemon.h"
#include "lib/daemon/listening.h"
#include "lib/net/own_cluster.h"
#include "lib/os/own_directory.h"
#include "relay/relay.h"

namespace fanmill::relay {
namespace {

constexpr char kAbout[] =
    "A relay for a Fanmill cluster. It runs on a gateway, and connects the workers and clients of "
    "another network to the cluster. They use its address as their --controller.\n\n"
    "The relay stores nothing. If it dies, start it again with the same --listen; no result is "
    "lost. "
    "It uses the cluster's key on both sides, so the gateway's administrators can run commands on "
    "the whole cluster.\n\n"
    "With --door, it runs beside the servers instead, and carries all connections of tickets over "
    "one port. It then needs no key. fanmill up --door starts it that way.";

constexpr char kExamples[] =
    "It uses these ports: the one of --listen (21000), up to six above it, and one for each worker "
    "(--lane-ports).\n\n"
    "  fanmill-relay --controller head --listen 10.1.0.1 --key cluster.key\n"
    "  fanmill-worker --controller 10.1.0.1 --key cluster.key    # behind it\n\n"
    "Exit codes: 0 stopped on request, 2 wrong usage, 5 Fanmill itself failed (port in use).";

// A worker takes four ZeroMQ sockets and 24 descriptors, or five and 32 with large outputs and
// files. The rest is for clients, and for connections that are being replaced.
constexpr uint64_t kWorkersMax = 2000;
constexpr uint64_t kFilesForEachWorker = 40;
constexpr uint64_t kConnectionsForEachWorker = 8;  // at the gate, with 3 descriptors each
constexpr uint64_t kBackEndsForEachWorker = 6;     // with 2 descriptors each
constexpr uint64_t kFilesMin = 256;
constexpr uint64_t kOwnFiles = 64;

struct RelayFlags {
  CommonFlags common;
  std::string name = HostName();
  std::string listen;
  std::string advertise;
  std::string address_file;
  std::string lane_ports;
  uint16_t door = 0;
  std::string state = OwnState();
};

absl::StatusOr<LaneOptions> WhereToListen(const RelayFlags& flags) {
  if (flags.listen.empty())
    return absl::InvalidArgumentError("--listen is required, unless --door is given");
  const absl::StatusOr<Address> listen = ParseAddress(flags.listen, kControlPort);
  if (!listen.ok()) return listen.status();
  constexpr int kFirstPortMax = 65535 - (kLanePortLast - kControlPort);
  if (!listen->tcp() || listen->port > kFirstPortMax) {
    return absl::InvalidArgumentError(
        fmt::format("--listen {}: a relay needs a TCP address with a port up to {}",
                    listen->ForPeople(), kFirstPortMax));
  }
  const absl::StatusOr<std::string> host = AdvertisedHost(flags.advertise, *listen);
  if (!host.ok()) return host.status();
  LaneOptions lanes{*listen, *host};
  lanes.ports.first = listen->port == 0 ? 0 : listen->port + (kLanePortFirst - kControlPort);
  lanes.ports.last = listen->port + (kLanePortLast - kControlPort);
  if (!flags.lane_ports.empty()) ReadPortRange(flags.lane_ports, lanes.ports);
  return lanes;
}

absl::StatusOr<RelayOptions> OptionsOf(const RelayFlags& flags, const Sockets& sockets) {
  const absl::StatusOr<Address> controller = ParseAddress(flags.common.controller, kControlPort);
  if (!controller.ok()) return controller.status();
  if (absl::Status allowed = sockets.Allow(*controller); !allowed.ok()) return allowed;
  const absl::StatusOr<LaneOptions> lanes = WhereToListen(flags);
  if (!lanes.ok()) return lanes.status();
  if (controller->tcp() && controller->port == lanes->listen.port) {
    const bool is_here =
        IsLocal(*controller) || OwnHostTowards(*controller).value_or("") == controller->host;
    if (controller->host == lanes->listen.host || (is_here && IsWildcard(lanes->listen))) {
      return absl::InvalidArgumentError(
          fmt::format("--listen includes the controller's address {}; choose another host or port",
                      controller->ForPeople()));
    }
  }
  const uint64_t files = RaiseFileLimit();
  if (files < kFilesMin) {
    return absl::ResourceExhaustedError(
        fmt::format("the limit of open files is {}, and a relay needs at least {}; raise ulimit -n",
                    files, kFilesMin));
  }
  return RelayOptions{flags.name, controller->Endpoint(), *lanes,
                      std::min(kWorkersMax, (files - kOwnFiles) / kFilesForEachWorker)};
}

absl::Status Announce(const RelayFlags& flags, const RelayOptions& options,
                      const OwnEndpoints& own) {
  const LaneOptions& lanes = options.lanes;
  const size_t ports =
      lanes.ports.first == 0 ? kWorkersMax : lanes.ports.last - lanes.ports.first + 1;
  spdlog::info("event=started version={} workers_max={}", Version(),
               std::min(options.workers_max, ports));
  for (const auto& [channel, endpoint] : own) {
    spdlog::info("event=listening channel={} endpoint={}", ChannelName(channel), endpoint);
  }
  const absl::StatusOr<Address> address = ParseEndpoint(own.at(Channel::kControl));
  if (!address.ok()) return address.status();
  WarnWithoutKey(flags.common, options.lanes.listen);
  if (flags.address_file.empty()) return absl::OkStatus();
  return ReplaceFile(flags.address_file, address->ForPeople() + "\n");
}

void RunUntilStopped(Poller& poller, Person& person) {
  std::vector<Message> stops;
  const Watch signals(poller, person.event_fd(), [&](uint32_t) { person.Collect(stops); });
  while (stops.empty()) poller.Turn();
}

absl::StatusOr<int> Serve(const RelayFlags& flags) {
  Person person(HangupOf(flags.common));
  std::optional<ExitWatchdog> watchdog;  // outlives the sockets
  ShareOneHeap();
  // Both sides use these sockets, so one side cannot have a key without the other.
  const absl::StatusOr<std::unique_ptr<Sockets>> sockets =
      Sockets::Open({.key = flags.common.key,
                     .insecure_network = flags.common.insecure_network,
                     .relays = true,
                     .serves_facts = true});
  if (!sockets.ok()) return sockets.status();
  const absl::StatusOr<RelayOptions> options = OptionsOf(flags, **sockets);
  if (!options.ok()) return options.status();
  const size_t connections_max = options->workers_max * kConnectionsForEachWorker;

  Poller poller;
  Site site{**sockets, poller, flags.common.trace_messages,
            options->workers_max * kBackEndsForEachWorker};
  Gate gate(poller, flags.common.key.has_value(), connections_max);
  const absl::StatusOr<std::unique_ptr<Relay>> relay = Relay::Open(site, gate, *options);
  if (!relay.ok()) return relay.status();
  if (absl::Status told = Announce(flags, *options, (*relay)->endpoints()); !told.ok()) return told;
  RunUntilStopped(poller, person);
  watchdog.emplace(0);
  spdlog::info("event=left code=0");
  return 0;
}

absl::StatusOr<int> ServeDoor(const RelayFlags& flags) {
  Person person(HangupOf(flags.common));
  if (absl::Status own = CheckOwnDirectory(flags.state); !own.ok()) return own;
  Poller poller;
  const uint64_t files = RaiseFileLimit();
  Gate gate(poller, true, (files - std::min(kOwnFiles, files / 4)) / 2);
  const bool has_ipv6 = FileDescriptor(socket(AF_INET6, SOCK_STREAM, 0)).get() >= 0;
  const auto door = gate.OpenDoor({has_ipv6 ? "::" : "0.0.0.0", flags.door, ""}, flags.state);
  if (!door.ok()) return door.status();
  const std::string address = (*door)->address.ForPeople();
  spdlog::info("event=started version={} door={}", Version(), address);
  if (!flags.address_file.empty()) {
    if (absl::Status written = ReplaceFile(flags.address_file, address + "\n"); !written.ok())
      return written;
  }
  RunUntilStopped(poller, person);
  spdlog::info("event=left code=0");
  return 0;
}

void AddDoorFlags(CommandSpec& app, RelayFlags& flags) {
  Option* door =
      app.AddOption(
             "--door", flags.door,
             "be the door of the servers on this machine, and listen on this port of all addresses")
          ->Range(0, UINT16_MAX)
          ->ValueName("PORT");
  door->Check([&flags](const std::string&) {
    flags.common.joins = false;
    return "";
  });
  for (const char* other : {"--listen", "--advertise", "--lane-ports", "--name"})
    door->Excludes(app.FindOption(other));
  app.AddOption("--state", flags.state, "state directory of the servers behind the door")
      ->Needs(door)
      ->Check(NotEmpty)
      ->ValueName("DIR")
      ->Default("that of your own cluster");
}

int Main(int argc, char** argv) {
  RelayFlags flags;
  flags.common.program = "fanmill-relay";
  CommandSpec app(flags.common.program, kAbout);
  app.footer = kExamples;
  AddControllerFlag(app, flags.common);
  app.AddOption("--listen", flags.listen,
                "address for the workers and clients behind the relay: HOST[:PORT] or [IPV6]:PORT")

      ->Check(NotEmpty)
      ->ValueName("ADDRESS");
  AddAdvertiseFlags(app, flags.advertise, flags.address_file);
  AddLanePortsFlag(app, flags.lane_ports)->Default("100 to 999 above the port of --listen");
  app.AddOption("--name", flags.name, "name of this relay in fanmill status")
      ->Check(NotEmpty)
      ->Check(FitsName)
      ->ValueName("NAME")
      ->Default("the host name");
  AddDoorFlags(app, flags);
  return RunDaemon(app, flags.common, argc, argv,
                   [&] { return flags.common.joins ? Serve(flags) : ServeDoor(flags); });
}

}  // namespace
}  // namespace fanmill::relay

// NOLINTNEXTLINE(bugprone-exception-escape): PrepareLastWords reports it
int main(int argc, char** argv) { return fanmill::relay::Main(argc, argv); }
