#include "lib/transfer/upload_turns.h"

#include "lib/core/status_macros.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

constexpr uint64_t kSharedUploadBytesMin = 256 << 10;
// A small common file must not keep a batch waiting behind the large inputs of another one.
constexpr uint64_t kAwaitedPerSharedByte = 3;
constexpr Duration kLookAtTurnEvery = Millis(2);

bool IsWorthAwaiting(const UploadTurns::Turn& other, const UploadTurns::Turn& own) {
  uint64_t shared = 0;
  for (const auto& [name, size] : own.items) shared += other.items.contains(name) ? size : 0;
  return shared >= kSharedUploadBytesMin && shared * kAwaitedPerSharedByte >= other.bytes;
}

}  // namespace

absl::StatusOr<std::shared_ptr<UploadTurns::Turn>> UploadTurns::Await(
    std::span<const Shipment> shipments, const TransferWatch& watch) {
  auto turn = std::make_shared<Turn>();
  for (const Shipment& shipment : shipments) {
    for (const Parcel::Item& item : shipment.parcel->items()) {
      if (turn->items.emplace(PieceName(item.names, 0), item.size).second) turn->bytes += item.size;
    }
  }
  // After the wait, the store has the shared bytes. Other uploads need not wait for them again.
  if (const auto other = TryToBegin(turn)) {
    for (; !other->expired(); WaitFor(kLookAtTurnEvery)) RETURN_IF_ERROR(watch({}));
  }
  return turn;
}

std::optional<std::weak_ptr<UploadTurns::Turn>> UploadTurns::TryToBegin(
    const std::shared_ptr<Turn>& turn) {
  const std::lock_guard lock(mutex_);
  std::erase_if(running_, [](const auto& each) { return each.expired(); });
  for (const std::weak_ptr<Turn>& each : running_) {
    if (const auto other = each.lock(); other != nullptr && IsWorthAwaiting(*other, *turn))
      return each;
  }
  running_.push_back(turn);
  return std::nullopt;
}

}  // namespace fanmill
