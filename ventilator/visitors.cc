#include "ventilator/visitors.h"

#include <algorithm>
#include <utility>

namespace fanmill::ventilator {
namespace {

// A visitor that has passed stays this long, so that a repeated hello opens no second lane.
constexpr Duration kPassedStays = Seconds(1);

}  // namespace

void Visitors::OnHello(Instant now, PeerId from, uint64_t incarnation, Outbox& outbox) {
  if (!visitors_.contains(incarnation) && visitors_.size() >= kVisitorsMax) {
    return mill_.Count("too_many_visitors");
  }
  Visitor& visitor = visitors_[incarnation];
  if (visitor.token == 0) {
    visitor.token = (mill_.options.draw_token ? mill_.options.draw_token() : random_.Next()) | 1;
    outbox.Send(PeerId{Channel::kNet}, OpenLane{visitor.token});
  }
  visitor.lease = from;
  if (!visitor.passed) visitor.ends = now + mill_.options.lease;
  Answer(visitor, outbox);
}

void Visitors::OnOpened(const LaneOpened& opened, Outbox& outbox) {
  for (auto& [incarnation, visitor] : visitors_) {
    if (visitor.token != opened.lane) continue;
    visitor.endpoint = opened.endpoint;
    Answer(visitor, outbox);
  }
}

void Visitors::OnFailed(const LaneFailed& failed) {
  std::erase_if(visitors_, [&](const auto& each) { return each.second.token == failed.lane; });
}

void Visitors::OnEcho(Instant now, const pb::ProbeEcho& echo, Outbox& outbox) {
  for (auto& [incarnation, visitor] : visitors_) {
    if (visitor.token != echo.lane() || std::exchange(visitor.passed, true)) continue;
    mill_.Count("R137");
    visitor.ends = now + kPassedStays;
    outbox.Send(PeerId{Channel::kNet}, CloseLane{visitor.token});
    Answer(visitor, outbox);
  }
}

void Visitors::Answer(const Visitor& visitor, Outbox& outbox) const {
  if (visitor.endpoint.empty()) return;
  pb::Envelope reply = mill_.NewEnvelope();
  if (visitor.passed) {
    reply.mutable_lease_reply()->set_ready(true);
    reply.mutable_lease_reply()->set_unknown(true);  // a relay closes its part of the lane too
    return outbox.Send(visitor.lease, std::move(reply));
  }
  reply.mutable_lease_grant()->set_lane(visitor.token);
  reply.mutable_lease_grant()->set_endpoint(visitor.endpoint);
  outbox.Send(visitor.lease, std::move(reply));
  pb::Envelope probe = mill_.NewEnvelope();
  probe.mutable_probe()->set_lane(visitor.token);
  probe.mutable_probe()->set_timed(true);
  outbox.Send(PeerId{Channel::kLane, visitor.token}, std::move(probe));
}

void Visitors::Tick(Instant now, Outbox& outbox) {
  std::erase_if(visitors_, [&](const auto& each) {
    const Visitor& visitor = each.second;
    if (now < visitor.ends) return false;
    if (!visitor.passed) outbox.Send(PeerId{Channel::kNet}, CloseLane{visitor.token});
    return true;
  });
}

Instant Visitors::NextDeadline() const {
  Instant next = kNever;
  for (const auto& [incarnation, visitor] : visitors_) next = std::min(next, visitor.ends);
  return next;
}

}  // namespace fanmill::ventilator
