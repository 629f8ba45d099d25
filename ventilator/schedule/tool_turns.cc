#include "ventilator/schedule/tool_turns.h"

#include <algorithm>

#include "lib/core/handlers.h"

namespace fanmill::ventilator {
namespace {

bool BringsTool(const Bid& bid) { return bid.batch().needs.handler == kToolHandler; }

// Returns true if the tool fits into a team of the tools before it. REQUIRES: `bid` is in `bids`.
bool FitsBesideEarlier(const std::vector<Bid>& bids, const Bid& bid) {
  const Amounts& task = bid.batch().needs.amounts;
  const auto mates = std::count_if(bids.data(), &bid, [&](const Bid& other) {
    const Amounts& its = other.batch().needs.amounts;
    return BringsTool(other) && other.shares->owner == bid.shares->owner &&
           its.shares == task.shares && its.shared == task.shared;
  });
  return mates % task.shares != 0;
}

// A turn is good for one slot, or for one team.
bool IsBelowItsTurn(const Bid& bid) {
  return bid.shares->slots.Held() + kRoundingError < 1 ||
         (bid.team != nullptr && bid.shares->tasks < bid.team->seats);
}

}  // namespace

void KeepToolTurn(Instant now, const Lane& lane, std::vector<Bid>& bids) {
  int tools = 0;
  Amounts all{0};
  for (const Bid& bid : bids) {
    if (!BringsTool(bid)) continue;
    ++tools;
    all.memory_bytes += bid.memory_bytes;
    for (const auto& [name, count] : bid.items()) all.items[name] += count;
    if (bid.needs_share() && FitsBesideEarlier(bids, bid))
      --all.items[bid.batch().needs.amounts.shared];
  }
  if (tools == 0) return;
  const bool are_many = tools > kIdleBatchToolsMax;
  if (!are_many && Scarce(lane.offer.amounts, all).empty()) return;
  for (Bid& bid : bids) {
    bid.displaces_tool =
        BringsTool(bid) && (are_many || bid.memory_bytes > 0 || !bid.items().empty());
  }
  const auto keeper = std::ranges::find_if(bids, [now](const Bid& bid) {
    return bid.displaces_tool && bid.fits() && bid.shares->tool_turn.Lasts(now) &&
           IsBelowItsTurn(bid);
  });
  if (keeper == bids.end()) return;
  std::erase_if(bids, [first = *keeper](const Bid& bid) {
    return bid.displaces_tool && bid.shares != first.shares && !Outranks(bid, first);
  });
}

}  // namespace fanmill::ventilator
