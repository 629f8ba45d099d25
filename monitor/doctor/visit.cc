#include "monitor/doctor/visit.h"

#include <utility>

namespace fanmill::doctor {

void Visit::Ask(uint64_t cluster, Outbox& outbox) {
  if (evidence_.IsVisitOver()) return;
  self_.cluster = cluster;
  pb::Envelope envelope = NewEnvelope(self_);
  pb::LeaseHello& hello = *envelope.mutable_lease_hello();
  hello.set_name("doctor");
  hello.set_slots(1);
  hello.set_visitor(true);
  outbox.Send(PeerId{Channel::kLease}, std::move(envelope));
}

void Visit::Handle(const pb::Envelope& envelope, Outbox& outbox) {
  if (evidence_.IsVisitOver()) return;
  if (envelope.has_lease_grant()) {
    const pb::LeaseGrant& grant = envelope.lease_grant();
    if (grant.lane() == token_ && grant.endpoint() == evidence_.lane) return;
    token_ = grant.lane();
    evidence_.lane = grant.endpoint();
    evidence_.visit = VisitStage::kGranted;
    outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kLane, grant.endpoint(), {}, token_});
  } else if (envelope.has_probe() && envelope.probe().lane() == token_) {
    evidence_.visit = VisitStage::kProbed;
    pb::Envelope echo = NewEnvelope(self_);
    echo.mutable_probe_echo()->set_lane(token_);
    echo.mutable_probe_echo()->set_nonce(self_.epoch);
    echo.mutable_probe_echo()->set_timed(true);
    outbox.Send(PeerId{Channel::kResults}, std::move(echo));
  } else if (envelope.has_lease_reply()) {
    evidence_.visit = envelope.lease_reply().ready() ? VisitStage::kPassed : VisitStage::kNoLane;
    // The port may go to a worker next, whose tasks the doctor must not receive.
    outbox.Send(PeerId{Channel::kNet}, Disconnect{Channel::kLane});
  }
}

}  // namespace fanmill::doctor
