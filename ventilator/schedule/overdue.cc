#include "ventilator/schedule/overdue.h"

#include <algorithm>
#include <utility>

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

}  // namespace

void Overdue::Collect(Instant now, const std::vector<Bid>& bids) {
  oldest_.clear();
  Duration longest = kTaskMin;
  for (const Bid& bid : bids) longest = std::max(longest, bid.shares->owner->longest_task);
  for (const Bid& bid : bids) {
    OwnerShares& owner = *bid.shares->owner;
    // One such turn at a time keeps an owner with many batches within one task of its share.
    if (owner.overdue != nullptr && HoldsNothing(*owner.overdue)) owner.SetOverdue(now, nullptr);
    const Duration waited = now - std::max(bid.shares->waits_since, owner.overdue_changed);
    if (waited / kTasksWaited < longest || owner.overdue != nullptr) continue;
    if (!HoldsNothing(*bid.shares) || bid.batch().spec.priority() < owner.highest_priority)
      continue;
    if (oldest_.empty() || oldest_.back().shares->owner != &owner) {
      oldest_.push_back(bid);
    } else if (IsOlder(bid, oldest_.back())) {
      oldest_.back() = bid;
    }
  }
}

const Bid* Overdue::TakeTurnOf(Instant now, const Bid& winner) {
  const double slots = winner.shares->owner->slots.Units();
  const Bid* taker = nullptr;
  for (const Bid& bid : oldest_) {
    if (bid.shares->owner->slots.Units() > slots || Outranks(winner, bid)) continue;
    if (!HoldsNothing(*bid.shares)) continue;  // It has won a reservation in this auction.
    if (taker == nullptr || IsOlder(bid, *taker)) taker = &bid;
  }
  if (taker == nullptr || taker->shares == winner.shares) return nullptr;
  taker->shares->owner->SetOverdue(now, taker->shares);
  return taker;
}

}  // namespace fanmill::ventilator
