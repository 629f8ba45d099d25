#include "lib/fleet/host_workers.h"

#include <sys/utsname.h>

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "lib/command/shell_quote.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/fleet/host_script.h"
#include "lib/fleet/parts.h"
#include "lib/fleet/ports.h"
#include "lib/os/clock.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kAnswerWait = Millis(50);
constexpr Duration kExplainAfter = Seconds(5);
constexpr Duration kOldWorkerPatience = Seconds(2);
constexpr size_t kAnswerBytesShown = 300;
// A list of hosts may name this machine, but not this often. The other hosts then need no login.
constexpr size_t kLoopbackHostsMax = 8;

using Variables = std::vector<std::pair<std::string, std::string>>;

// The script for a host. `arguments` become its "$@".
RemoteCall CallOf(const std::string& host, const std::string& verb, Variables variables,
                  const std::vector<std::string>& arguments = {}) {
  variables.emplace_back("verb", verb);
  RemoteCall call{host, ""};
  for (const auto& [name, value] : variables) {
    absl::StrAppend(&call.script, name, "=", ShellQuote(std::string_view(value)), "\n");
  }
  if (!arguments.empty()) absl::StrAppend(&call.script, "set -- ", ShellQuote(arguments), "\n");
  absl::StrAppend(&call.script, kHostScript);
  return call;
}

// Below ~/.cache/fanmill on the host. A destination such as ssh://node1:2222 contains slashes.
std::string FolderOn(const std::string& cluster, const Host& host) {
  return absl::StrCat(cluster, "/", absl::StrReplaceAll(host.name, {{"/", "_"}}));
}

std::string SecondsText(Duration duration) { return absl::StrCat(duration / Seconds(1)); }

// "started 4711" as two parts.
std::pair<std::string, std::string> SplitAnswer(const RemoteAnswer& answer) {
  const std::string& line = answer.lines.front();
  const size_t space = line.find(' ');
  if (space == std::string::npos) return {line, ""};
  return {line.substr(0, space), Printable(line.substr(space + 1), kAnswerBytesShown)};
}

// Returns why a call failed, or nothing.
std::string FailureOf(const RemoteAnswer& answer) {
  if (!answer.error.empty()) return answer.error;
  const auto [word, rest] = SplitAnswer(answer);
  return word == "failed" ? rest : "";
}

std::string Processor() {
  utsname name = {};
  uname(&name);
  return name.machine;
}

std::string FirewallAdvice(uint16_t port) {
  if (!HasOwnPorts(port)) {
    return "this cluster uses random ports too; for a firewall, pass a multiple of 1000 to --port";
  }
  return absl::StrCat("allow ports ", port, " to ", port + kPortsOfCluster - 1, " in the firewall");
}

std::string WhyEnded(const std::string& last_line) {
  if (last_line.empty()) return "its worker ended without a message";
  return absl::StrCat("its worker ended: ", last_line,
                      absl::StrContains(last_line, "event=left")
                          ? "; if this host ends all processes at logout, set KillUserProcesses=no "
                            "in its logind.conf"
                          : "");
}

}  // namespace

HostStart::HostStart(const HostPlan& plan, client::Cluster& cluster, LaunchHooks hooks)
    : plan_(plan), cluster_(cluster), hooks_(std::move(hooks)), calls_(plan.ssh) {}

absl::StatusOr<size_t> HostStart::Run(const std::vector<Host>& hosts, Duration patience) {
  patience_ = patience;
  for (const Host& host : hosts) {
    pending_[host.name].host = host;
    Start(host, Program::kExpected);
  }
  while (!pending_.empty()) {
    if (hooks_.interrupted()) return absl::CancelledError("interrupted");
    if (const auto answer = calls_.Next(kAnswerWait)) OnAnswer(*answer);
    if (Now() >= look_due_) LookForWorkers();
    CheckLateWorkers();
  }
  return failed_;
}

std::string HostStart::WhyLate(const Pending& pending) const {
  if (!pending.doubt.empty()) {
    const bool may_be_blocked = pending.doubt.starts_with("connecting to");
    return absl::StrCat("its worker was not ready in time: ", pending.doubt,
                        may_be_blocked ? "; " + FirewallAdvice(plan_.controller.port) : "");
  }
  return absl::StrCat("its worker did not join in time; its log there is ~/.cache/fanmill/",
                      FolderOn(plan_.cluster, pending.host), "/log");
}

void HostStart::Start(const Host& host, Program program) {
  const std::string folder = FolderOn(plan_.cluster, host);
  const bool sends = program == Program::kSent;
  const Part worker = WorkerOn(host, plan_.program.name, folder, plan_.controller.ForPeople());
  RemoteCall call = CallOf(host.name, "start",
                           {{"folder", folder},
                            {"patience", SecondsText(kOldWorkerPatience)},
                            {"program", plan_.program.name},
                            {"has_archive", sends ? "yes" : ""},
                            {"key_bytes", absl::StrCat(plan_.key.size())},
                            {"machine", Processor()}},
                           worker.argv);
  call.input = plan_.key;
  call.patience = patience_;
  if (sends) call.archive = plan_.program.archive;
  calls_.Add(std::move(call));
}

void HostStart::Explain(Pending& pending) {
  pending.is_explained = true;
  calls_.Add(CallOf(pending.host.name, "why",
                    {{"folder", FolderOn(plan_.cluster, pending.host)},
                     {"controller_host", plan_.controller.host},
                     {"controller_port", absl::StrCat(plan_.controller.port)}}));
}

void HostStart::OnAnswer(const RemoteAnswer& answer) {
  const auto found = pending_.find(answer.host);
  if (found == pending_.end()) return;
  if (!answer.is_reached && found->second.pid == 0) unreached_.push_back(answer.host);
  const std::string failure = FailureOf(answer);
  const auto [word, rest] = failure.empty()
                                ? SplitAnswer(answer)
                                : std::pair<std::string, std::string>("failed", failure);
  if (answer.host == first_ && word != "program") OnProgramSent();
  if (word == "program") {
    OnMissingProgram(found->second.host);
  } else if (word == "started" && absl::SimpleAtoi(rest, &found->second.pid) &&
             found->second.pid != 0) {
    found->second.started = Now();
  } else if (word == "ended") {
    Fail(found, WhyEnded(rest));
  } else if (word == "blocked") {
    Fail(found,
         absl::StrCat("its worker cannot connect to the controller at ",
                      plan_.controller.ForPeople(), "; ", FirewallAdvice(plan_.controller.port)));
  } else if (word != "running" || found->second.pid == 0) {
    Fail(found, failure.empty() ? "unexpected answer: " + word : failure);
  }
}

void HostStart::OnMissingProgram(const Host& host) {
  if (first_.empty()) {
    hooks_.say("copying the worker program to " + host.name);
    first_ = host.name;
  } else if (!first_is_done_) {
    return waiting_for_program_.push_back(host);
  }
  Start(host, Program::kSent);
}

// Those that share the home of the first host have the program now.
void HostStart::OnProgramSent() {
  first_is_done_ = true;
  for (const Host& host : std::exchange(waiting_for_program_, {})) Start(host, Program::kExpected);
}

void HostStart::LookForWorkers() {
  look_due_ = Now() + kAnswerWait;
  const bool has_workers =
      std::ranges::any_of(pending_, [](const auto& each) { return each.second.pid != 0; });
  if (!has_workers) return;
  const absl::StatusOr<client::ClusterStatus> status = cluster_.Status();
  if (!status.ok()) return;
  for (const client::MemberStatus& member : status->members) {
    const auto found = pending_.find(member.name);
    if (found == pending_.end() || member.gone || member.pid != found->second.pid) continue;
    found->second.doubt = member.waiting;
    if (!member.ready) continue;
    hooks_.say(absl::StrCat(member.name, ": ready (", CountText(member.slots, "slot"), ")"));
    outcomes_[member.name] = "";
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
    } else if (Now() >= pending.started + kExplainAfter && !pending.is_explained) {
      Explain(pending);
    }
  }
}

void HostStart::Fail(Pendings::iterator pending, const std::string& why) {
  hooks_.say(absl::StrCat(pending->first, ": ", why));
  outcomes_[pending->first] = why;
  pending_.erase(pending);
  ++failed_;
}

absl::Status StopHosts(const SshOptions& ssh, const std::string& cluster,
                       const std::vector<Host>& hosts, Duration patience, const LaunchHooks& hooks,
                       const std::function<void(const Host&)>& on_stopped) {
  RemoteCalls calls(ssh);
  for (const Host& host : hosts) {
    RemoteCall call =
        CallOf(host.name, "stop",
               {{"folder", FolderOn(cluster, host)}, {"patience", SecondsText(patience)}});
    call.patience += patience;
    calls.Add(std::move(call));
  }
  while (!calls.Done()) {
    if (hooks.interrupted()) return absl::CancelledError("interrupted");
    const std::optional<RemoteAnswer> answer = calls.Next(kAnswerWait);
    if (!answer.has_value()) continue;
    if (const std::string failure = FailureOf(*answer); !failure.empty()) {
      hooks.say(absl::StrCat(answer->host, ": ", failure));
      continue;
    }
    on_stopped(*std::ranges::find(hosts, answer->host, &Host::name));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> AddressSeenBy(const std::vector<Host>& hosts, const SshOptions& ssh,
                                          const LaunchHooks& hooks) {
  RemoteCalls calls(ssh);
  std::vector<std::string> failures;  // of no interest as soon as one host answers
  for (const Host& host : hosts) calls.Add(CallOf(host.name, "client", {{"folder", ""}}));
  std::vector<std::string> loopbacks;
  while (!calls.Done() && loopbacks.size() < kLoopbackHostsMax) {
    if (hooks.interrupted()) return absl::CancelledError("interrupted");
    const std::optional<RemoteAnswer> answer = calls.Next(kAnswerWait);
    if (!answer.has_value()) continue;
    std::string failure = FailureOf(*answer);
    if (failure.empty()) {
      std::string address = SplitAnswer(*answer).second;
      if (!address.empty() && IsOwnHost(address)) {
        if (!IsLocal(Address{address, 0, ""})) return address;
        loopbacks.push_back(std::move(address));
        continue;
      }
      failure = absl::StrCat("it is reached through another machine, and sees the address '",
                             address, "'; pass this machine's address with --address");
    }
    failures.push_back(absl::StrCat(answer->host, ": ", failure));
  }
  if (!loopbacks.empty()) return loopbacks.front();
  for (const std::string& failure : failures) hooks.say(failure);
  return absl::UnavailableError(
      "no worker was started: none of the hosts reported an address of this machine");
}

}  // namespace fanmill::fleet
