#include "ventilator/schedule/turns.h"

#include <algorithm>
#include <string>
#include <tuple>

#include "lib/core/duration_text.h"

namespace fanmill::ventilator {
namespace {

constexpr Duration kLagKeptMin = Millis(250);

bool OnlyJoins(const Bid& bid) { return bid.team != nullptr && bid.items().size() == 1; }

}  // namespace

const Bid& Turns::Choose(Instant now, const Lane& lane, const LaneRoom& room,
                         const std::vector<Bid>& bids) {
  now_ = now;
  lane_slots_ = lane.slots;
  const auto priority = [](const Bid& bid) { return bid.batch().spec.priority(); };
  const bool has_foreground =
      std::ranges::any_of(bids, [&](const Bid& bid) { return priority(bid) >= 0; });
  owners_.clear();
  for (auto bid = bids.begin(); bid != bids.end();) {
    OwnerShares* const owner = bid->shares->owner;
    int32_t highest = priority(*bid);
    for (batches_.clear(); bid != bids.end() && bid->shares->owner == owner; ++bid) {
      if (priority(*bid) > highest) batches_.clear();
      highest = std::max(highest, priority(*bid));
      if (priority(*bid) == highest) batches_.emplace_back(&*bid, bid->shares);
    }
    if (highest >= 0 || !has_foreground) owners_.emplace_back(Decide(room, batches_), owner);
  }
  return *Decide(room, owners_);
}

const Bid* Turns::Decide(const LaneRoom& room, Entrants& entrants) {
  if (entrants.size() == 1) return entrants.front().bid;
  // Keeping room for a wide task idles slots. A holder of slots may cause that only if it stays
  // behind the others even with that task.
  const auto enter = [](Entrant& entrant, Share& share, double units) {
    const bool idles_slots = !entrant.bid->fits() && units > 1 && share.Units() > 0;
    entrant.share = &share;
    entrant.start = share.Units() + (idles_slots ? units : 0);
    entrant.finish = entrant.start + (idles_slots ? 1 : units);
  };
  Sharer& group = *entrants.front().sharer->group;
  const std::string* resource = nullptr;
  bool all_join = true;
  for_items_.clear();
  for (Entrant& entrant : entrants) {
    enter(entrant, entrant.sharer->slots, entrant.bid->slots);
    const auto& items = entrant.bid->items();
    if (items.empty()) continue;
    all_join = all_join && OnlyJoins(*entrant.bid);
    if (resource == nullptr) resource = &items.begin()->first;
    if (const auto needed = items.find(*resource); needed != items.end()) {
      Entrant& rival = for_items_.emplace_back(entrant);
      enter(rival, entrant.sharer->items[*resource], needed->second);
      if (!entrant.bid->Joins(*resource)) continue;
      // The batch bids for one more seat. The owner bids for an item that it has already.
      const bool is_owner = entrant.sharer != entrant.bid->shares;
      rival.start -= is_owner ? 1 : 0;
      rival.finish =
          rival.start + (is_owner ? 1 : 1 / static_cast<double>(entrant.bid->team->seats));
    }
  }
  if (resource != nullptr && !all_join) {
    const Entrant first = Compete(for_items_, group.items[*resource]);
    // Tasks with other items compete with the first by their slots.
    const auto has_other_items = [resource](const Entrant& other) {
      return !other.bid->items().empty() && !other.bid->items().contains(*resource);
    };
    const bool joins = OnlyJoins(*first.bid);
    const bool has_rivals = joins || std::ranges::any_of(entrants, has_other_items);
    // Tasks with items could fill the lane for ever. Only an entrant without any slot may object.
    std::erase_if(entrants, [&](const Entrant& other) {
      if (has_other_items(other) || (joins && other.bid->items().empty())) return false;
      return !other.bid->items().empty() || other.start > 0 ||
             room.LeavesRoom(*first.bid, *other.bid);
    });
    Entrant& entrant = entrants.emplace_back(first.bid, first.sharer);
    entrant.share = &first.sharer->slots;
    entrant.finish = first.bid->slots;
    if (has_rivals) enter(entrant, first.sharer->slots, first.bid->slots);
  }
  return Compete(entrants, group.slots).bid;
}

Turns::Entrant Turns::Compete(Entrants& entrants, Share& group) const {
  if (entrants.size() == 1) return entrants.front();
  const size_t members = entrants.size();
  const double first_finish = std::ranges::min(entrants, {}, &Entrant::finish).finish;
  std::erase_if(entrants, [&](const Entrant& entrant) {
    return entrant.start + kRoundingError >= first_finish;
  });
  // An entrant catches up on one task of its rivals, not on all the time in which it had less.
  double most = 0;
  Duration lag_kept = kLagKeptMin;
  for (const Entrant& entrant : entrants) {
    most = std::max(most, entrant.share->Used(now_));
    lag_kept = std::max(lag_kept, entrant.bid->shares->owner->longest_task);
  }
  const double least = most - InSeconds(lag_kept) * lane_slots_;
  for (const Entrant& entrant : entrants) entrant.share->RaiseUsed(now_, least);
  const Entrant winner = std::ranges::min(entrants, {}, [this](const Entrant& entrant) {
    const Batch& batch = entrant.bid->batch();
    return std::tuple(entrant.share->Used(now_), batch.last_turn, batch.id);
  });
  group.AdvanceEvenUse(now_, members, winner.share->Used(now_));
  return winner;
}

}  // namespace fanmill::ventilator
