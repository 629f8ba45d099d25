#include "ventilator/intake/owners.h"

#include <cstdint>
#include <string>

#include "lib/core/access.h"

namespace fanmill::ventilator {
namespace {

pb::Envelope RefusalOfRequest(const Mill& mill, const pb::Envelope& request, uint32_t batch,
                              const std::string& why) {
  pb::Envelope reply = mill.NewEnvelope();
  if (request.has_open_batch()) {
    reply.mutable_batch_opened()->set_token_high(request.open_batch().token_high());
    reply.mutable_batch_opened()->set_token_low(request.open_batch().token_low());
    reply.mutable_batch_opened()->set_error(why);
  } else if (request.has_steer()) {
    reply.mutable_steered()->set_batch(batch);
    reply.mutable_steered()->set_request(request.steer().request());
    reply.mutable_steered()->set_error(why);
  } else if (request.has_output_request()) {
    reply.mutable_output_reply()->set_request(request.output_request().request());
    reply.mutable_output_reply()->set_state(pb::OutputReply::NOT_SHARED);
    reply.mutable_output_reply()->set_error(why);
  } else if (request.has_estimates()) {
    reply.mutable_estimated()->set_request(request.estimates().request());
    reply.mutable_estimated()->set_error(why);
  } else {
    reply.mutable_appended()->set_batch(batch);
    reply.mutable_appended()->set_error(why);
  }
  return reply;
}

}  // namespace

bool MayRead(const Mill& mill, const Wire& request, uint32_t batch, const std::string& owner) {
  return !IsPerson(request) || request.bearer->name == owner || mill.shared.Contains(batch);
}

// Spec.group needs no check, because only the batches of one owner form a group. Spec.caller does
// not change the caller, which may wait for a batch of any owner. The workers look for kept files
// and checkpoints only under the name of the batch's own owner (R291, R294).
std::optional<pb::Envelope> RefuseOtherOwner(const Mill& mill, const Intake& intake,
                                             const StoredValues& stored, const Wire& request) {
  if (!IsPerson(request)) return std::nullopt;
  const pb::Envelope& envelope = *request.envelope;
  if (envelope.has_output_request()) {
    const uint32_t batch = envelope.output_request().batch();
    const std::optional<std::string> owner = stored.OwnerOf(batch);
    if (!owner.has_value() || MayRead(mill, request, batch, *owner)) return std::nullopt;
    return RefusalOfRequest(mill, envelope, batch, NotSharedText(SenderOf(request), batch, *owner));
  }
  const pb::OpenBatch& open = envelope.open_batch();
  for (const uint32_t batch :
       {envelope.append().batch(), envelope.seal().batch(), envelope.steer().batch(),
        envelope.estimates().batch(), intake.BatchOfToken(open), open.spec().retry_of(),
        open.spec().limit_of()}) {
    const std::optional<std::string> owner = stored.OwnerOf(batch);
    if (!owner.has_value()) continue;
    const std::string why = WhyNotOwner(request, batch, *owner);
    if (!why.empty()) return RefusalOfRequest(mill, envelope, batch, why);
  }
  return std::nullopt;
}

pb::OpenBatch WithTrueOwner(const Wire& request) {
  pb::OpenBatch open = request.envelope->open_batch();
  if (IsPerson(request)) {
    open.mutable_spec()->set_owner(SenderOf(request));
    open.mutable_spec()->set_is_confined(!request.bearer->is_trusted);  // R300
  }
  return open;
}

}  // namespace fanmill::ventilator
