#include "relay/endpoints.h"

#include "lib/core/limits.h"
#include "lib/core/names.h"
#include "lib/core/wire.h"

namespace fanmill::relay {

std::optional<pb::Envelope> ParseEnvelope(const Frame& frame) {
  pb::Envelope envelope;
  const bool parsed =
      envelope.ParseFromArray(frame.bytes.data(), static_cast<int>(frame.bytes.size()));
  if (!parsed || envelope.protocol() != kProtocolVersion) return std::nullopt;
  return envelope;
}

Frame FrameOf(const pb::Envelope& envelope) { return Frame::Own(envelope.SerializeAsString()); }

pb::ClusterState* StateIn(pb::Envelope& envelope) {
  if (envelope.welcome().has_state()) return envelope.mutable_welcome()->mutable_state();
  if (envelope.heartbeat_reply().has_state()) {
    return envelope.mutable_heartbeat_reply()->mutable_state();
  }
  if (envelope.command_reply().has_state()) {
    return envelope.mutable_command_reply()->mutable_state();
  }
  return nullptr;
}

void ReplaceEndpoints(const OwnEndpoints& own, pb::Envelope& envelope) {
  const auto replace = [&own](Channel channel, std::string* endpoint) {
    if (!endpoint->empty()) *endpoint = own.at(channel);
  };
  if (envelope.has_welcome()) {
    replace(Channel::kSignal, envelope.mutable_welcome()->mutable_signal());
  }
  pb::ClusterState* const state = StateIn(envelope);
  if (state == nullptr) return;
  state->set_relay_has_flows(true);  // R249
  if (state->has_ventilator()) {
    replace(Channel::kLease, state->mutable_ventilator()->mutable_lease());
    replace(Channel::kIntake, state->mutable_ventilator()->mutable_intake());
    state->mutable_ventilator()->clear_acks();  // only the sink uses it
  }
  if (state->has_sink()) {
    replace(Channel::kResults, state->mutable_sink()->mutable_results());
    replace(Channel::kFacts, state->mutable_sink()->mutable_facts());
  }
}

std::optional<pb::Envelope> RefusalOf(pb::Role role, const std::string& relay) {
  if (role != pb::VENTILATOR && role != pb::SINK) return std::nullopt;
  pb::Envelope reply = NewEnvelope({pb::CONTROLLER, 0, 0});
  reply.mutable_refused()->set_protocol(kProtocolVersion);
  reply.mutable_refused()->set_reason(
      "this address belongs to the relay " + relay +
      ", which serves only workers and clients; start the " + std::string(RoleName(role)) +
      " beside the controller, with the controller's own address as --controller");
  return reply;
}

}  // namespace fanmill::relay
