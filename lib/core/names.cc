#include "lib/core/names.h"

#include <algorithm>
#include <iterator>

namespace fanmill {
namespace {

struct Body {
  v1::Envelope::BodyCase body;
  std::string_view name;
};
constexpr Body kBodies[] = {
    {v1::Envelope::kHello, "Hello"},
    {v1::Envelope::kWelcome, "Welcome"},
    {v1::Envelope::kHeartbeat, "Heartbeat"},
    {v1::Envelope::kHeartbeatReply, "HeartbeatReply"},
    {v1::Envelope::kRefused, "Refused"},
    {v1::Envelope::kCommand, "Command"},
    {v1::Envelope::kCommandReply, "CommandReply"},
    {v1::Envelope::kTasks, "TaskChunk"},
    {v1::Envelope::kProbe, "Probe"},
    {v1::Envelope::kResults, "ResultChunk"},
    {v1::Envelope::kOutput, "OutputPart"},
    {v1::Envelope::kProbeEcho, "ProbeEcho"},
    {v1::Envelope::kBatchOpen, "BatchOpen"},
    {v1::Envelope::kAck, "Ack"},
    {v1::Envelope::kLeaseHello, "LeaseHello"},
    {v1::Envelope::kLeaseGrant, "LeaseGrant"},
    {v1::Envelope::kLeaseReport, "LeaseReport"},
    {v1::Envelope::kLeaseReply, "LeaseReply"},
    {v1::Envelope::kFinished, "Finished"},
    {v1::Envelope::kRecall, "Recall"},
    {v1::Envelope::kSpecRequest, "SpecRequest"},
    {v1::Envelope::kSpecReply, "SpecReply"},
    {v1::Envelope::kDeathReport, "DeathReport"},
    {v1::Envelope::kProbeRequest, "ProbeRequest"},
    {v1::Envelope::kProbeReply, "ProbeReply"},
    {v1::Envelope::kOpenBatch, "OpenBatch"},
    {v1::Envelope::kBatchOpened, "BatchOpened"},
    {v1::Envelope::kAppend, "AppendTasks"},
    {v1::Envelope::kAppended, "Appended"},
    {v1::Envelope::kSeal, "Seal"},
    {v1::Envelope::kValuesRequest, "ValuesRequest"},
    {v1::Envelope::kValuesReply, "ValuesReply"},
    {v1::Envelope::kActivityRequest, "ActivityRequest"},
    {v1::Envelope::kActivityReply, "ActivityReply"},
    {v1::Envelope::kFactsRequest, "FactsRequest"},
    {v1::Envelope::kFactsReply, "FactsReply"},
    {v1::Envelope::kSummaryRequest, "SummaryRequest"},
    {v1::Envelope::kSummaryReply, "SummaryReply"},
    {v1::Envelope::kReadRequest, "ReadRequest"},
    {v1::Envelope::kReadReply, "ReadReply"},
    {v1::Envelope::kPruneRequest, "PruneRequest"},
    {v1::Envelope::kPruneReply, "PruneReply"},
};

}  // namespace

std::string_view BodyName(v1::Envelope::BodyCase body) {
  const auto* const found = std::ranges::find(kBodies, body, &Body::body);
  return found == std::end(kBodies) ? std::string_view() : found->name;
}

std::string_view RoleName(v1::Role role) {
  switch (role) {
    case v1::CLIENT:
      return "client";
    case v1::CONTROLLER:
      return "controller";
    case v1::VENTILATOR:
      return "ventilator";
    case v1::SINK:
      return "sink";
    case v1::WORKER:
      return "worker";
    case v1::GUARDIAN:
      return "guardian";
    default:
      return "unknown";
  }
}

std::string_view StatusName(v1::Status status) {
  switch (status) {
    case v1::OK:
      return "ok";
    case v1::FAILED:
      return "failed";
    case v1::SIGNALLED:
      return "signalled";
    case v1::TIMED_OUT:
      return "timed_out";
    case v1::NOT_STARTED:
      return "not_started";
    case v1::CANCELLED:
      return "cancelled";
    case v1::LOST:
      return "lost";
    default:
      return "unknown";
  }
}

std::string_view PhaseName(v1::BatchPhase phase) {
  switch (phase) {
    case v1::FORMING:
      return "forming";
    case v1::READY:
      return "ready";
    case v1::RUNNING:
      return "running";
    case v1::DRAINING:
      return "draining";
    case v1::DONE:
      return "done";
    case v1::BATCH_FAILED:
      return "failed";
    case v1::BATCH_CANCELLED:
      return "cancelled";
    default:
      return "unknown";
  }
}

std::string_view DurabilityName(v1::Durability durability) {
  switch (durability) {
    case v1::DURABLE_ON_DISK:
      return "full";
    case v1::DURABLE_IN_OS:
      return "os";
    case v1::DURABLE_IN_MEMORY:
      return "memory";
    default:
      return "unknown";
  }
}

bool IsEnd(v1::BatchPhase phase) {
  return phase == v1::DONE || phase == v1::BATCH_FAILED || phase == v1::BATCH_CANCELLED;
}

}  // namespace fanmill
