// The checks of the controller, the ventilator, the sink, and the channels between them and here.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "lib/core/names.h"
#include "monitor/doctor/checks.h"
#include "monitor/doctor/ports.h"

namespace fanmill::cli {
namespace {

using doctor::VisitStage;

PortOwner OwnerOf(pb::Role role) {
  const std::string name(RoleName(role));
  return {"the " + name, absl::StrCat("start it with fanmill up, or with fanmill-", name,
                                      " and its previous --state")};
}

// Explains why no message came over a connection from this machine.
Problem WhyNoMessage(const Examined& examined, pb::Role role, const std::string& endpoint) {
  const PortOwner owner = OwnerOf(role);
  if (const absl::StatusOr<Address> address = ParseEndpoint(endpoint); address.ok()) {
    if (auto problem = PortProblem(examined.knock(*address), *address, owner)) return *problem;
  }
  return {"no_reply",
          absl::StrCat(owner.name, " does not reply at ", EndpointText(endpoint), " within ",
                       RoughTime(examined.patience), ", although the port is open"),
          "read its log. If this address is a relay's, read the relay's log, and run fanmill "
          "doctor on the gateway"};
}

// Returns true if the controller has dropped messages of another cluster (R3).
bool HasStrangers(const Part& controller) {
  return controller.health.has_value() &&
         std::ranges::count(controller.health->counters(), "R3", &pb::Counter::name) > 0;
}

// Returns true if the role replies to this machine.
bool CheckServer(const Examined& examined, pb::Role role, const std::string& endpoint, bool replied,
                 Findings& findings) {
  const std::string check(RoleName(role));
  const pb::Member* const member = examined.evidence.Find(role);
  const std::string controller = examined.DirectController();
  if (member == nullptr && HasStrangers(examined.parts.front())) {
    findings.Add(
        check,
        {"other_cluster",
         absl::StrCat("the cluster has no ", check,
                      ", and the controller ignores processes that belong to another cluster"),
         "restart the controller with its previous --state, or restart all other processes"});
  } else if (member == nullptr || member->left()) {
    findings.Add(check, {"part_missing", "the cluster has no " + check, OwnerOf(role).restart});
  } else if (member->gone() || doctor::OwesHealth(*member)) {
    findings.Add(check,
                 {"part_silent", absl::StrCat("the ", check, " does not answer the controller"),
                  SilenceFix(*member, OwnerOf(role).restart)});
  } else if (std::optional<Problem> problem = LoopbackProblem(role, endpoint, controller)) {
    findings.Add(check, *std::move(problem));
  } else if (!replied) {
    findings.Add(check, WhyNoMessage(examined, role, endpoint));
  } else {
    findings.Pass(check, "replies at " + EndpointText(endpoint));
    return true;
  }
  return false;
}

void CheckSignals(const Examined& examined, Findings& findings) {
  const doctor::Evidence& evidence = examined.evidence;
  const std::string effect = ", so it learns of a cancel or a shutdown late";
  if (auto problem =
          LoopbackProblem(pb::CONTROLLER, evidence.signal, examined.DirectController())) {
    return findings.Add("signals", *std::move(problem));
  }
  if (!evidence.signal_heard) {
    findings.Add(
        "signals",
        {"signals_lost", "this machine receives no signals from " + EndpointText(evidence.signal),
         FirewallFix(evidence.signal, "this machine")});
  }
  uint64_t hearing = 0;
  for (const Part& part : examined.parts) {
    if (!part.health.has_value() || part.member.role() == pb::CONTROLLER) continue;
    ++hearing;
    if (!part.health->deaf()) continue;
    const std::string endpoint = part.Link(Channel::kSignal);
    findings.Add("signals",
                 LoopbackProblem(pb::CONTROLLER, endpoint, part.DirectController())
                     .value_or(Problem{"signals_lost",
                                       absl::StrCat(part.name, " receives no signals from ",
                                                    EndpointText(endpoint), effect),
                                       FirewallFix(endpoint, part.host)}));
  }
  findings.Pass("signals", "arrive here and at " + CountText(hearing, "process"));
}

// Returns true if the sink's acks reach the ventilator.
bool CheckAcks(const Examined& examined, Findings& findings) {
  const pb::ProbeReply& probe = examined.evidence.ProbeOf(0);
  if (probe.sink_us() != 0) {
    findings.Pass("acks", "ventilator to sink and back: " + RoughTime(Micros(probe.sink_us())));
    return true;
  }
  std::string results, acks;
  for (const Part& part : examined.parts) {
    if (part.member.role() == pb::VENTILATOR) results = part.Link(Channel::kResults);
    if (part.member.role() == pb::SINK) acks = part.Link(Channel::kAcks);
  }
  findings.Add("acks",
               {"acks_lost",
                "a message from the ventilator to the sink does not come back, so no worker "
                "can become ready",
                absl::StrCat("let the ventilator's host connect to ", EndpointText(results),
                             ", and the sink's host to ", EndpointText(acks), " in the firewall")});
  return false;
}

// Returns true if the cluster seems to be on this machine, but no program here has the lane's port.
bool IsBehindPortForward(const Examined& examined) {
  const absl::StatusOr<Address> lane = ParseEndpoint(examined.evidence.lane);
  return lane.ok() && lane->tcp() && IsLocal(*lane) && IsLocal(examined.controller) &&
         examined.knock(*lane).answer == Knock::Answer::kClosed;
}

void CheckVisit(const Examined& examined, Findings& findings) {
  const doctor::Evidence& evidence = examined.evidence;
  const pb::ClusterState& state = evidence.status.state();
  if (evidence.visit == VisitStage::kPassed) {
    findings.Pass("ring",
                  "a probe went from the ventilator through this machine to the sink, and back");
  } else if (evidence.visit == VisitStage::kForbidden) {
    findings.Omit("ring", "a person's ticket cannot act as a worker");
  } else if (evidence.AreLanesFull() || evidence.visit == VisitStage::kNoLane) {
    findings.Skip("ring", "the ventilator has no free lane");
  } else if (evidence.visit == VisitStage::kNotGranted) {
    findings.Add("ring", WhyNoMessage(examined, pb::VENTILATOR, state.ventilator().lease()));
  } else if (evidence.visit == VisitStage::kGranted && IsBehindPortForward(examined)) {
    findings.Remark("ring", "the lane at " + EndpointText(evidence.lane) +
                                " is not forwarded to this machine. Commands work here, but a "
                                "worker would get no tasks");
  } else if (evidence.visit == VisitStage::kGranted) {
    findings.Add("ring",
                 {"lane_blocked",
                  "a worker on this machine would get no tasks: nothing arrives over the lane at " +
                      EndpointText(evidence.lane),
                  LaneFirewallFix(evidence.lane, "this machine")});
  } else {
    findings.Add("ring", {"results_blocked",
                          "results from this machine do not reach the sink at " +
                              EndpointText(state.sink().results()),
                          FirewallFix(state.sink().results(), "this machine")});
  }
}

}  // namespace

std::optional<Problem> LoopbackProblem(pb::Role role, const std::string& endpoint,
                                       const std::string& controller) {
  const absl::StatusOr<Address> own = ParseEndpoint(endpoint);
  const absl::StatusOr<Address> usual = ParseEndpoint(controller);
  if (!own.ok() || !usual.ok() || !IsLocal(*own) || IsLocal(*usual)) return std::nullopt;
  const std::string name(RoleName(role));
  return Problem{
      "advertises_loopback",
      absl::StrCat("the ", name, " advertises ", own->tcp() ? own->host : own->ForPeople(),
                   ", which other machines cannot reach"),
      absl::StrCat("restart fanmill-", name,
                   " with --listen ADDRESS, an address of its host in the network")};
}

bool CheckController(const Examined& examined, Findings& findings) {
  const doctor::Evidence& evidence = examined.evidence;
  const pb::CommandReply& status = evidence.status;
  if (!evidence.refusal.empty()) {
    findings.Add("controller",
                 {"versions_differ", "the controller refuses this command: " + evidence.refusal,
                  "install the cluster's version of Fanmill on this machine"});
  } else if (!status.done() && !evidence.signal.empty() && !IsLocal(examined.controller)) {
    findings.Add("controller",
                 {"large_packets_lost",
                  "the controller's short replies reach this machine, and its long ones do not. "
                  "The likely cause is a wrong MTU",
                  MtuFix(examined.controller.Endpoint(), "this machine")});
  } else if (!status.done()) {
    findings.Add(
        "controller",
        {"no_reply",
         absl::StrCat("no controller replies at ", examined.controller.ForPeople(), " within ",
                      RoughTime(examined.patience), ", although the connection works"),
         "check that this is the first port of the cluster. If it is a relay's, run fanmill "
         "doctor on the gateway"});
  } else if (status.checkup() == 0) {
    findings.Add("controller", {"versions_differ",
                                "the controller is older than this command, and cannot be examined",
                                "restart the cluster with Fanmill " + examined.version});
  } else if (status.wish() != pb::RUN) {
    findings.Skip("controller", "the cluster is shutting down");
  } else {
    findings.Pass("controller",
                  "replies in " + RoughTime(evidence.status_arrived - evidence.status_asked));
    return true;
  }
  return false;
}

void CheckRing(const Examined& examined, Findings& findings) {
  const doctor::Evidence& evidence = examined.evidence;
  const pb::ClusterState& state = evidence.status.state();
  const bool has_ventilator = CheckServer(examined, pb::VENTILATOR, state.ventilator().intake(),
                                          evidence.probes.contains(0), findings);
  const bool has_sink =
      CheckServer(examined, pb::SINK, state.sink().facts(), evidence.sink_replied, findings);
  CheckSignals(examined, findings);
  if (!has_ventilator || !has_sink) {
    findings.Skip("acks", "needs the ventilator and the sink");
  } else if (CheckAcks(examined, findings)) {
    return CheckVisit(examined, findings);
  }
  findings.Skip("ring", "needs the acks");
}

}  // namespace fanmill::cli
