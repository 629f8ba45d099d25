#include "lib/transfer/upload.h"

#include <deque>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/core/size_text.h"
#include "lib/os/process.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

constexpr Duration kAskForRoomAfter = Millis(50);

// The holds of one request.
struct HoldGroup {
  struct Place {
    const Parcel::Item* item;
    uint64_t piece;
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

class Uploader {
 public:
  Uploader(StoreLink& link, uint32_t batch, bool is_input, const TransferWatch& watch)
      : batch_(batch), is_input_(is_input), watch_(watch), exchange_(link, batch, watch) {}

  // Returns true if the store has all pieces of the group. Otherwise it sends the missing ones.
  absl::StatusOr<bool> Complete(HoldGroup& group) {
    exchange_.Send(group.request);
    const absl::StatusOr<pb::StoreReply> reply = Receive();
    if (!reply.ok()) return reply.status();
    std::unordered_set<std::string_view> missing;
    for (size_t i = 0; i < reply->missing().size() / kPieceNameBytes; ++i) {
      missing.insert(PieceName(reply->missing(), i));
    }
    const bool is_first = !std::exchange(group.was_asked, true);
    absl::Status sent;
    for (const auto& [item, piece] : group.places) {
      if (missing.erase(PieceName(item->names, piece)) > 0) {
        sent = Put(*item, piece);
      } else if (is_first && item->size > 0) {
        sent = watch_({.skipped = PieceSize(item->size, piece)});
      }
      if (!sent.ok()) return sent;
    }
    sent = Flush(0);
    return sent.ok() ? absl::StatusOr<bool>(reply->missing().empty()) : sent;
  }

  uint64_t input_bytes_max() const { return input_bytes_max_; }

 private:
  absl::Status Put(const Parcel::Item& item, uint64_t index) {
    absl::StatusOr<std::string> bytes = ReadPiece(item, index);
    if (!bytes.ok()) return bytes.status();
    const uint64_t plain = bytes->size();
    if (filled_ + plain > kPieceBytesMax) {
      if (absl::Status sent = Flush(kStoreRequestsMax); !sent.ok()) return sent;
    }
    *filling_.add_put() = PackPiece(PieceName(item.names, index), *std::move(bytes));
    filled_ += plain;
    return watch_({.moved = plain});
  }

  // Sends the request that is being filled, and waits until at most `open` lack a reply.
  absl::Status Flush(size_t open) {
    if (std::exchange(filled_, 0) > 0) {
      const uint64_t bytes = filling_.ByteSizeLong();
      put_bytes_ += bytes;
      exchange_.Send(std::exchange(filling_, {}), bytes);
    }
    while (exchange_.open() > open) {
      const absl::StatusOr<pb::StoreReply> reply = Receive();
      if (!reply.ok()) return reply.status();
      if (reply->no_room().empty()) continue;
      if (absl::Status waits = AwaitRoom(reply->no_room()); !waits.ok()) return waits;
      exchange_.Repeat();
    }
    return absl::OkStatus();
  }

  absl::Status AwaitRoom(const std::string& why) {
    if (is_input_ && put_bytes_ > input_bytes_max_) {
      return absl::ResourceExhaustedError(absl::StrCat(
          "the files need more than the ", SizeText(input_bytes_max_),
          " that the sink has for inputs, which is half of its space. Send less, or give the sink "
          "a larger disk (--state, --disk)"));
    }
    WaitFor(kAskForRoomAfter);
    return watch_({.no_room = why});
  }

  absl::StatusOr<pb::StoreReply> Receive() {
    absl::StatusOr<pb::StoreReply> reply = exchange_.Receive();
    if (!reply.ok()) return reply;
    input_bytes_max_ = reply->input_bytes_max();
    if (!reply->has_ended()) return reply;
    return absl::FailedPreconditionError(
        absl::StrCat("batch ", batch_, " has ended or was cancelled"));
  }

  const uint32_t batch_;
  const bool is_input_;
  const TransferWatch& watch_;
  StoreLink::Exchange exchange_;
  pb::StoreRequest filling_;
  uint64_t filled_ = 0;  // plain bytes
  uint64_t put_bytes_ = 0;
  uint64_t input_bytes_max_ = UINT64_MAX;
};

}  // namespace

// A group is asked for again after all others, so that its commit does not stall the next one.
absl::StatusOr<uint64_t> Upload(StoreLink& link, uint32_t batch,
                                std::span<const Shipment> shipments, const TransferWatch& watch) {
  const bool is_input = !shipments.empty() && shipments.front().kind != pb::Hold::RETURNED;
  Uploader uploader(link, batch, is_input, watch);
  for (std::deque<HoldGroup> groups = GroupsOf(shipments); !groups.empty(); groups.pop_front()) {
    const absl::StatusOr<bool> is_complete = uploader.Complete(groups.front());
    if (!is_complete.ok()) return is_complete.status();
    if (!*is_complete) groups.push_back(std::move(groups.front()));
  }
  return uploader.input_bytes_max();
}

}  // namespace fanmill
