// The clients that shut the cluster down, or remove a worker.
#include <utility>

#include "tests/sim/client.h"

namespace fanmill::sim {
namespace {

constexpr Duration kRepeatCommandEvery = Millis(200);

}  // namespace

void Operator::Start(Instant now, Outbox& outbox) {
  outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kControl, controller_});
  next_ = now;
  Tick(now, outbox);
}

void Operator::Tick(Instant now, Outbox& outbox) {
  if (now < next_) return;
  next_ = now + kRepeatCommandEvery;
  pb::Envelope envelope = NewEnvelope(self_);
  envelope.mutable_command()->set_verb(kill_ ? pb::Command::SHUTDOWN_NOW : pb::Command::SHUTDOWN);
  envelope.mutable_command()->set_request(1);
  outbox.Send(PeerId{Channel::kControl}, std::move(envelope));
}

void Operator::Handle(Instant, PeerId, const Message& message, Outbox&) {
  const auto* wire = std::get_if<Wire>(&message);
  if (wire == nullptr || !wire->envelope->has_command_reply()) return;
  ++counters_["operator_told"];
}

void Drainer::Start(Instant now, Outbox& outbox) {
  outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kControl, controller_});
  next_ = now;
  Tick(now, outbox);
}

void Drainer::Tick(Instant now, Outbox& outbox) {
  if (now < next_) return;
  next_ = now + kRepeatCommandEvery;
  pb::Envelope envelope = NewEnvelope(self_);
  pb::Command& command = *envelope.mutable_command();
  command.set_verb(number_ == 0 ? pb::Command::STATUS : pb::Command::NONE);
  command.set_request(number_);
  if (number_ != 0) {
    command.add_workers()->set_number(number_);
    command.mutable_workers(0)->set_incarnation(incarnation_);
    command.mutable_workers(0)->set_wish(kill_ ? pb::KILL : pb::DRAIN);
  }
  outbox.Send(PeerId{Channel::kControl}, std::move(envelope));
}

void Drainer::Handle(Instant now, PeerId, const Message& message, Outbox& outbox) {
  const auto* wire = std::get_if<Wire>(&message);
  if (wire == nullptr || !wire->envelope->has_command_reply()) return;
  const pb::CommandReply& reply = wire->envelope->command_reply();
  if (reply.request() != number_) return;
  if (number_ != 0) {
    done_ = reply.done();
    return;
  }
  for (const pb::Member& member : reply.members()) {
    if (member.name() != worker_ || member.gone()) continue;
    number_ = member.number();
    incarnation_ = member.incarnation();
  }
  done_ = number_ == 0;  // it has left already
  next_ = now;
  if (!done_) Tick(now, outbox);
}

}  // namespace fanmill::sim
