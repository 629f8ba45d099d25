#include "lib/transfer/upload.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

constexpr Duration kRoomPauseMin = Millis(10);
constexpr Duration kRoomPauseMax = Millis(200);
// Such an upload sends its pieces without waiting to learn whether the store lacks them.
constexpr uint64_t kEagerUploadBytesMax = 64 << 10;
// An upload reports its stored shipments in about so many steps, each of at least this size.
constexpr uint64_t kUploadSteps = 32;
constexpr uint64_t kUploadStepBytesMin = 1 << 20;

// The holds of one request.
struct HoldGroup {
  struct Place {
    const Parcel::Item* item;
    uint64_t piece;
    uint64_t bytes = 0;       // that it adds to the store, as far as that is known
    bool is_missing = false;  // Only one of the places with the same name is missing.
    std::string_view name() const { return PieceName(item->names, piece); }
    uint64_t plain() const { return item->size == 0 ? 0 : PieceSize(item->size, piece); }
  };
  pb::StoreRequest request;
  std::vector<Place> places;
  size_t first_shipment = 0;
  bool was_asked = false;
  bool needs_ask = true;
  bool is_stored = false;
};

uint64_t StepBytesOf(std::span<const Shipment> shipments) {
  uint64_t bytes = 0;
  for (const Shipment& shipment : shipments) bytes += shipment.parcel->bytes();
  return std::max(kUploadStepBytesMin, bytes / kUploadSteps);
}

// A group ends when its request is full, or with the task that brings it to `step_bytes`.
std::vector<HoldGroup> GroupsOf(std::span<const Shipment> shipments, uint64_t step_bytes) {
  std::vector<HoldGroup> groups;
  size_t room = 0;
  uint64_t bytes = 0;
  for (size_t i = 0; i < shipments.size(); ++i) {
    const Shipment& shipment = shipments[i];
    if (bytes >= step_bytes && shipment.task != shipments[i - 1].task) room = bytes = 0;
    bytes += shipment.parcel->bytes();
    pb::Hold* hold = nullptr;
    uint64_t pieces = 0;
    const auto take_room = [&] {
      if (room == 0) {
        groups.emplace_back().first_shipment = i;
        room = kPiecesPerRequestMax;
        hold = nullptr;
      }
      --room;
      if (hold != nullptr) return;
      hold = groups.back().request.add_holds();
      hold->set_kind(shipment.kind);
      hold->set_task(shipment.task);
      hold->set_is_task_known(shipment.kind == pb::Hold::RETURNED);
      if (shipment.snapshot == nullptr) return;
      *hold->mutable_snapshot() = *shipment.snapshot;
      hold->set_first_piece(pieces);
    };
    // Also without a piece, the sink has to know that there are returned files. R180
    if (shipment.kind == pb::Hold::RETURNED && shipment.parcel->items().empty()) take_room();
    for (const Parcel::Item& item : shipment.parcel->items()) {
      for (uint64_t piece = 0; piece < item.names.size() / kPieceNameBytes; ++piece) {
        take_room();
        hold->mutable_names()->append(PieceName(item.names, piece));
        groups.back().places.push_back({&item, piece});
        ++pieces;
      }
    }
  }
  return groups;
}

// It assumes plain sizes until the sink refuses a put, because measuring reads all files again.
class Uploader {
 public:
  // REQUIRES: there is a shipment.
  Uploader(StoreLink& link, uint32_t batch, std::span<const Shipment> shipments,
           const TransferWatch& watch, const OnStored& on_stored)
      : batch_(batch),
        shipments_(shipments.size()),
        watch_(watch),
        on_stored_(on_stored),
        exchange_(link, batch, watch),
        confirmations_(link, batch, watch),
        groups_(GroupsOf(shipments, on_stored ? StepBytesOf(shipments) : UINT64_MAX)) {
    unsent_.set_kind(shipments.front().kind);
    unsent_.set_task(shipments.front().task);
    unsent_.set_is_held(shipments.front().is_held);
    for (const uint32_t unread : shipments.front().unread) unsent_.add_unread(unread);
    for (HoldGroup& group : groups_) {
      for (Place& place : group.places) SetBytes(place, place.plain());
    }
  }

  // The holds behind the puts confirm them, or else name the pieces for the next round.
  absl::StatusOr<uint64_t> Run() {
    if (groups_.size() == 1 && unsent_.bytes() <= kEagerUploadBytesMax)
      RETURN_IF_ERROR(PutEagerly(groups_.front()));
    while (stored_ < groups_.size()) {
      RETURN_IF_ERROR(FindMissing());
      for (size_t i = stored_; i < groups_.size() && !refusal_.has_value(); ++i)
        RETURN_IF_ERROR(PutMissing(groups_[i]));
      if (!refusal_.has_value()) continue;
      RETURN_IF_ERROR(TakeAllReplies());
      RETURN_IF_ERROR(OnRefusal(*std::exchange(refusal_, std::nullopt)));
    }
    if (on_stored_) RETURN_IF_ERROR(on_stored_(shipments_));
    return input_bytes_max_;
  }

 private:
  using Place = HoldGroup::Place;
  struct OpenRequest {
    HoldGroup* asked = nullptr;      // null: it is a put
    HoldGroup* completed = nullptr;  // It is the last put of this group.
    uint64_t plain = 0;
    uint64_t packed = 0;
  };
  struct MissingPiece {
    const Place* place = nullptr;  // that counts and sends it
    uint64_t packed = 0;           // 0: not measured
  };

  absl::Status PutEagerly(HoldGroup& group) {
    Ask(group);
    std::unordered_set<std::string_view> names;
    for (Place& place : group.places) {
      const bool is_new = place.plain() > 0 && !place.item->is_usual;
      // A piece that cannot be read is an error only if the store lacks it.
      if (is_new && names.insert(place.name()).second && Fill(place).ok()) continue;
      RETURN_IF_ERROR(watch_({.skipped = place.plain()}));
    }
    group.was_asked = true;
    group.needs_ask = filled_ > 0;
    SendPut();
    return absl::OkStatus();
  }

  absl::Status FindMissing() {
    for (HoldGroup& group : groups_) {
      if (group.needs_ask && !group.is_stored) Ask(group);
    }
    RETURN_IF_ERROR(TakeAllReplies());
    if (stored_ == groups_.size()) refusal_.reset();  // Another sender has brought the pieces.
    return absl::OkStatus();
  }

  void Ask(HoldGroup& group) {
    group.needs_ask = false;
    open_.push_back({.asked = &group});
    exchange_.Send(group.request);
  }

  absl::Status PutMissing(HoldGroup& group) {
    group.needs_ask = true;
    for (Place& place : group.places) {
      if (!place.is_missing) continue;
      if (filled_ + place.plain() > kPieceBytesMax) {
        SendPut();
        RETURN_IF_ERROR(TakeDueReplies());
        if (refusal_.has_value()) return absl::OkStatus();
      }
      RETURN_IF_ERROR(Fill(place));
    }
    SendPut(&group);
    return TakeDueReplies();
  }

  absl::Status Fill(Place& place) {
    ASSIGN_OR_RETURN(std::string bytes, ReadPiece(*place.item, place.piece));
    if (filled_ == 0) {
      unsent_.set_is_exact(refused_at_.has_value());
      *filling_.mutable_unsent() = unsent_;
    }
    *filling_.add_put() = PackPiece(place.name(), std::move(bytes));
    filled_ += place.plain();
    SetBytes(place, 0);
    return absl::OkStatus();
  }

  void SendPut(HoldGroup* completed = nullptr) {
    if (filled_ == 0) return;
    const uint64_t packed = filling_.ByteSizeLong();
    open_.push_back({.completed = completed, .plain = std::exchange(filled_, 0), .packed = packed});
    exchange_.Send(std::exchange(filling_, {}), packed);
  }

  // Waits until the next put may follow. A put after a refusal travels alone, so its count agrees
  // with the store.
  absl::Status TakeDueReplies() {
    while (!open_.empty() &&
           (refused_at_.has_value() || exchange_.HasReply() || !exchange_.WantsMore()))
      RETURN_IF_ERROR(TakeReply());
    return absl::OkStatus();
  }

  absl::Status TakeAllReplies() {
    while (!open_.empty() || !confirming_.empty())
      RETURN_IF_ERROR(confirming_.empty() ? TakeReply() : TakeConfirmation());
    return absl::OkStatus();
  }

  absl::Status TakeReply() {
    while (confirmations_.HasReply()) RETURN_IF_ERROR(TakeConfirmation());
    ASSIGN_OR_RETURN(pb::StoreReply reply, Receive(exchange_));
    const OpenRequest request = open_.front();
    open_.pop_front();
    if (request.asked != nullptr) return OnMissing(*request.asked, reply.missing());
    if (!reply.no_room().empty()) {
      refusal_ = std::move(reply);
      return absl::OkStatus();
    }
    refused_at_.reset();
    unsent_.clear_waited_us();
    put_bytes_ += request.packed;
    if (request.completed != nullptr && std::exchange(request.completed->needs_ask, false)) {
      confirming_.push_back(request.completed);
      confirmations_.Send(request.completed->request);
    }
    return watch_({.moved = request.plain});
  }

  absl::Status TakeConfirmation() {
    ASSIGN_OR_RETURN(const pb::StoreReply reply, Receive(confirmations_));
    HoldGroup& group = *confirming_.front();
    confirming_.pop_front();
    return OnMissing(group, reply.missing());
  }

  absl::Status OnMissing(HoldGroup& group, std::string_view names) {
    if (group.is_stored) return absl::OkStatus();
    std::unordered_set<std::string_view> missing;
    for (size_t i = 0; i < names.size() / kPieceNameBytes; ++i) missing.insert(PieceName(names, i));
    const bool is_first = !std::exchange(group.was_asked, true);
    for (Place& place : group.places) {
      place.is_missing = false;
      SetBytes(place, 0);
      if (missing.erase(place.name()) > 0) RETURN_IF_ERROR(CountMissing(place));
      if (!place.is_missing && is_first) RETURN_IF_ERROR(watch_({.skipped = place.plain()}));
    }
    group.is_stored = names.empty();
    const size_t before = stored_;
    while (stored_ < groups_.size() && groups_[stored_].is_stored) ++stored_;
    if (!on_stored_ || stored_ == before || stored_ == groups_.size()) return absl::OkStatus();
    return on_stored_(groups_[stored_].first_shipment);
  }

  absl::Status CountMissing(Place& place) {
    MissingPiece& piece = missing_[place.name()];
    if (piece.place != nullptr && piece.place->is_missing) return absl::OkStatus();
    piece.place = &place;
    place.is_missing = true;
    if (measures_ && piece.packed == 0) {
      ASSIGN_OR_RETURN(std::string plain, ReadPiece(*place.item, place.piece));
      piece.packed = PackPiece(place.name(), std::move(plain)).ByteSizeLong();
      RETURN_IF_ERROR(watch_({}));
    }
    SetBytes(place, measures_ ? piece.packed : place.plain());
    return absl::OkStatus();
  }

  absl::Status OnRefusal(const pb::StoreReply& reply) {
    if (!refused_at_.has_value()) {
      measures_ = true;
      for (HoldGroup& group : groups_) group.needs_ask = true;
      RETURN_IF_ERROR(FindMissing());
      refused_at_ = Now();
      return absl::OkStatus();
    }
    if (reply.shortage() == pb::StoreReply::HELD) return absl::OutOfRangeError(reply.no_room());
    if (reply.shortage() != pb::StoreReply::FOR_NOW)
      return absl::ResourceExhaustedError(reply.no_room());
    WaitFor(std::clamp((Now() - *refused_at_) / 4, kRoomPauseMin, kRoomPauseMax));
    unsent_.set_waited_us(static_cast<uint64_t>((Now() - *refused_at_).count()));
    return watch_({.no_room = reply.no_room()});
  }

  void SetBytes(Place& place, uint64_t bytes) {
    unsent_.set_bytes(unsent_.bytes() + bytes - std::exchange(place.bytes, bytes));
  }

  absl::StatusOr<pb::StoreReply> Receive(StoreLink::Exchange& exchange) {
    absl::StatusOr<pb::StoreReply> reply = exchange.Receive();
    if (!reply.ok()) return reply;
    input_bytes_max_ = reply->input_bytes_max();
    if (reply->is_outdated()) return absl::AlreadyExistsError("the sink has a newer snapshot");
    if (!reply->has_ended()) return reply;
    if (!reply->error().empty()) return absl::FailedPreconditionError(reply->error());  // R230
    return absl::FailedPreconditionError(
        absl::StrCat("batch ", batch_, " has ended or was cancelled"));
  }

  const uint32_t batch_;
  const size_t shipments_;
  const TransferWatch& watch_;
  const OnStored& on_stored_;
  StoreLink::Exchange exchange_;
  std::deque<OpenRequest> open_;
  // These holds wait for the sink's disk, which must not stall the later puts.
  StoreLink::Exchange confirmations_;
  std::deque<HoldGroup*> confirming_;
  std::vector<HoldGroup> groups_;
  size_t stored_ = 0;  // All groups before this one are durable.
  pb::Unsent unsent_;  // Its bytes are the sum over all places.
  pb::StoreRequest filling_;
  uint64_t filled_ = 0;  // plain bytes
  std::optional<pb::StoreReply> refusal_;
  std::optional<Instant> refused_at_;  // The sink has taken no put since then.
  bool measures_ = false;
  std::unordered_map<std::string_view, MissingPiece> missing_;  // by name
  uint64_t put_bytes_ = 0;
  uint64_t input_bytes_max_ = UINT64_MAX;
};

}  // namespace

absl::StatusOr<uint64_t> Upload(StoreLink& link, uint32_t batch,
                                std::span<const Shipment> shipments, const TransferWatch& watch,
                                const OnStored& on_stored) {
  if (shipments.empty()) return UINT64_MAX;
  return Uploader(link, batch, shipments, watch, on_stored).Run();
}

}  // namespace fanmill
