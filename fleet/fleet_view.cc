#include "fleet/fleet_view.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "fleet/launch/child_process.h"
#include "fleet/launch/log_lines.h"
#include "fleet/launch/ports.h"
#include "fleet/record/cluster_record.h"
#include "fleet/record/cluster_settings.h"
#include "fleet/record/door_record.h"
#include "fleet/record/journal_record.h"
#include "fleet/record/record_machine.h"
#include "fleet/supervisor/replacement.h"
#include "lib/command/shell_quote.h"
#include "lib/net/address.h"
#include "lib/net/own_cluster.h"

namespace fanmill::fleet {
namespace {

HostView ViewOfHost(const std::string& name, const WorkersByName& workers,
                    const HostFailures& failures, const std::set<std::string>& left,
                    const Replacement& replacement) {
  const pb::Member* const worker = workers.Find(name);
  if (worker != nullptr && !worker->gone()) {
    return {name, worker->draining() ? "draining" : worker->ready() ? "ready" : "joining", ""};
  }
  if (const auto failure = failures.find(name); failure != failures.end()) {
    return {name, "failed", failure->second};
  }
  const bool is_drained = worker != nullptr && HasLeftInOrder(*worker);
  if (is_drained && !left.contains(name) && replacement.Includes(*worker))
    return {name, "joining", ""};
  if (is_drained || left.contains(name)) {
    return {name, "left", "its worker received a stop request, and has left"};
  }
  if (worker == nullptr) return {name, "lost", "it has no worker"};
  if (worker->death().empty()) return {name, "lost", "its worker does not reply"};
  return {name, "lost", absl::StrCat("its worker died (", worker->death(), ")")};
}

Problem ProblemOfHost(const HostView& host, bool is_supervised) {
  const std::string name = ShellQuote(std::string_view(host.name));
  const bool returns = is_supervised && host.state != "left";
  // These words come from check_machine in host.sh. No further attempt can succeed.
  const std::string cure =
      absl::StrContains(host.reason, "its processor is ")
          ? "build Fanmill on that host, make a ticket here with fanmill invite NAME --worker, and "
            "run fanmill-worker --key FILE there"
          : absl::StrCat(returns ? "wait for the next attempt, or run " : "", "fanmill add ", name);
  return {"host_missing", absl::StrCat("host ", host.name, ": ", host.reason),
          absl::StrCat(cure, ". To remove the host: fanmill drain ", name), host.name};
}

Problem ProblemOfPart(const std::string& state, const std::string& name, bool is_supervised) {
  const std::string log = absl::StrCat(state, "/log/", name, ".log");
  const std::string last = LastLines(log, 1);
  const bool has_error = EndsWithError(last);
  const char* const cure = has_error       ? "remove that cause, and run fanmill up"
                           : is_supervised ? "wait until Fanmill starts it again"
                                           : "fanmill up";
  return {"part_ended", absl::StrCat(name, " is not running", has_error ? ": " + last : ""),
          absl::StrCat(cure, ". Its log is ", log), name};
}

void AddEndedParts(const std::string& state, const Members* members, FleetView& view) {
  const bool is_supervised = view.supervisor == "running";
  const std::vector<std::string> drained = RecordedSettings(state).drained;
  const std::set<std::string> left = RecordedLeft(state);
  const WorkersByName workers(members);
  for (const RecordedProcess& process : RecordedProcesses(state)) {
    if (process.Runs() || left.contains(process.name)) continue;
    if (process.IsWorker()) {
      if (members == nullptr || std::ranges::count(drained, process.name) > 0) continue;
      const pb::Member* const worker = workers.Find(process.name);
      // Without a supervisor, only the controller knows why a worker has ended.
      if (worker == nullptr ? !is_supervised : HasLeftInOrder(*worker)) continue;
    }
    view.problems.push_back(ProblemOfPart(state, process.name, is_supervised));
  }
}

}  // namespace

std::optional<FleetView> ViewOwnFleet(const std::string& controller, const Members* members) {
  const std::string state = OwnState();
  const bool is_recorded = IsRecordedController(state, controller);
  FleetView view;
  if (is_recorded || (controller.empty() && members == nullptr)) {
    const std::vector<ServerLoss> losses = FindLosses(state);
    if (!losses.empty() && CheckMachine(state).ok())
      view.problems.push_back(ProblemOfLosses(state, losses));
  }
  if (view.problems.empty() && (!is_recorded || RecordedProcesses(state).empty()))
    return std::nullopt;
  view.restarts = RecordedRestarts(state);
  // The processes of another machine are not visible here. They count as running.
  const absl::Status here = CheckMachine(state);
  const std::optional<RecordedProcess> supervisor = RecordedSupervisor(state);
  view.supervisor = !supervisor.has_value()            ? "off"
                    : supervisor->Runs() || !here.ok() ? "running"
                                                       : "ended";
  if (here.ok()) {
    if (std::optional<Problem> gone = AddressProblem(state)) {
      view.problems.push_back(*std::move(gone));
    }
    if (members != nullptr || !HasShutDown(state)) AddEndedParts(state, members, view);
  } else if (members == nullptr) {
    view.problems.push_back({"other_machine", std::string(here.message()),
                             "if the cluster listens on 127.0.0.1, run all commands there"});
  }
  if (members == nullptr) return view;
  const HostFailures failures = ReadHostFailures(state);
  const std::set<std::string> left = RecordedLeft(state);
  const WorkersByName workers(members);
  Replacement replacement;
  if (view.supervisor == "running") replacement = {RecordedOutdated(state), FleetTicket(state)};
  for (const Host& host : RecordedHosts(state)) {
    const HostView& shown =
        view.hosts.emplace_back(ViewOfHost(host.name, workers, failures, left, replacement));
    if (shown.reason.empty()) continue;
    view.problems.push_back(ProblemOfHost(shown, view.supervisor == "running"));
  }
  if (view.supervisor == "ended") {
    view.problems.push_back({"no_supervisor",
                             "the supervisor has ended, so parts and hosts that fail stay away",
                             "fanmill up"});
  }
  return view;
}

std::optional<Problem> AddressProblem(const std::string& state) {
  const absl::StatusOr<Address> address =
      ParseAddress(RecordedClient(state).controller, kControlPort);
  if (!address.ok() || !address->tcp() || IsOwnHost(address->host)) return std::nullopt;
  if (std::ranges::none_of(RecordedProcesses(state), &RecordedProcess::Runs)) return std::nullopt;
  return Problem{
      "address_gone",
      absl::StrCat("the cluster's address ", address->host,
                   " is gone: this machine no longer has it"),
      "restore the address, or move the cluster with its batches: fanmill down, then fanmill up"};
}

}  // namespace fanmill::fleet
