#include "fleet/hosts/host_workers.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "fleet/hosts/relays.h"
#include "fleet/launch/log_lines.h"
#include "fleet/launch/parts.h"
#include "fleet/launch/ports.h"
#include "lib/command/shell_quote.h"
#include "lib/core/count_text.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kExplainFirstAfter = Seconds(2);
constexpr Duration kExplainEvery = Seconds(5);
// A list of hosts may name this machine, but not this often. The other hosts then need no login.
constexpr size_t kLoopbackHostsMax = 8;
constexpr char kOtherRoutes[] = "pass --tunnel, or start a relay with --via GATEWAY";

std::string WhyEnded(const std::string& log) {
  const std::string cause = CauseInLog(log);
  if (cause.empty()) return "its worker ended without a message";
  return absl::StrCat("its worker ended: ", cause,
                      ParseLog(log).back().event == "left"
                          ? "; if this host ends all processes at logout, set KillUserProcesses=no "
                            "in its logind.conf"
                          : "");
}

// A worker is ready within milliseconds, but the status of many workers is costly.
Duration LookGap(size_t hosts) {
  return std::min(Millis(5 * static_cast<int64_t>(hosts)), kAnswerWait);
}

bool IsLoopback(const std::string& address) { return IsLocal(Address{address, 0, ""}); }

// Returns whether a host that has answered "client" shares the loopback addresses of this process.
bool IsThisMachine(const RemoteAnswer& answer) {
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  std::error_code error;
  const std::string network = std::filesystem::read_symlink("/proc/self/ns/net", error).string();
  return answer.lines.back() == absl::StrCat("network ", boot, " ", network);
}

// Returns the hosts that connect to this machine on behalf of these hosts.
std::vector<Host> NeighboursOf(const std::vector<Host>& hosts) {
  std::vector<Host> neighbours;
  for (const Host& host : hosts) {
    if (host.route.kind == Route::kTunnel) continue;
    (void)AppendHost({host.route.kind == Route::kGateway ? host.route.gateway : host.name},
                     neighbours);
  }
  return neighbours;
}

}  // namespace

HostStart::HostStart(const HostPlan& plan, client::Cluster& cluster, LaunchHooks hooks)
    : plan_(plan), cluster_(cluster), hooks_(std::move(hooks)), calls_(plan.ssh) {}

absl::StatusOr<size_t> HostStart::Run(const std::vector<Host>& hosts, Duration patience) {
  patience_ = patience;
  for (const Host& relay : plan_.relays) unreached_.insert(relay.name);
  for (const Host& host : hosts) Begin(host);
  while (!pending_.empty()) {
    if (hooks_.interrupted()) return absl::CancelledError("interrupted");
    if (const auto answer = calls_.Next(LookGap(hosts.size()))) OnAnswer(*answer);
    if (Now() >= look_due_) {
      look_due_ = Now() + LookGap(hosts.size());
      LookForWorkers();
    }
    CheckLateWorkers();
  }
  return failed_;
}

void HostStart::Begin(const Host& host) {
  Pending& pending = pending_[host.name];
  pending.host = host;
  pending.controller =
      plan_.HasTunnel(host) ? TunnelEntrance(plan_, host) : plan_.door.value_or(plan_.controller);
  if (FindHost(plan_.outdated, host.name) != nullptr) CloseTunnel(plan_, host);
  if (!plan_.HasRelay(host)) return Start(pending, Archive::kNotSent);
  // The login comes from the gateway, so the host sees the address at which the relay must listen.
  RemoteCall call = CallOf(plan_.cluster, host, "client");
  call.patience = patience_;
  calls_.Add(std::move(call));
}

void HostStart::Start(Pending& pending, Archive archive) {
  const Host& host = pending.host;
  Part worker = WorkerOn(host, plan_.program.name, FolderOn(plan_.cluster, host),
                         pending.controller.ForPeople(), plan_.is_temporary);
  // A host may share the disk that has the cluster's key. R302
  if (!plan_.is_temporary) worker.argv.insert(worker.argv.end(), {"--close", plan_.ssh.state});
  HostVariables variables = VariablesOf(pending.controller);
  // A worker at another address of this machine stays: it may have moved there earlier.
  variables["moves"] = host.route.kind == Route::kAny && !pending.is_second_try ? "" : "yes";
  if (plan_.remote_env.has_value()) variables["env_bytes"] = absl::StrCat(plan_.remote_env->size());
  RemoteCall call = StartCallOf(plan_, host, "start", plan_.program, archive, std::move(variables),
                                WithSettings(worker.argv, host.worker));
  call.input += plan_.remote_env.value_or("");
  call.patience = patience_;
  pending.pid = 0;
  calls_.Add(std::move(call));
}

void HostStart::OnAnswer(const RemoteAnswer& answer) {
  const auto found = pending_.find(answer.host);
  if (found == pending_.end()) return;
  Pending& pending = found->second;
  const HostAnswer got(answer);
  if (got.word != "client") pending.is_reached |= answer.is_reached;
  if (answer.host == first_ && got.word != "program") OnProgramSent();
  std::string failure;
  if (got.word == "client") {
    failure = OnGatewayAddress(pending, got.rest);
  } else if (got.word == "program") {
    OnMissingProgram(pending);
  } else if (got.word == "started") {
    failure = OnStarted(pending, got.rest);
  } else if (got.word == "running" && pending.pid != 0) {
    pending.explain_due = Now() + kExplainEvery;
  } else if (got.word == "blocked") {
    failure = OnBlocked(pending, got.rest);
  } else if (got.word == "ended") {
    failure = WhyEnded(answer.text);
  } else {
    failure = got.failed() && !got.rest.empty() ? got.rest : "unexpected answer: " + got.word;
  }
  if (!failure.empty()) Fail(found, failure);
}

std::string HostStart::OnGatewayAddress(Pending& pending, const std::string& address) {
  const std::string& gateway = pending.host.route.gateway;
  if (!relays_.contains(gateway)) {
    const Host& relay = *FindHost(plan_.relays, RelayOf(pending.host).name);
    bool is_reached = false;
    const absl::StatusOr<Address>& started = relays_[gateway] =
        StartGatewayRelay(plan_, relay, address, patience_, hooks_, is_reached);
    if (is_reached) unreached_.erase(relay.name);
    if (started.ok()) hooks_.say(absl::StrCat(gateway, ": a relay runs at ", started->ForPeople()));
  }
  const absl::StatusOr<Address>& relay = relays_.at(gateway);
  if (!relay.ok()) {
    return absl::StrCat("the relay on ", gateway,
                        " did not start: ", std::string(relay.status().message()));
  }
  pending.controller = *relay;
  Start(pending, Archive::kNotSent);
  return "";
}

std::string HostStart::OnStarted(Pending& pending, const std::string& pid) {
  if (!absl::SimpleAtoi(pid, &pending.pid) || pending.pid == 0) return "unexpected pid: " + pid;
  pending.started = Now();
  const bool has_tunnel = plan_.HasTunnel(pending.host);
  const auto kept = plan_.kept.find(pending.host.name);
  const bool is_kept = kept != plan_.kept.end() && kept->second == pending.pid;
  if (!is_kept && MissesDoor(plan_, pending.host)) CloseTunnel(plan_, pending.host);
  pending.explain_due = Now() + (has_tunnel ? kExplainEvery : kExplainFirstAfter);
  return has_tunnel ? std::string(OpenTunnel(plan_, pending.host).message()) : "";
}

// `client`: the address from which the host sees the login.
std::string HostStart::OnBlocked(Pending& pending, const std::string& client) {
  const Route::Kind route =
      plan_.HasTunnel(pending.host) ? Route::kTunnel : pending.host.route.kind;
  const bool sees_other_address = route == Route::kAny && !plan_.door.has_value() &&
                                  client != plan_.controller.host && IsOwnHost(client) &&
                                  !IsLoopback(client);
  if (pending.is_second_try || (route != Route::kTunnel && !sees_other_address)) {
    return WhyBlocked(pending, client);
  }
  pending.is_second_try = true;
  if (route == Route::kTunnel) {
    CloseTunnel(plan_, pending.host);  // its ssh may not have noticed a restart of the host yet
  } else {
    const uint16_t port = plan_.controller.port;
    pending.controller = {client, HasOwnPorts(port) ? port : kControlPort, ""};
    const absl::Status started = StartOwnRelay(plan_, pending.controller);
    if (!started.ok()) return std::string(started.message());
    hooks_.say(absl::StrCat(pending.host.name, ": it cannot connect to ", plan_.controller.host,
                            ", so it uses a relay on this machine at ",
                            pending.controller.ForPeople()));
  }
  Start(pending, Archive::kNotSent);
  return "";
}

void HostStart::OnMissingProgram(Pending& pending) {
  if (first_.empty()) {
    hooks_.say("copying the worker program to " + pending.host.name);
    first_ = pending.host.name;
  } else if (!first_is_done_) {
    return waiting_for_program_.push_back(pending.host.name);
  }
  Start(pending, Archive::kSent);
}

// Those that share the home of the first host have the program now.
void HostStart::OnProgramSent() {
  first_is_done_ = true;
  for (const std::string& name : std::exchange(waiting_for_program_, {})) {
    Start(pending_.at(name), Archive::kNotSent);
  }
}

void HostStart::LookForWorkers() {
  const bool has_workers =
      std::ranges::any_of(pending_, [](const auto& each) { return each.second.pid != 0; });
  if (!has_workers) return;
  const absl::StatusOr<pb::CommandReply> status = cluster_.BriefStatus();
  if (!status.ok()) return;
  for (const pb::Member& member : status->members()) {
    const auto found = pending_.find(member.name());
    if (found == pending_.end() || found->second.pid == 0) continue;
    if (member.gone() || member.pid() != found->second.pid) continue;
    found->second.doubt = client::WhyJoining(*status, member);
    if (member.draining()) {
      draining_.insert(member.incarnation());
      Fail(found, "its worker drains, and takes no more tasks");
      continue;
    }
    if (!member.ready()) continue;
    hooks_.say(absl::StrCat(member.name(), ": ready (", CountText(member.slots(), "slot"), ")"));
    outcomes_[member.name()] = "";
    pending_.erase(found);
  }
}

void HostStart::CheckLateWorkers() {
  for (auto next = pending_.begin(); next != pending_.end();) {
    const auto each = next++;
    Pending& pending = each->second;
    if (pending.pid == 0) continue;
    if (Now() >= After(pending.started, patience_)) {
      Fail(each, WhyLate(pending));
    } else if (Now() >= pending.explain_due) {
      pending.explain_due = kNever;
      calls_.Add(CallOf(plan_.cluster, pending.host, "why", VariablesOf(pending.controller)));
    }
  }
}

std::string HostStart::WhyBlocked(const Pending& pending, const std::string& client) const {
  const Host& host = pending.host;
  const std::string address = pending.controller.ForPeople();
  const std::string firewall = FirewallAdvice(pending.controller.port);
  if (plan_.HasTunnel(host)) {
    const std::string error = TunnelError(plan_, host);
    return absl::StrCat(
        "its worker cannot connect to the tunnel at ", address, error.empty() ? "" : ": ", error,
        ". Its sshd must allow remote forwarding (AllowTcpForwarding). For other ports: ",
        plan_.is_temporary ? "--hosts " : "fanmill add ",
        ShellQuote(host.name + " route=tunnel:PORT"));
  }
  if (plan_.door.has_value()) {
    return absl::StrCat("its worker cannot connect to the door at ", address,
                        "; check that the host knows this name and that the firewall allows the "
                        "port, or pass --tunnel");
  }
  if (plan_.is_temporary) return "its worker cannot connect to " + address + "; pass --tunnel";
  if (host.route.kind == Route::kGateway) {
    return absl::StrCat("its worker cannot connect to the relay at ", address, "; on ",
                        host.route.gateway, ", ", firewall, ", or pass --tunnel instead of --via");
  }
  if (pending.is_second_try) {
    const std::string error = OwnRelayError(plan_, pending.controller);
    return absl::StrCat("its worker cannot connect to the relay at ", address, "; ",
                        error.empty() ? firewall : error, ", or pass --tunnel");
  }
  const std::string failure = "its worker cannot connect to the controller at " + address;
  if (IsOwnHost(client) && (!IsLoopback(client) || client == plan_.controller.host)) {
    return absl::StrCat(failure, "; ", firewall, ", or pass --tunnel");
  }
  return absl::StrCat(failure, ", and ssh reaches it through another machine; ", kOtherRoutes);
}

std::string HostStart::WhyLate(const Pending& pending) const {
  if (!pending.doubt.text.empty()) {
    const bool may_be_blocked = pending.doubt.cause == "connecting" && !plan_.door.has_value() &&
                                pending.host.route.kind != Route::kTunnel;
    const std::string advice =
        plan_.is_temporary ? "pass --tunnel" : FirewallAdvice(pending.controller.port);
    return absl::StrCat("its worker was not ready in time: ", pending.doubt.text,
                        may_be_blocked ? "; " + advice : "");
  }
  if (plan_.is_temporary) return "its worker did not join in time";
  return absl::StrCat(
      "its worker did not join in time",
      pending.host.worker.setup.empty() ? "" : "; its setup may need a longer --timeout",
      ". To see its log: fanmill logs --host ", ShellQuote(pending.host.name));
}

void HostStart::Fail(Pendings::iterator pending, const std::string& why) {
  hooks_.say(absl::StrCat(pending->first, ": ", why));
  outcomes_[pending->first] = why;
  if (!pending->second.is_reached) unreached_.insert(pending->first);
  pending_.erase(pending);
  ++failed_;
}

absl::Status StopHosts(const SshOptions& ssh, const std::string& cluster,
                       const std::vector<Host>& hosts, Duration patience, const LaunchHooks& hooks,
                       const std::function<void(const Host&)>& on_stopped) {
  StopOwnRelays(ssh.state);
  RemoteCalls calls(ssh);
  for (const Host& host : hosts) {
    RemoteCall call =
        CallOf(cluster, host, "stop", {{"patience", absl::StrCat(patience / Seconds(1))}});
    call.patience += patience;
    calls.Add(std::move(call));
  }
  while (!calls.Done()) {
    if (hooks.interrupted()) return absl::CancelledError("interrupted");
    const std::optional<RemoteAnswer> answer = calls.Next(kAnswerWait);
    if (!answer.has_value()) continue;
    if (const HostAnswer got(*answer); got.failed()) {
      hooks.say(absl::StrCat(answer->host, ": ", got.rest));
      continue;
    }
    const Host& host = *FindHost(hosts, answer->host);
    if (!answer->text.empty()) {
      const absl::Status kept = ReplaceFile(KeptHostLog(ssh.state, host), answer->text, false);
      if (!kept.ok()) hooks.say(absl::StrCat(host.name, ": ", std::string(kept.message())));
    }
    on_stopped(host);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> ReadHostLog(const SshOptions& ssh, const std::string& cluster,
                                        const Host& host, const LaunchHooks& hooks) {
  absl::StatusOr<RemoteAnswer> answer = AskHost(ssh, CallOf(cluster, host, "log"), hooks);
  if (!answer.ok()) return answer.status();
  const HostAnswer got(*answer);
  if (got.failed()) return absl::UnavailableError(absl::StrCat(host.name, ": ", got.rest));
  return std::move(answer->text);
}

absl::StatusOr<HostLook> LookAtHost(const SshOptions& ssh, const std::string& cluster,
                                    const Host& host, Duration patience, const LaunchHooks& hooks) {
  RemoteCall call = CallOf(cluster, host, "look");
  call.patience = patience;
  const absl::StatusOr<RemoteAnswer> answer = AskHost(ssh, std::move(call), hooks);
  if (!answer.ok()) return answer.status();
  const HostAnswer got(*answer);
  if (got.failed()) return absl::UnavailableError(absl::StrCat(host.name, ": ", got.rest));
  std::vector<std::string> words = absl::StrSplit(got.rest, ' ');
  words.resize(3);
  HostLook look{.controller = words[1], .pid = words[2]};
  if (words[0] == "open") look.way = HostLook::Way::kOpen;
  if (words[0] == "blocked") look.way = HostLook::Way::kBlocked;
  look.log = absl::StrSplit(answer->text, '\n', absl::SkipWhitespace());
  return look;
}

std::string KeptHostLog(const std::string& state, const Host& host) {
  return absl::StrCat(state, "/log/host-", host.FileName(), ".log");
}

absl::StatusOr<std::string> AddressSeenBy(const std::vector<Host>& hosts, const SshOptions& ssh,
                                          const LaunchHooks& hooks, bool is_temporary) {
  RemoteCalls calls(ssh);
  for (const Host& host : NeighboursOf(hosts)) calls.Add(CallOf("", host, "client"));
  if (calls.Done()) return "127.0.0.1";
  std::vector<std::string> failures;  // of no interest as soon as one host answers
  std::vector<std::string> loopbacks;
  while (!calls.Done() && loopbacks.size() < kLoopbackHostsMax) {
    if (hooks.interrupted()) return absl::CancelledError("interrupted");
    const std::optional<RemoteAnswer> answer = calls.Next(kAnswerWait);
    if (!answer.has_value()) continue;
    const HostAnswer got(*answer);
    const bool is_own = !got.failed() && !got.rest.empty() && IsOwnHost(got.rest);
    if (is_own && !IsLoopback(got.rest)) return got.rest;
    if (is_own && IsThisMachine(*answer)) {
      loopbacks.push_back(got.rest);
    } else if (got.failed()) {
      failures.push_back(absl::StrCat(answer->host, ": ", got.rest));
    } else {
      const std::string advice = is_temporary ? "pass --tunnel"
                                              : absl::StrCat(
                                                    "pass this machine's address with --address. "
                                                    "If it cannot connect to this machine, ",
                                                    kOtherRoutes);
      failures.push_back(absl::StrCat(
          answer->host, ": it is reached through another machine, and sees the address '", got.rest,
          "'; ", advice));
    }
  }
  if (!loopbacks.empty()) return loopbacks.front();
  for (const std::string& failure : failures) hooks.say(failure);
  return absl::UnavailableError(
      "no worker was started: none of the hosts reported an address of this machine");
}

}  // namespace fanmill::fleet
