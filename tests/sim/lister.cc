#include "tests/sim/lister.h"

#include <variant>

namespace fanmill::sim {
namespace {

constexpr Duration kListEvery = Millis(700);

}  // namespace

void Lister::Tick(Instant now, Outbox& outbox) {
  if (now < next_) return;
  next_ = now + kListEvery;
  if (!is_answered_) outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kControl, controller_});
  listed_.clear();
  is_whole_ = true;
  AskForPage(0, outbox);
}

void Lister::AskForPage(uint32_t from, Outbox& outbox) {
  is_answered_ = false;
  pb::Envelope envelope = NewEnvelope(self_);
  envelope.mutable_command()->set_verb(pb::Command::STATUS);
  envelope.mutable_command()->set_request(++request_);
  envelope.mutable_command()->set_batches_from(from);
  outbox.Send(PeerId{Channel::kControl}, std::move(envelope));
}

void Lister::Handle(Instant, PeerId, const Message& message, Outbox& outbox) {
  const auto* wire = std::get_if<Wire>(&message);
  if (wire == nullptr || !wire->envelope->has_command_reply()) return;
  const pb::CommandReply& reply = wire->envelope->command_reply();
  if (reply.request() != request_ || std::exchange(is_answered_, true)) return;
  const std::pair epochs(wire->envelope->epoch(), reply.state().ventilator_epoch());
  if (std::exchange(epochs_, epochs) != epochs) {
    is_whole_ = false;
    ever_listed_.clear();
    omitted_.clear();
  }
  is_whole_ = is_whole_ && reply.knows_all_batches();
  for (const pb::BatchProgress& batch : reply.batches()) {
    if (listed_.insert(batch.batch()).second) continue;
    checker_.Fail("a list has batch " + std::to_string(batch.batch()) + " twice");
  }
  if (reply.batches_next() == 0) return CheckList();
  ++counters_["further_page"];
  AskForPage(reply.batches_next(), outbox);
}

void Lister::CheckList() {
  if (!is_whole_) return;
  for (const uint32_t batch : listed_) {
    if (omitted_.contains(batch)) checker_.Fail("a list omitted batch " + std::to_string(batch));
    ever_listed_.insert(batch);
  }
  for (const uint32_t batch : ever_listed_) {
    if (!listed_.contains(batch)) omitted_.insert(batch);
  }
}

}  // namespace fanmill::sim
