#include "ventilator/schedule/tool_turns.h"

#include <algorithm>

#include "lib/core/handlers.h"

namespace fanmill::ventilator {
namespace {

bool BringsTool(const Bid& bid) { return bid.batch().needs.handler == kToolHandler; }

}  // namespace

void KeepToolTurn(Instant now, const Lane& lane, std::vector<Bid>& bids) {
  int tools = 0;
  Amounts all{0};
  for (const Bid& bid : bids) {
    if (!BringsTool(bid)) continue;
    ++tools;
    all.memory_bytes += bid.memory_bytes;
    for (const auto& [name, count] : bid.items()) all.items[name] += count;
  }
  const bool are_many = tools > kIdleBatchToolsMax;
  if (!are_many && Scarce(lane.offer.amounts, all).empty()) return;
  for (Bid& bid : bids) {
    bid.displaces_tool =
        BringsTool(bid) && (are_many || bid.memory_bytes > 0 || !bid.items().empty());
  }
  const auto keeper = std::ranges::find_if(bids, [now](const Bid& bid) {
    return bid.displaces_tool && bid.fits() && bid.shares->tool_turn.Lasts(now) &&
           bid.shares->slots.Held() + kRoundingError < 1;
  });
  if (keeper == bids.end()) return;
  std::erase_if(bids, [first = *keeper](const Bid& bid) {
    return bid.displaces_tool && bid.shares != first.shares && !Outranks(bid, first);
  });
}

}  // namespace fanmill::ventilator
