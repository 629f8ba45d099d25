#include "tests/sim/prober.h"

#include <variant>

#include "lib/core/limits.h"

namespace fanmill::sim {
namespace {

constexpr Duration kProbeEvery = Millis(100);
constexpr Duration kProberSilence = Seconds(3);
constexpr uint64_t kFullPieces = 12;         // Task 0 has them. Each probe has one byte of task 1.
constexpr uint64_t kDoubtBytes = 256 << 10;  // The sink may misjudge its limits by so much.

}  // namespace

void Prober::Tick(Instant now, Outbox& outbox) {
  if (now < next_) return;
  next_ = now + kProbeEvery;
  if (!checker_.BatchOf(plan_index_).has_value()) return;
  if (now >= reconnect_at_) {
    outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kFacts, facts_});
    reconnect_at_ = now + kProberSilence;
  }
  pb::StoreRequest request;
  pb::Hold& hold = *request.add_holds();
  hold.set_kind(pb::Hold::OF_TASK);
  hold.set_task(pieces_ < kFullPieces ? 0 : 1);
  hold.set_names(std::to_string(pieces_ < kFullPieces ? pieces_ : request_));
  hold.mutable_names()->resize(kPieceNameBytes, '-');
  hold_request_ = Send(std::move(request), outbox);
}

void Prober::Handle(Instant now, PeerId, const Message& message, Outbox& outbox) {
  const auto* wire = std::get_if<Wire>(&message);
  if (wire == nullptr || !wire->envelope->has_store_reply() || Done()) return;
  reconnect_at_ = now + kProberSilence;
  const pb::StoreReply& reply = wire->envelope->store_reply();
  if (reply.request() == hold_request_) {
    hold_request_ = 0;
    sink_epoch_ = wire->envelope->epoch();
    OnHeld(reply, outbox);
  } else if (reply.request() == probe_request_ && wire->envelope->epoch() == sink_epoch_) {
    OnAnswer(reply);
  }
}

void Prober::OnHeld(const pb::StoreReply& reply, Outbox& outbox) {
  if (reply.missing().empty()) {
    ++pieces_;
    return;
  }
  pb::StoreRequest request;
  pb::Piece& piece = *request.add_put();
  piece.set_name(reply.missing());
  piece.mutable_bytes()->resize(pieces_ < kFullPieces ? kPieceBytesMax : 1);
  if (pieces_ < kFullPieces) {
    Send(std::move(request), outbox);
    return;
  }
  probe_.set_kind(static_cast<pb::Hold::Kind>(random_.Uniform(3)));
  probe_.set_task(1);
  probe_.set_bytes(kDoubtBytes + random_.Uniform(Limit() * 3 / 2));
  probe_.set_is_exact(!OneIn(random_, 4));
  probe_.set_is_held(probe_.kind() != pb::Hold::RETURNED);
  *request.mutable_unsent() = probe_;
  probe_request_ = Send(std::move(request), outbox);
}

void Prober::OnAnswer(const pb::StoreReply& reply) {
  const std::string answer =
      reply.no_room().empty() ? "TAKEN" : pb::StoreReply::Shortage_Name(reply.shortage());
  ++counters_["upload_" + answer];
  const uint64_t least = probe_.bytes() - kDoubtBytes;
  const bool may_fit =
      least + kFullPieces * kPieceBytesMax <= (probe_.is_held() ? Limit() : space_);
  const bool is_right = reply.shortage() == ShortageOf(least) ||
                        reply.shortage() == ShortageOf(probe_.bytes() + kDoubtBytes);
  if (is_right && (may_fit || !reply.no_room().empty())) return;
  checker_.Fail("an upload of the kind " + pb::Hold::Kind_Name(probe_.kind()) + " with " +
                std::to_string(probe_.bytes()) + " bytes was " + answer + ": " + reply.no_room());
}

pb::StoreReply::Shortage Prober::ShortageOf(uint64_t bytes) const {
  if (!probe_.is_exact()) return pb::StoreReply::FOR_NOW;
  if (bytes > Limit()) return pb::StoreReply::TOO_LARGE;
  const bool awaits_start = probe_.is_held() && bytes + kFullPieces * kPieceBytesMax > Limit();
  return awaits_start ? pb::StoreReply::HELD : pb::StoreReply::FOR_NOW;
}

// Returned files leave two reserves, each a sixteenth of the space.
uint64_t Prober::Limit() const {
  return probe_.kind() == pb::Hold::RETURNED ? space_ - space_ / 8 : space_ / 2;
}

uint64_t Prober::Send(pb::StoreRequest request, Outbox& outbox) {
  request.set_batch(*checker_.BatchOf(plan_index_));
  request.set_request(++request_);
  pb::Envelope envelope = NewEnvelope({pb::CLIENT, 1, 0});
  *envelope.mutable_store_request() = std::move(request);
  outbox.Send(PeerId{Channel::kFacts}, std::move(envelope));
  return request_;
}

}  // namespace fanmill::sim
