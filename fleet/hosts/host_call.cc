#include "fleet/hosts/host_call.h"

#include <sys/utsname.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "fleet/hosts/host_script.h"
#include "fleet/launch/log_lines.h"
#include "fleet/launch/ports.h"
#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kOldWorkerPatience = Seconds(2);
constexpr size_t kAnswerBytesShown = 500;

std::string Processor() {
  utsname name = {};
  uname(&name);
  return name.machine;
}

}  // namespace

// ProxyJump reads the text behind a colon as a port, so an IPv6 address needs brackets.
std::string JumpTo(const std::string& gateway) {
  if (absl::StrContains(gateway, "://") || std::ranges::count(gateway, ':') < 2) return gateway;
  const size_t name = gateway.rfind('@') + 1;
  return absl::StrCat(gateway.substr(0, name), "[", gateway.substr(name), "]");
}

std::string FolderOn(const std::string& cluster, const Host& host) {
  return absl::StrCat(cluster, "/", host.FileName());
}

RemoteCall CallOf(const std::string& cluster, const Host& host, const std::string& verb,
                  HostVariables variables, const std::vector<std::string>& arguments) {
  variables.insert({{"verb", verb}, {"dir", host.dir}, {"folder", FolderOn(cluster, host)}});
  RemoteCall call{host.name, ""};
  for (const auto& [name, value] : variables) {
    absl::StrAppend(&call.script, name, "=", ShellQuote(std::string_view(value)), "\n");
  }
  if (!arguments.empty()) absl::StrAppend(&call.script, "set -- ", ShellQuote(arguments), "\n");
  absl::StrAppend(&call.script, kHostScript);
  call.destination = host.Destination();
  call.jump = JumpTo(host.route.gateway);
  return call;
}

HostVariables VariablesOf(const Address& controller) {
  return {{"controller_host", controller.host}, {"controller_port", absl::StrCat(controller.port)}};
}

RemoteCall StartCallOf(const HostPlan& plan, const Host& host, const std::string& verb,
                       const ProgramFolder& program, Archive archive, HostVariables variables,
                       const std::vector<std::string>& argv) {
  const Host* const outdated = FindHost(plan.outdated, host.name);
  const std::string& key = plan.door.has_value() ? plan.ticket : plan.key;
  if (plan.kept.contains(host.name)) variables["kept_pid"] = absl::StrCat(plan.kept.at(host.name));
  const auto add_name = [](std::string* text, const auto& file) { *text += file.first; };
  variables.insert({{"is_outdated", outdated == nullptr ? "" : "yes"},
                    {"old_dir", outdated == nullptr ? "" : outdated->dir},
                    {"is_temporary", plan.is_temporary ? "yes" : ""},
                    {"patience", absl::StrCat(kOldWorkerPatience / Seconds(1))},
                    {"cluster", plan.door.value_or(plan.controller).ForPeople()},
                    {"program", program.name},
                    {"files", absl::StrJoin(program.sizes, " ", add_name)},
                    {"has_archive", archive == Archive::kSent ? "yes" : ""},
                    {"key_bytes", absl::StrCat(key.size())},
                    {"machine", Processor()}});
  RemoteCall call = CallOf(plan.cluster, host, verb, std::move(variables), argv);
  call.input = key;
  if (archive == Archive::kSent) call.archive = program.archive;
  return call;
}

HostAnswer::HostAnswer(const RemoteAnswer& answer) : word("failed"), rest(answer.error) {
  if (answer.lines.empty()) return;
  const std::pair<std::string, std::string> parts =
      absl::StrSplit(answer.lines.front(), absl::MaxSplits(' ', 1));
  word = Printable(parts.first, kTypedBytesShown);
  rest = Printable(parts.second, kAnswerBytesShown);
}

absl::StatusOr<RemoteAnswer> AskHost(const SshOptions& ssh, RemoteCall call,
                                     const LaunchHooks& hooks) {
  RemoteCalls calls(ssh);
  calls.Add(std::move(call));
  while (!hooks.interrupted()) {
    if (std::optional<RemoteAnswer> answer = calls.Next(kAnswerWait)) return *std::move(answer);
  }
  return absl::CancelledError("interrupted");
}

// Fanmill's programs end with one line. A setup may need all of its lines.
std::string CauseInLog(const std::string& log) {
  const std::vector<LogLine> lines = ParseLog(log);
  std::vector<std::string> shown;
  for (const LogLine& line : lines) {
    const bool is_cause = lines.back().event.empty() ? line.event.empty() : &line == &lines.back();
    if (is_cause) shown.push_back(Printable(line.text, kAnswerBytesShown));
  }
  return absl::StrJoin(shown, " | ");
}

std::string FirewallAdvice(uint16_t port) {
  if (!HasOwnPorts(port)) {
    return "this cluster uses random ports too; for a firewall, pass a multiple of 1000 to --port, "
           "or use a single port with fanmill up --door NAME:PORT";
  }
  return absl::StrCat("allow ports ", port, " to ", port + kPortsOfCluster - 1,
                      " in the firewall, or use a single port with fanmill up --door NAME:PORT");
}

}  // namespace fanmill::fleet
