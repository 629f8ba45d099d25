#include "lib/core/routes.h"

#include <algorithm>
#include <array>

namespace fanmill {
namespace {

constexpr unsigned From(v1::Role role) { return 1u << role; }
constexpr unsigned kMembers =
    From(v1::CLIENT) | From(v1::VENTILATOR) | From(v1::SINK) | From(v1::WORKER);

// A ticket may claim only these roles.
constexpr unsigned kPersons = From(v1::CLIENT);
constexpr unsigned kWorkers = From(v1::WORKER) | From(v1::GUARDIAN);

struct Route {
  v1::Envelope::BodyCase body = v1::Envelope::BODY_NOT_SET;
  std::string_view name;
  Channel channel = Channel::kNet;  // no channel of the network
  unsigned senders = 0;
  unsigned tickets = 0;  // All other senders need the cluster's key.
};
constexpr Route kRoutes[] = {
    {v1::Envelope::kHello, "Hello", Channel::kControl, kMembers, kPersons | kWorkers},
    {v1::Envelope::kWelcome, "Welcome", Channel::kControl, From(v1::CONTROLLER)},
    {v1::Envelope::kHeartbeat, "Heartbeat", Channel::kControl, kMembers | From(v1::GUARDIAN),
     kWorkers},
    {v1::Envelope::kHeartbeatReply, "HeartbeatReply", Channel::kControl, From(v1::CONTROLLER)},
    {v1::Envelope::kRefused, "Refused", Channel::kControl, From(v1::CONTROLLER)},
    {v1::Envelope::kCommand, "Command", Channel::kControl, kMembers, kPersons},
    {v1::Envelope::kCommandReply, "CommandReply", Channel::kControl, From(v1::CONTROLLER)},
    {v1::Envelope::kTasks, "TaskChunk", Channel::kLane, From(v1::VENTILATOR)},
    {v1::Envelope::kProbe, "Probe", Channel::kLane, From(v1::VENTILATOR)},
    {v1::Envelope::kResults, "ResultChunk", Channel::kResults, From(v1::WORKER), kWorkers},
    {v1::Envelope::kOutput, "OutputPart", Channel::kResults, From(v1::WORKER), kWorkers},
    {v1::Envelope::kProbeEcho, "ProbeEcho", Channel::kResults, From(v1::WORKER), kWorkers},
    {v1::Envelope::kBatchOpen, "BatchOpen", Channel::kResults, From(v1::VENTILATOR)},
    {v1::Envelope::kAck, "Ack", Channel::kAcks, From(v1::SINK)},
    {v1::Envelope::kLeaseHello, "LeaseHello", Channel::kLease, From(v1::WORKER), kWorkers},
    {v1::Envelope::kLeaseGrant, "LeaseGrant", Channel::kLease, From(v1::VENTILATOR)},
    {v1::Envelope::kLeaseReport, "LeaseReport", Channel::kLease, From(v1::WORKER), kWorkers},
    {v1::Envelope::kLeaseReply, "LeaseReply", Channel::kLease, From(v1::VENTILATOR)},
    {v1::Envelope::kFinished, "Finished", Channel::kLease, From(v1::WORKER), kWorkers},
    {v1::Envelope::kRecall, "Recall", Channel::kLease, From(v1::VENTILATOR)},
    {v1::Envelope::kSpecRequest, "SpecRequest", Channel::kLease, From(v1::WORKER), kWorkers},
    {v1::Envelope::kSpecReply, "SpecReply", Channel::kLease, From(v1::VENTILATOR)},
    {v1::Envelope::kDeathReport, "DeathReport", Channel::kLease, From(v1::GUARDIAN), kWorkers},
    {v1::Envelope::kPeek, "OutputRequest", Channel::kLease, From(v1::VENTILATOR)},
    {v1::Envelope::kPeeked, "OutputReply", Channel::kLease, From(v1::WORKER), kWorkers},
    {v1::Envelope::kProbeRequest, "ProbeRequest", Channel::kIntake, From(v1::CLIENT), kPersons},
    {v1::Envelope::kProbeReply, "ProbeReply", Channel::kIntake, From(v1::VENTILATOR)},
    {v1::Envelope::kOpenBatch, "OpenBatch", Channel::kIntake, From(v1::CLIENT), kPersons},
    {v1::Envelope::kBatchOpened, "BatchOpened", Channel::kIntake, From(v1::VENTILATOR)},
    {v1::Envelope::kAppend, "AppendTasks", Channel::kIntake, From(v1::CLIENT), kPersons},
    {v1::Envelope::kAppended, "Appended", Channel::kIntake, From(v1::VENTILATOR)},
    {v1::Envelope::kSeal, "Seal", Channel::kIntake, From(v1::CLIENT), kPersons},
    {v1::Envelope::kValuesRequest, "ValuesRequest", Channel::kIntake, From(v1::CLIENT), kPersons},
    {v1::Envelope::kValuesReply, "ValuesReply", Channel::kIntake, From(v1::VENTILATOR)},
    {v1::Envelope::kActivityRequest, "ActivityRequest", Channel::kIntake, From(v1::CLIENT),
     kPersons},
    {v1::Envelope::kActivityReply, "ActivityReply", Channel::kIntake, From(v1::VENTILATOR)},
    {v1::Envelope::kSteer, "SteerBatch", Channel::kIntake, From(v1::CLIENT), kPersons},
    {v1::Envelope::kSteered, "Steered", Channel::kIntake, From(v1::VENTILATOR)},
    {v1::Envelope::kEstimates, "Estimates", Channel::kIntake, From(v1::CLIENT), kPersons},
    {v1::Envelope::kEstimated, "Estimated", Channel::kIntake, From(v1::VENTILATOR)},
    {v1::Envelope::kOutputRequest, "OutputRequest", Channel::kIntake, From(v1::CLIENT), kPersons},
    {v1::Envelope::kOutputReply, "OutputReply", Channel::kIntake, From(v1::VENTILATOR)},
    {v1::Envelope::kFactsRequest, "FactsRequest", Channel::kFacts, From(v1::VENTILATOR)},
    {v1::Envelope::kFactsReply, "FactsReply", Channel::kFacts, From(v1::SINK)},
    {v1::Envelope::kSummaryRequest, "SummaryRequest", Channel::kFacts, From(v1::CONTROLLER)},
    {v1::Envelope::kSummaryReply, "SummaryReply", Channel::kFacts, From(v1::SINK)},
    {v1::Envelope::kReadRequest, "ReadRequest", Channel::kFacts, From(v1::CLIENT), kPersons},
    {v1::Envelope::kReadReply, "ReadReply", Channel::kFacts, From(v1::SINK)},
    {v1::Envelope::kPruneRequest, "PruneRequest", Channel::kFacts, From(v1::CLIENT), kPersons},
    {v1::Envelope::kPruneReply, "PruneReply", Channel::kFacts, From(v1::SINK)},
    {v1::Envelope::kStoreRequest, "StoreRequest", Channel::kFacts,
     From(v1::CLIENT) | From(v1::WORKER), kPersons | kWorkers},
    {v1::Envelope::kStoreReply, "StoreReply", Channel::kFacts, From(v1::SINK) | From(v1::WORKER)},
    {v1::Envelope::kSlice, "Slice", Channel::kNet, kMembers, kPersons | kWorkers},
    {v1::Envelope::kCredit, "Credit", Channel::kNet, kMembers, kPersons | kWorkers},
};

constexpr v1::Command::Verb kVerbsOfPersons[] = {v1::Command::STATUS, v1::Command::START,
                                                 v1::Command::CANCEL, v1::Command::REPORT,
                                                 v1::Command::ENDPOINTS};

// Every message that arrives is looked up, so the table is indexed by the number of the body.
constexpr auto kRouteByBody = [] {
  std::array<Route, std::ranges::max(kRoutes, {}, &Route::body).body + 1> routes{};
  for (const Route& route : kRoutes) routes[route.body] = route;
  return routes;
}();

const Route& RouteOf(size_t body) { return kRouteByBody[body < kRouteByBody.size() ? body : 0]; }

// Returns true if the sender has a flow on the channel, or answers one there. R246
bool BelongsToFlow(Channel channel, const v1::Envelope& envelope) {
  const v1::Role role = envelope.role();
  switch (channel) {
    case Channel::kLane:
      return envelope.has_slice() && role == v1::VENTILATOR;
    case Channel::kResults:
      return envelope.has_slice() && role == v1::WORKER;
    case Channel::kLease:
      return role == v1::VENTILATOR || role == v1::WORKER;
    case Channel::kIntake:
      return role == v1::VENTILATOR || role == v1::CLIENT;
    case Channel::kFacts:
      return role == v1::SINK || role == v1::CLIENT || role == v1::WORKER;
    default:
      return false;
  }
}

}  // namespace

std::string_view BodyName(v1::Envelope::BodyCase body) { return RouteOf(body).name; }

const char* WhyAstray(Channel channel, const v1::Envelope& envelope) {
  if (envelope.body_case() == v1::Envelope::BODY_NOT_SET) return "unknown message type";
  if (!v1::Role_IsValid(envelope.role())) return "unknown sender role";
  const Route& route = RouteOf(envelope.body_case());
  const bool is_of_server =
      envelope.role() != v1::ROLE_UNKNOWN && envelope.role() == RefuserOn(channel);
  if (envelope.has_refused() && is_of_server) return nullptr;  // R215, R217
  const bool is_of_flow = envelope.has_slice() || envelope.has_credit();
  if (is_of_flow && BelongsToFlow(channel, envelope)) return nullptr;
  if (route.channel != channel) return "wrong channel for this message type";
  if (envelope.role() == v1::VENTILATOR && envelope.probe_echo().timed()) return nullptr;  // R138
  if ((route.senders & From(envelope.role())) == 0) return "wrong sender for this message type";
  return nullptr;
}

v1::Role RefuserOn(Channel channel) {
  if (channel == Channel::kControl) return v1::CONTROLLER;
  if (channel == Channel::kIntake) return v1::VENTILATOR;
  return channel == Channel::kFacts ? v1::SINK : v1::ROLE_UNKNOWN;
}

bool MaySend(KeyRole role, const v1::Envelope& envelope) {
  const Route& route = RouteOf(envelope.body_case());
  const unsigned roles =
      route.senders & route.tickets & (role == KeyRole::kPerson ? kPersons : kWorkers);
  if (!v1::Role_IsValid(envelope.role()) || (roles & From(envelope.role())) == 0) return false;
  return !envelope.has_command() ||
         std::ranges::count(kVerbsOfPersons, envelope.command().verb()) > 0;
}

}  // namespace fanmill
