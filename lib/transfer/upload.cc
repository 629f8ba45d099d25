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
#include "lib/core/size_text.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

constexpr Duration kRoomPauseMin = Millis(10);
constexpr Duration kRoomPauseMax = Millis(200);

// The holds of one request.
struct HoldGroup {
  struct Place {
    const Parcel::Item* item;
    uint64_t piece;
    uint64_t bytes = 0;  // that it adds to the store, as far as that is known
    bool is_missing = true;
    std::string_view name() const { return PieceName(item->names, piece); }
    uint64_t plain() const { return item->size == 0 ? 0 : PieceSize(item->size, piece); }
  };
  pb::StoreRequest request;
  std::vector<Place> places;
  bool was_asked = false;
};

std::deque<HoldGroup> GroupsOf(std::span<const Shipment> shipments) {
  std::deque<HoldGroup> groups;
  size_t room = 0;
  for (const Shipment& shipment : shipments) {
    pb::Hold* hold = nullptr;
    const auto take_room = [&] {
      if (room == 0) {
        groups.emplace_back();
        room = kPiecesPerRequestMax;
        hold = nullptr;
      }
      --room;
      if (hold != nullptr) return;
      hold = groups.back().request.add_holds();
      hold->set_kind(shipment.kind);
      hold->set_task(shipment.task);
      hold->set_is_task_known(shipment.kind == pb::Hold::RETURNED);
    };
    // Also without a piece, the sink has to know that there are returned files. R180
    if (shipment.kind == pb::Hold::RETURNED && shipment.parcel->items().empty()) take_room();
    for (const Parcel::Item& item : shipment.parcel->items()) {
      for (uint64_t piece = 0; piece < item.names.size() / kPieceNameBytes; ++piece) {
        take_room();
        hold->mutable_names()->append(PieceName(item.names, piece));
        groups.back().places.push_back({&item, piece});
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
           const TransferWatch& watch)
      : batch_(batch), watch_(watch), exchange_(link, batch, watch), groups_(GroupsOf(shipments)) {
    unsent_.set_kind(shipments.front().kind);
    unsent_.set_task(shipments.front().task);
    unsent_.set_is_held(shipments.front().is_held);
    for (const uint32_t unread : shipments.front().unread) unsent_.add_unread(unread);
    for (HoldGroup& group : groups_) {
      for (Place& place : group.places) SetBytes(place, place.plain());
    }
  }

  // A group is asked for again after all others, so that its commit does not stall the next one.
  absl::StatusOr<uint64_t> Run() {
    while (!groups_.empty()) {
      HoldGroup& group = groups_.front();
      absl::Status step = FindMissing(group);
      if (step.ok()) step = PutMissing(group);
      const std::optional<pb::StoreReply> refusal = std::exchange(refusal_, std::nullopt);
      if (step.ok() && refusal.has_value()) step = OnRefusal(*refusal);
      if (!step.ok()) return step;
      if (refusal.has_value()) continue;
      if (std::ranges::any_of(group.places, &Place::is_missing))
        groups_.push_back(std::move(group));
      groups_.pop_front();
    }
    return input_bytes_max_;
  }

 private:
  using Place = HoldGroup::Place;

  absl::Status FindMissing(HoldGroup& group) {
    exchange_.Send(group.request);
    const absl::StatusOr<pb::StoreReply> reply = Receive();
    if (!reply.ok()) return reply.status();
    std::unordered_set<std::string_view> missing;
    for (size_t i = 0; i < reply->missing().size() / kPieceNameBytes; ++i) {
      missing.insert(PieceName(reply->missing(), i));
    }
    const bool is_first = !std::exchange(group.was_asked, true);
    for (Place& place : group.places) {
      place.is_missing = missing.erase(place.name()) > 0;
      SetBytes(place, place.is_missing ? place.plain() : 0);
      absl::Status step;
      if (place.is_missing && measures_) step = Measure(place);
      if (!place.is_missing && is_first) step = watch_({.skipped = place.plain()});
      if (!step.ok()) return step;
    }
    return absl::OkStatus();
  }

  absl::Status Measure(Place& place) {
    auto& [first, bytes] = measured_[place.name()];
    if (first == nullptr) {
      absl::StatusOr<std::string> plain = ReadPiece(*place.item, place.piece);
      if (!plain.ok()) return plain.status();
      first = &place;
      bytes = PackPiece(place.name(), *std::move(plain)).ByteSizeLong();
    }
    SetBytes(place, first == &place ? bytes : 0);
    return watch_({});
  }

  absl::Status PutMissing(HoldGroup& group) {
    for (Place& place : group.places) {
      if (!place.is_missing) continue;
      if (filled_ + place.plain() > kPieceBytesMax) {
        absl::Status sent = Flush(refused_at_.has_value() ? 0 : kStoreRequestsMax);
        if (!sent.ok() || refusal_.has_value()) return sent;
      }
      absl::StatusOr<std::string> bytes = ReadPiece(*place.item, place.piece);
      if (!bytes.ok()) return bytes.status();
      if (filled_ == 0) {
        // A put after a refusal travels alone, so its count agrees with the store.
        unsent_.set_is_exact(refused_at_.has_value());
        *filling_.mutable_unsent() = unsent_;
      }
      *filling_.add_put() = PackPiece(place.name(), *std::move(bytes));
      filled_ += place.plain();
      SetBytes(place, 0);
    }
    return Flush(0);
  }

  // Sends the request that is being filled, and waits until at most `open` lack a reply. After a
  // refusal, it waits for all replies.
  absl::Status Flush(size_t open) {
    if (filled_ > 0) {
      const uint64_t bytes = filling_.ByteSizeLong();
      open_.emplace_back(std::exchange(filled_, 0), bytes);
      exchange_.Send(std::exchange(filling_, {}), bytes);
    }
    for (; open_.size() > (refusal_.has_value() ? 0 : open); open_.pop_front()) {
      absl::StatusOr<pb::StoreReply> reply = Receive();
      if (!reply.ok()) return reply.status();
      if (!reply->no_room().empty()) {
        refusal_ = *std::move(reply);
        continue;
      }
      refused_at_.reset();
      unsent_.clear_waited_us();
      put_bytes_ += open_.front().second;
      if (absl::Status goes_on = watch_({.moved = open_.front().first}); !goes_on.ok())
        return goes_on;
    }
    return absl::OkStatus();
  }

  absl::Status OnRefusal(const pb::StoreReply& reply) {
    if (!refused_at_.has_value()) {
      measures_ = true;
      for (size_t i = 1; i < groups_.size(); ++i) {
        if (absl::Status found = FindMissing(groups_[i]); !found.ok()) return found;
      }
      refused_at_ = Now();
      return absl::OkStatus();
    }
    if (reply.shortage() == pb::StoreReply::HELD) return absl::OutOfRangeError(reply.no_room());
    if (reply.shortage() != pb::StoreReply::FOR_NOW)
      return absl::ResourceExhaustedError(reply.no_room());
    // A sink below revision 4 leaves this decision to the sender.
    if (const uint64_t all = put_bytes_ + unsent_.bytes();
        unsent_.kind() != pb::Hold::RETURNED && all > input_bytes_max_) {
      return absl::ResourceExhaustedError(absl::StrCat(
          "the files need ", SizeText(all), ", but the sink has only ", SizeText(input_bytes_max_),
          " for inputs (half of its space). Send less, or use a larger disk"));
    }
    WaitFor(std::clamp((Now() - *refused_at_) / 4, kRoomPauseMin, kRoomPauseMax));
    unsent_.set_waited_us(static_cast<uint64_t>((Now() - *refused_at_).count()));
    return watch_({.no_room = reply.no_room()});
  }

  void SetBytes(Place& place, uint64_t bytes) {
    unsent_.set_bytes(unsent_.bytes() + bytes - std::exchange(place.bytes, bytes));
  }

  absl::StatusOr<pb::StoreReply> Receive() {
    absl::StatusOr<pb::StoreReply> reply = exchange_.Receive();
    if (!reply.ok()) return reply;
    input_bytes_max_ = reply->input_bytes_max();
    if (!reply->has_ended()) return reply;
    if (!reply->error().empty()) return absl::FailedPreconditionError(reply->error());  // R230
    return absl::FailedPreconditionError(
        absl::StrCat("batch ", batch_, " has ended or was cancelled"));
  }

  const uint32_t batch_;
  const TransferWatch& watch_;
  StoreLink::Exchange exchange_;
  std::deque<HoldGroup> groups_;
  pb::Unsent unsent_;  // Its bytes are the sum over all places.
  pb::StoreRequest filling_;
  uint64_t filled_ = 0;                             // plain bytes
  std::deque<std::pair<uint64_t, uint64_t>> open_;  // the plain and the packed bytes of each put
  std::optional<pb::StoreReply> refusal_;
  std::optional<Instant> refused_at_;  // The sink has taken no put since then.
  bool measures_ = false;
  // For each name, the place in which it counts, and its packed size.
  std::unordered_map<std::string_view, std::pair<const Place*, uint64_t>> measured_;
  uint64_t put_bytes_ = 0;
  uint64_t input_bytes_max_ = UINT64_MAX;
};

}  // namespace

absl::StatusOr<uint64_t> Upload(StoreLink& link, uint32_t batch,
                                std::span<const Shipment> shipments, const TransferWatch& watch) {
  if (shipments.empty()) return UINT64_MAX;
  return Uploader(link, batch, shipments, watch).Run();
}

}  // namespace fanmill
