// StartHosts, which fleet_hosts.h declares.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/hosts/host_workers.h"
#include "fleet/record/cluster_record.h"
#include "fleet/record/cluster_settings.h"
#include "fleet/record/door_record.h"
#include "fleet/record/record_file.h"
#include "fleet/remote_env.h"
#include "fleet/supervisor/supervisor_record.h"
#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"
#include "lib/net/address.h"
#include "lib/net/own_cluster.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

using fleet::FindHost;
using fleet::Host;

constexpr size_t kSettingsBytesShown = 200;
constexpr size_t kDoublesNamed = 4;

// Returns the name of each ready worker's machine, by the worker's name.
std::map<std::string, std::string> MachinesOfWorkers(client::Cluster& cluster) {
  std::map<std::string, std::string> machines;
  const absl::StatusOr<pb::CommandReply> status = cluster.BriefStatus();
  if (!status.ok()) return machines;
  for (const pb::Member& member : status->members()) {
    if (member.role() == pb::WORKER && member.ready() && !member.gone())
      machines[member.name()] = member.host();
  }
  return machines;
}

// A new host gets the setup and the worker options on which all recorded hosts agree: without them,
// the tasks of a batch would run in different environments. An offer describes only its own host.
std::vector<Host> WithRecordedSettings(std::vector<Host> hosts, const std::vector<Host>& recorded) {
  Host common;
  const auto general = [](const Host& host) {
    return host.worker.Without({"--offer", "--memory", "--tag"});
  };
  const auto is_like_first = [&](const Host& host) {
    return general(host) == general(recorded[0]);
  };
  if (!recorded.empty() && std::ranges::all_of(recorded, is_like_first)) {
    common.worker = general(recorded[0]);
  }
  bool is_inherited = false;
  for (Host& host : hosts) {
    const Host* const known = FindHost(recorded, host.name);
    const Host complete = host.WithDefaults(known != nullptr ? *known : common);
    is_inherited |= known == nullptr && !complete.HasSameWorker(host);
    host = complete;
  }
  if (is_inherited) {
    Say("new hosts get the settings of the other hosts, unless you pass others:" +
        Printable(common.Line(), kSettingsBytesShown));
  }
  return hosts;
}

// New settings need a new worker. A ready worker stays, with its settings, because it may run
// tasks. So does a relay that a ready worker uses.
void PlanChanges(const fleet::ClusterRecord& record, client::Cluster& cluster,
                 std::vector<Host>& hosts, fleet::HostPlan& plan) {
  const std::vector<Host>& reached = record.reached_hosts();
  const std::map<std::string, std::string> ready = MachinesOfWorkers(cluster);
  std::set<std::string> in_use;
  for (const Host& host : reached) {
    if (ready.contains(host.name)) in_use.insert({host.name, fleet::RelayOf(host).name});
  }
  // Returns false if `wanted` has to keep its last settings.
  const auto change = [&](Host& wanted) {
    const Host* const last = FindHost(reached, wanted.name);
    if (last == nullptr || wanted.HasSameWorker(*last)) return true;
    if (in_use.contains(wanted.name)) {
      wanted = *last;
      return false;
    }
    plan.outdated.push_back(*last);
    return true;
  };
  const std::string state = StateWords(record.state());
  for (Host& host : hosts) {
    if (const std::string line = host.Line(); !change(host)) {
      Say(absl::StrCat(host.name, ": its running worker keeps its settings. To change them: ",
                       state.empty() ? "" : "FANMILL_STATE=" + ShellQuote(record.state()) + " ",
                       "fanmill drain ", ShellQuote(host.name), "; fanmill add", state, " ",
                       ShellQuote(line)));
    }
    if (!plan.HasRelay(host)) continue;
    Host relay = fleet::RelayOf(host);
    if (FindHost(plan.relays, relay.name) != nullptr) continue;
    change(relay);
    plan.relays.push_back(std::move(relay));
  }
}

// This makes no ticket, because the supervisor must not undo a revocation.
absl::Status PlanDoor(const std::string& state, client::Cluster& cluster, fleet::HostPlan& plan) {
  const std::string door = fleet::RecordedDoor(state);
  if (door.empty()) return absl::OkStatus();
  plan.door = fleet::ParseDoor(door);
  if (!plan.door.has_value() || fleet::FleetTicket(state).empty()) {
    return absl::FailedPreconditionError(
        "the hosts have no valid ticket; to make a new one: fanmill up" + StateWords(state));
  }
  plan.ticket = fleet::RecordText(fleet::FleetTicketFile(state));
  const absl::StatusOr<pb::CommandReply> status = cluster.BriefStatus();
  if (!status.ok()) return status.status();
  plan.kept = ConnectedWorkers(state, status->members());
  // After a crash or a move, a worker that still awaits its replacement may not be back yet.
  const std::set<std::string> retired = fleet::RetiredTickets(state);
  for (const pb::Member& member : status->members()) {
    if (!member.gone() && retired.contains(member.ticket()))
      plan.kept.emplace(member.name(), member.pid());
  }
  return absl::OkStatus();
}

// Workers elsewhere cannot reach a controller that listens on 127.0.0.1 only.
absl::Status CheckReach(const fleet::HostPlan& plan, const std::vector<Host>& hosts) {
  const fleet::SshOptions& ssh = plan.ssh;
  const auto has_tunnel = [&plan](const Host& host) { return plan.HasTunnel(host); };
  if (std::ranges::any_of(hosts, has_tunnel) && !fleet::CallsSsh(ssh)) {
    return absl::FailedPreconditionError(absl::StrCat(
        "a tunnel needs options of ssh, but '", Printable(ssh.command, kTypedBytesShown),
        "' is another program; pass --ssh a command that contains ssh"));
  }
  if (plan.door.has_value() || !IsLocal(plan.controller) || std::ranges::all_of(hosts, has_tunnel))
    return absl::OkStatus();
  return CheckSeenAsLocal(
      plan.controller, fleet::AddressSeenBy(hosts, ssh, HooksOfCommand()),
      "other hosts: fanmill down, then fanmill up HOST...; its batches continue. Or pass --tunnel, "
      "or open one port: fanmill up --door NAME:PORT HOST...");
}

// Whatever happens after this, `fanmill down` looks for the workers and relays. If a running worker
// keeps its settings, the host's next worker gets the `requested` slots and options.
absl::Status PutOnRecord(fleet::ClusterRecord& record, const fleet::HostPlan& plan,
                         const std::vector<Host>& hosts, const std::vector<Host>& requested) {
  absl::Status recorded = RecordSsh(record, plan.ssh);
  for (size_t i = 0; i < hosts.size(); ++i) {
    Host next = hosts[i];
    next.slots = requested[i].slots;
    next.worker = requested[i].worker;
    recorded.Update(record.PutHost(next));
    recorded.Update(record.PutReachedHost(hosts[i]));
  }
  for (const Host& relay : plan.relays) recorded.Update(record.PutReachedHost(relay));
  return recorded;
}

// Different machines may have the same host name, so both workers stay.
void ReportDoubles(const fleet::ClusterRecord& record, const std::vector<Host>& started,
                   client::Cluster& cluster) {
  std::map<std::string, std::vector<std::string>> by_machine;
  const std::map<std::string, std::string> machines = MachinesOfWorkers(cluster);
  for (const Host& host : record.hosts()) {
    const auto machine = machines.find(host.name);
    if (machine != machines.end()) by_machine[machine->second].push_back(host.name);
  }
  const auto is_started = [&](const std::string& name) {
    return FindHost(started, name) != nullptr;
  };
  for (auto& [machine, names] : by_machine) {
    const size_t count = names.size();
    if (count < 2 || std::ranges::none_of(names, is_started)) continue;
    if (count > kDoublesNamed) names.erase(names.begin() + kDoublesNamed - 1, names.end() - 1);
    const std::string last = std::move(names.back());
    names.pop_back();
    Say(absl::StrCat(absl::StrJoin(names, ", "), count > kDoublesNamed ? ", ..." : "", " and ",
                     last, " seem to be the same machine (", Printable(machine, kTypedBytesShown),
                     "), which now runs ", count, " workers; to remove one: fanmill drain ",
                     ShellQuote(last)));
  }
}

}  // namespace

int StartHosts(fleet::ClusterRecord& record, const fleet::SshOptions& ssh,
               const std::vector<Host>& hosts, client::Cluster& cluster, Duration patience) {
  const auto missing = [](const absl::Status& why) {
    const int code = Complain(why);
    return std::max<int>(code, kExitNoReceipt);  // the cluster itself is running
  };
  absl::StatusOr<Address> controller = ParseAddress(record.address(), kControlPort);
  if (!controller.ok()) return missing(controller.status());
  if (absl::Status usable = fleet::CheckSsh(ssh); !usable.ok()) return missing(usable);
  const absl::StatusOr<std::string> id = record.Id();
  if (!id.ok()) return missing(id.status());
  absl::StatusOr<fleet::ProgramFolder> program =
      fleet::PackWorker(fleet::OwnFolder() + "/fanmill-worker");
  if (!program.ok()) return missing(program.status());
  fleet::HostPlan plan{ssh, *id, *controller, fleet::RecordText(record.KeyFile()),
                       *std::move(program)};
  plan.remote_env = RemoteEnvForHosts(record.state());
  if (absl::Status door = PlanDoor(record.state(), cluster, plan); !door.ok()) return missing(door);
  const std::vector<Host> requested = WithRecordedSettings(hosts, record.hosts());
  std::vector<Host> wanted = requested;
  PlanChanges(record, cluster, wanted, plan);
  if (absl::Status reach = CheckReach(plan, wanted); !reach.ok()) return missing(reach);

  const std::vector<Host> reached_before = record.reached_hosts();
  absl::Status recorded = PutOnRecord(record, plan, wanted, requested);
  if (!recorded.ok()) return missing(recorded);
  fleet::HostStart start(plan, cluster, HooksOfCommand());
  const absl::StatusOr<size_t> failed = start.Run(wanted, patience);
  for (const std::string& name : start.unreached()) {
    const Host* const before = FindHost(reached_before, name);
    recorded.Update(before != nullptr ? record.PutReachedHost(*before)
                                      : record.DropReachedHost(name));
  }
  recorded.Update(fleet::UpdateHostFailures(record.state(), start.outcomes()));
  recorded.Update(fleet::AddOutdated(record, start.draining()));
  if (!failed.ok()) return missing(failed.status());
  if (!recorded.ok()) return missing(recorded);
  ReportDoubles(record, wanted, cluster);
  if (*failed == 0) return kExitOk;
  if (!start.draining().empty()) {
    Say(fleet::RecordedSettings(record.state()).restarts.value_or(true)
            ? "a host whose worker drains gets a new one when its running tasks have ended"
            : "repeat this command when the running tasks there have ended");
  }
  if (*failed == start.draining().size()) return kExitNoReceipt;
  Say("if ssh works and a worker does not become ready, fanmill doctor finds the cause");
  return kExitNoReceipt;
}

}  // namespace fanmill::cli
