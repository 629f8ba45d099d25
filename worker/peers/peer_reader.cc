#include "worker/peers/peer_reader.h"

#include <algorithm>
#include <utility>

#include "lib/net/knock.h"
#include "lib/os/clock.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

constexpr uint64_t kGreeting = UINT64_MAX;  // the number of the first request, which names no file
constexpr Duration kPeerWait = Millis(25);
constexpr Duration kBusyPeerSilenceMax = Seconds(3);
// Requests share this host's link with the pieces that it serves, so a single one would leave gaps.
constexpr size_t kAskedPiecesMin = 2;

}  // namespace

PeerReader::PeerReader(std::unique_ptr<Dealer> dealer, pb::SourceReply peer, const Identity& self,
                       const PieceList& pieces, uint64_t first, LinkSpeed& speed)
    : dealer_(std::move(dealer)),
      peer_(std::move(peer)),
      self_(self),
      pieces_(pieces),
      speed_(speed),
      next_(first),
      heard_(Now()) {
  Send(kGreeting, {});
}

absl::StatusOr<std::optional<std::string>> PeerReader::Next() {
  const uint64_t most =
      std::clamp<uint64_t>(window_.bytes() / kPieceBytesMax, kAskedPiecesMin, kPlainRequestsMax);
  while (asked_.size() < most && next_ + asked_.size() < pieces_.size()) {
    const uint64_t piece = next_ + asked_.size();
    pb::CachedPiece wanted;
    *wanted.mutable_file() = pieces_.files()[pieces_[piece].file]->content();
    wanted.set_piece(pieces_[piece].number);
    asked_.emplace(piece, Asked{Now()});
    Send(piece, std::move(wanted));
  }
  std::optional<pb::StoreReply>& reply = asked_.begin()->second.reply;
  if (!reply.has_value()) {
    std::optional<pb::Envelope> envelope = dealer_->Receive(kPeerWait);
    // Behind NAT, the peer's address may be that of this worker, or of one that waits for it.
    if (envelope.has_value() && envelope->epoch() != peer_.source())
      return absl::UnavailableError("is out of reach: another worker replies at its address");
    if (envelope.has_value()) OnReply(std::move(*envelope->mutable_store_reply()));
    if (IsGone()) return absl::UnavailableError("does not reply");
    if (!reply.has_value()) return std::nullopt;
  }
  if (reply->pieces().empty()) return absl::NotFoundError("no longer has the file");
  const PieceList::Piece piece = pieces_[next_++];
  packed_bytes_ = reply->pieces(0).bytes().size();
  auto bytes = UnpackPiece(std::move(*reply->mutable_pieces(0)), piece.name, piece.size);
  asked_.erase(asked_.begin());
  if (!bytes.has_value()) return absl::DataLossError("has sent wrong bytes");
  return bytes;
}

void PeerReader::Send(uint64_t number, pb::CachedPiece wanted) {
  pb::Envelope envelope = NewEnvelope(self_);
  pb::StoreRequest& request = *envelope.mutable_store_request();
  request.set_request(number);
  request.set_batch(kNoBatchInParticular);
  *request.mutable_from_cache() = std::move(wanted);
  dealer_->Send(envelope);
}

// The kernel accepts connections for a peer that is only busy, so such a peer gets more time.
bool PeerReader::IsGone() {
  const Transit transit = dealer_->transit();
  const Instant moved = std::max(heard_, transit.moved);
  // With slices, the patience need not cover a whole piece.
  const bool has_slices = transit.moved != Instant{};
  if (Now() < std::max(moved, knocked_) + (has_slices ? kPeerSilenceMin : patience_)) return false;
  // A full link stands still at times, and delays a knock too.
  const bool is_link_slow = std::max(patience_, 3 * (moved - heard_)) > kPeerSilenceMin;
  if (transit.is_in_use && (is_link_slow || last_piece_ == Instant{})) return false;
  if (Now() >= moved + kBusyPeerSilenceMax) return true;
  knocked_ = Now();
  const absl::StatusOr<Address> address = ParseEndpoint(peer_.endpoint());
  return !address.ok() || !ConnectPlain(*address, kPeerKnockPatience).ok();
}

void PeerReader::OnReply(pb::StoreReply reply) {
  const Instant now = Now();
  const Duration silence = now - std::exchange(heard_, now);
  patience_ = std::max({kPeerSilenceMin, 3 * silence, patience_ - patience_ / 8});
  if (reply.request() == kGreeting) return window_.OnRoundTrip(silence);
  const auto asked = asked_.find(reply.request());
  if (asked == asked_.end() || reply.is_pending()) return;
  const Instant left = std::min(asked->second.sent + Micros(reply.waited_us()), now);
  window_.OnReply(now, now - left, kPieceBytesMax, asked_.size() * kPieceBytesMax);
  speed_.OnPiece(reply.ByteSizeLong(), now - std::max(left, std::exchange(last_piece_, now)));
  asked->second.reply = std::move(reply);
}

}  // namespace fanmill
