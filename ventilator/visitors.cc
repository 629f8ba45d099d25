#include "ventilator/visitors.h"

#include <utility>

namespace fanmill::ventilator {

void Visitors::OnHello(Instant now, PeerId from, uint64_t incarnation, Outbox& outbox) {
  if (token_ == 0) {
    token_ = (mill_.options.draw_token ? mill_.options.draw_token() : random_.Next()) | 1;
    outbox.Send(PeerId{Channel::kNet}, OpenLane{token_});
  }
  closes_ = now + mill_.options.lease;
  if (waiting_.size() >= kVisitorsMax)
    waiting_.clear();  // those that still wait repeat their hello
  waiting_.insert_or_assign(incarnation, from);
  if (endpoint_.empty()) return;
  pb::Envelope grant = mill_.NewEnvelope();
  grant.mutable_lease_grant()->set_lane(token_);
  grant.mutable_lease_grant()->set_endpoint(endpoint_);
  outbox.Send(from, std::move(grant));
  pb::Envelope probe = mill_.NewEnvelope();
  probe.mutable_probe()->set_lane(token_);
  probe.mutable_probe()->set_timed(true);
  outbox.Send(PeerId{Channel::kLane, token_}, std::move(probe));
}

void Visitors::OnOpened(const LaneOpened& opened) {
  if (opened.lane == token_) endpoint_ = opened.endpoint;
}

void Visitors::OnFailed(const LaneFailed& failed, Outbox& outbox) {
  if (failed.lane != token_) return;
  for (const auto& [incarnation, visitor] : waiting_) EndVisit(visitor, false, outbox);
  Reset();
}

void Visitors::OnEcho(const pb::ProbeEcho& echo, Outbox& outbox) {
  const auto found = waiting_.find(echo.nonce());
  if (echo.lane() != token_ || found == waiting_.end()) return;
  mill_.Count("R137");
  EndVisit(found->second, true, outbox);
  waiting_.erase(found);
}

void Visitors::EndVisit(PeerId visitor, bool passed, Outbox& outbox) const {
  pb::Envelope reply = mill_.NewEnvelope();
  reply.mutable_lease_reply()->set_ready(passed);
  reply.mutable_lease_reply()->set_unknown(true);  // a relay closes its part of the lane
  outbox.Send(visitor, std::move(reply));
}

void Visitors::Tick(Instant now, Outbox& outbox) {
  if (now < closes_) return;
  outbox.Send(PeerId{Channel::kNet}, CloseLane{token_});
  Reset();
}

void Visitors::Reset() {
  token_ = 0;
  endpoint_.clear();
  closes_ = kNever;
  waiting_.clear();
}

}  // namespace fanmill::ventilator
