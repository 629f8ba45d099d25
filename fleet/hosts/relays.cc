#include "fleet/hosts/relays.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "fleet/hosts/ssh_error.h"
#include "fleet/launch/child_process.h"
#include "fleet/launch/log_lines.h"
#include "fleet/launch/parts.h"
#include "fleet/launch/ports.h"
#include "fleet/launch/start_free.h"
#include "fleet/record/record_file.h"
#include "lib/journal/crc32c.h"
#include "lib/net/own_cluster.h"
#include "lib/os/file.h"
#include "lib/os/kin.h"

namespace fanmill::fleet {
namespace {

constexpr char kRelayProgram[] = "fanmill-relay";
constexpr char kRelayFile[] = "/relays";
constexpr Duration kRelayEndPatience = Seconds(3);
constexpr uint16_t kGatewayPortLast = 31000;
constexpr size_t kTunnelLinesRead = 20;
// A tunnel has the seven ports of a relay, and lanes for one worker and its successors. By default
// they lie below the ports of clusters.
constexpr uint16_t kTunnelLanesOffset = 7;
constexpr uint16_t kTunnelPortFirst = 12000;
constexpr uint16_t kTunnelPlaces = 500;

std::string RelayLog(const std::string& state, const std::string& name) {
  return absl::StrCat(state, "/log/", name, ".log");
}

std::vector<RecordedProcess> RunningRelays(const std::string& state) {
  std::vector<RecordedProcess> running;
  for (const std::string& line : RecordLines(state + kRelayFile)) {
    std::optional<RecordedProcess> process = RecordedProcess::Parse(line);
    if (process.has_value() && process->Runs()) running.push_back(*std::move(process));
  }
  return running;
}

// A relay serves one address and one key.
absl::Status StartMissing(const HostPlan& plan, std::vector<Part> parts) {
  const std::string& state = plan.ssh.state;
  std::string text = absl::StrCat("cluster ", plan.controller.ForPeople(), " ", Crc32c(plan.key));
  const std::string recorded = FirstRecordLine(state + kRelayFile);
  if (!recorded.empty() && recorded != text) StopOwnRelays(state);
  text += "\n";
  for (const RecordedProcess& process : RunningRelays(state)) {
    std::erase_if(parts, [&process](const Part& part) { return part.name == process.name; });
    absl::StrAppend(&text, process.Line(), "\n");
  }
  if (parts.empty()) return absl::OkStatus();
  return plan.start(parts, {[&state](const std::string& name) { return RelayLog(state, name); },
                            [&](const RecordedProcess& process) {
                              absl::StrAppend(&text, process.Line(), "\n");
                              return ReplaceFile(state + kRelayFile, text, false);
                            },
                            [] { return false; }});
}

// The process group of an ssh includes the logins to its jump hosts.
void EndRelays(const std::vector<RecordedProcess>& processes) {
  for (const RecordedProcess& process : processes) kill(-process.pid, SIGTERM);
  AwaitEnds(processes, kRelayEndPatience);
}

Part OwnRelay(const HostPlan& plan, std::string name, const Address& listen) {
  return {std::move(name),
          {absl::StrCat(OwnFolder(), "/", kRelayProgram), "--controller",
           plan.controller.ForPeople(), "--key", absl::StrCat(plan.ssh.state, "/", kClusterKeyFile),
           "--listen", listen.ForPeople()}};
}

// Returns the message with which a relay has ended, or nothing.
std::string ErrorOfRelay(const HostPlan& plan, const std::string& name) {
  const std::string line = LastLines(RelayLog(plan.ssh.state, name), 1);
  return EndsWithError(line) ? CauseInLog(line) : "";
}

std::string OwnRelayName(const Address& listen) { return "relay-" + listen.ForPeople(); }
std::string TunnelName(const Host& host) { return "tunnel-" + host.FileName(); }
std::string TunnelRelayName(const Host& host) { return "tunnel-relay-" + host.FileName(); }

uint32_t TunnelHash(const HostPlan& plan, const Host& host) {
  return Crc32c(FolderOn(plan.cluster, host));
}

// Each tunnel ends at a loopback address of its own, because two of them may have the same ports.
std::string TunnelExit(const HostPlan& plan, const Host& host) {
  const uint32_t hash = TunnelHash(plan, host);
  return absl::StrCat("127.", 128 + (hash >> 24) % 127, ".", hash >> 16 & 255, ".",
                      hash >> 8 & 255);
}

// Returns the values for ssh's -R. A tunnel to a door needs one port, and no relay.
std::vector<std::string> ForwardingsOf(const HostPlan& plan, const Host& host) {
  const Address entrance = TunnelEntrance(plan, host);
  if (plan.door.has_value())
    return {absl::StrCat(entrance.ForPeople(), ":127.0.0.1:", plan.door->port)};
  std::vector<std::string> forwardings;
  for (int port = entrance.port; port < entrance.port + kPortsOfTunnel; ++port) {
    forwardings.push_back(
        absl::StrCat(entrance.host, ":", port, ":", TunnelExit(plan, host), ":", port));
  }
  return forwardings;
}

// ClearAllForwardings would clear these forwardings too, so those of ssh_config must be free to
// fail. A shared connection (ControlPath) would keep the forwardings after the end of this ssh.
Part TunnelSsh(const HostPlan& plan, const Host& host) {
  std::vector<std::string> words =
      SshFlags({"ClearAllForwardings=no", "ExitOnForwardFailure=no", "ControlPath=none"});
  if (!host.route.gateway.empty())
    words.insert(words.end(), {"-o", "ProxyJump=" + JumpTo(host.route.gateway)});
  for (const std::string& each : ForwardingsOf(plan, host)) words.insert(words.end(), {"-R", each});
  words.insert(words.end(), {"-N", "--", host.name});
  return {TunnelName(host), SshCommand(plan.ssh, "false", words)};
}

// The relay prefers the cluster's ports, so that one firewall rule fits both.
std::string GatewayAddresses(const HostPlan& plan, const std::string& listen) {
  const uint16_t first = HasOwnPorts(plan.controller.port) ? plan.controller.port : kControlPort;
  std::vector<std::string> addresses = {Address{listen, first, ""}.ForPeople()};
  for (uint16_t port = kControlPort; port <= kGatewayPortLast; port += kPortsOfCluster) {
    if (port != first) addresses.push_back(Address{listen, port, ""}.ForPeople());
  }
  return absl::StrJoin(addresses, " ");
}

}  // namespace

absl::StatusOr<Address> StartGatewayRelay(const HostPlan& plan, const Host& relay,
                                          const std::string& listen, Duration patience,
                                          const LaunchHooks& hooks, bool& is_reached) {
  const absl::StatusOr<ProgramFolder> program =
      PackProgram(absl::StrCat(OwnFolder(), "/", kRelayProgram), kRelayProgram);
  if (!program.ok()) return program.status();
  const std::string own = ".cache/fanmill/" + FolderOn(plan.cluster, relay);
  const std::vector<std::string> argv = {absl::StrCat(".cache/fanmill/", program->name, "/start"),
                                         "--controller",
                                         plan.controller.ForPeople(),
                                         "--key",
                                         own + "/key",
                                         "--log",
                                         own + "/log",
                                         "--name",
                                         relay.Destination()};
  HostVariables variables = VariablesOf(plan.controller);
  variables["addresses"] = GatewayAddresses(plan, listen);
  for (const Archive archive : {Archive::kNotSent, Archive::kSent}) {
    RemoteCall call = StartCallOf(plan, relay, "relay", *program, archive, variables, argv);
    call.patience = patience;
    const bool was_reached = std::exchange(is_reached, true);
    const absl::StatusOr<RemoteAnswer> answer = AskHost(plan.ssh, std::move(call), hooks);
    if (!answer.ok()) return answer.status();
    is_reached = was_reached || answer->is_reached;
    const HostAnswer got(*answer);
    if (got.word == "listening") return ParseAddress(got.rest, kControlPort);
    if (got.word == "ended") return absl::UnavailableError(CauseInLog(answer->text));
    if (got.word == "blocked") {
      return absl::UnavailableError(absl::StrCat(
          "it cannot connect to the controller at ", plan.controller.ForPeople(), "; ",
          FirewallAdvice(plan.controller.port), ", or pass --tunnel instead of --via"));
    }
    if (got.word != "program") return absl::UnavailableError(got.rest);
  }
  return absl::UnavailableError("it did not keep the relay program");
}

absl::Status StartOwnRelay(const HostPlan& plan, const Address& listen) {
  return StartMissing(plan, {OwnRelay(plan, OwnRelayName(listen), listen)});
}

std::string OwnRelayError(const HostPlan& plan, const Address& listen) {
  return ErrorOfRelay(plan, OwnRelayName(listen));
}

Address TunnelEntrance(const HostPlan& plan, const Host& host) {
  const auto usual = static_cast<uint16_t>(kTunnelPortFirst +
                                           TunnelHash(plan, host) % kTunnelPlaces * kPortsOfTunnel);
  return {"127.0.0.1", host.route.port == 0 ? usual : host.route.port, ""};
}

absl::Status OpenTunnel(const HostPlan& plan, const Host& host) {
  if (plan.door.has_value()) return StartMissing(plan, {TunnelSsh(plan, host)});
  const Address entrance = TunnelEntrance(plan, host);
  Part relay = OwnRelay(plan, TunnelRelayName(host), {TunnelExit(plan, host), entrance.port, ""});
  relay.argv.insert(
      relay.argv.end(),
      {"--name", "tunnel", "--advertise", entrance.host, "--lane-ports",
       absl::StrCat(entrance.port + kTunnelLanesOffset, "-", entrance.port + kPortsOfTunnel - 1)});
  return StartMissing(plan, {std::move(relay), TunnelSsh(plan, host)});
}

bool MissesDoor(const HostPlan& plan, const Host& host) {
  if (!plan.door.has_value()) return false;
  return std::ranges::any_of(RunningRelays(plan.ssh.state), [&](const RecordedProcess& process) {
    return process.name == TunnelName(host) &&
           std::ranges::count(ArgumentsOf(process.pid), ForwardingsOf(plan, host).front()) == 0;
  });
}

void CloseTunnel(const HostPlan& plan, const Host& host) {
  std::vector<RecordedProcess> processes = RunningRelays(plan.ssh.state);
  std::erase_if(processes, [&host](const RecordedProcess& process) {
    return process.name != TunnelName(host) && process.name != TunnelRelayName(host);
  });
  EndRelays(processes);
  unlink(RelayLog(plan.ssh.state, TunnelName(host)).c_str());  // its errors are out of date
}

std::string TunnelError(const HostPlan& plan, const Host& host) {
  if (std::string error = ErrorOfRelay(plan, TunnelRelayName(host)); !error.empty()) return error;
  const std::string errors =
      LastLines(RelayLog(plan.ssh.state, TunnelName(host)), kTunnelLinesRead);
  return errors.empty() ? "" : ExplainSshError(host.name, 0, errors);
}

void StopOwnRelays(const std::string& state) {
  EndRelays(RunningRelays(state));
  unlink((state + kRelayFile).c_str());
}

}  // namespace fanmill::fleet
