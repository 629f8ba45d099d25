#include "ventilator/schedule/overdue.h"

#include <algorithm>
#include <utility>

#include "ventilator/schedule/closing.h"

namespace fanmill::ventilator {
namespace {

// A batch is overdue after so many run times of the longest task. A shorter task counts as this.
constexpr int64_t kTasksWaited = 4;
constexpr Duration kTaskMin = Millis(250);

bool HoldsNothing(const BatchShares& shares) {
  return shares.tasks == 0 && shares.reserved.empty();
}

bool IsOlder(const Bid& a, const Bid& b) {
  return std::pair(a.shares->waits_since, a.batch().id) <
         std::pair(b.shares->waits_since, b.batch().id);
}

bool CanGatherNothing(Instant now, const LaneRoom& room, const Bid& bid,
                      const std::vector<Bid>& bids) {
  const auto may_close = [&](const Bid& other) { return MayClose(now, room, bid, other); };
  return room.HasNothingFor(bid) && !(room.has_teams() && std::ranges::any_of(bids, may_close));
}

// Returns the items of the bid's owner, without that of the team which it joins.
double OtherItems(const Bid& bid, const std::string& name) {
  return bid.shares->owner->items[name].Units() - (bid.Joins(name) ? 1 : 0);
}

// Compares the owners by an item that both bids need, or else by their slots.
bool OwnerHoldsMore(const Bid& a, const Bid& b) {
  OwnerShares& first = *a.shares->owner;
  OwnerShares& second = *b.shares->owner;
  for (const auto& [name, count] : a.items()) {
    if (!b.items().contains(name)) continue;
    return &first != &second && OtherItems(a, name) > OtherItems(b, name);
  }
  return first.slots.Units() > second.slots.Units();
}

}  // namespace

void Overdue::Collect(Instant now, const LaneRoom& room, const std::vector<Bid>& bids) {
  oldest_.clear();
  Duration longest = kTaskMin;
  for (const Bid& bid : bids) longest = std::max(longest, bid.shares->owner->longest_task);
  for (auto bid = bids.begin(); bid != bids.end();) {
    OwnerShares& owner = *bid->shares->owner;
    if (owner.overdue != nullptr && HoldsNothing(*owner.overdue)) owner.SetOverdue(now, nullptr);
    const Bid* highest = nullptr;
    const Bid* oldest = nullptr;
    for (; bid != bids.end() && bid->shares->owner == &owner; ++bid) {
      if (CanGatherNothing(now, room, *bid, bids)) continue;
      if (highest != nullptr && Outranks(*highest, *bid)) continue;
      if (highest != nullptr && Outranks(*bid, *highest)) oldest = nullptr;
      highest = &*bid;
      if (HoldsNothing(*bid->shares) && (oldest == nullptr || IsOlder(*bid, *oldest)))
        oldest = &*bid;
    }
    // One such turn at a time keeps an owner with many batches within one task of its share.
    if (oldest == nullptr || owner.overdue != nullptr) continue;
    const Duration waited = now - std::max(oldest->shares->waits_since, owner.overdue_changed);
    if (waited / kTasksWaited >= longest) oldest_.push_back(*oldest);
  }
}

const Bid* Overdue::TakeTurnOf(Instant now, const Bid& winner) {
  const Bid* taker = nullptr;
  for (const Bid& bid : oldest_) {
    if (OwnerHoldsMore(bid, winner) || Outranks(winner, bid)) continue;
    if (!HoldsNothing(*bid.shares)) continue;  // It has won a reservation in this auction.
    if (taker == nullptr || IsOlder(bid, *taker)) taker = &bid;
  }
  if (taker == nullptr || taker->shares == winner.shares) return nullptr;
  taker->shares->owner->SetOverdue(now, taker->shares);
  return taker;
}

}  // namespace fanmill::ventilator
