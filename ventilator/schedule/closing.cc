#include "ventilator/schedule/closing.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

namespace fanmill::ventilator {
namespace {

// A team lingers if its newest member has run for so many run times of its owner's recent tasks.
constexpr int64_t kRunsUntilLingering = 2;
constexpr Duration kMemberRunMin = Millis(250);  // A shorter task counts as this.

bool Lingers(Instant now, const Team& team) {
  const Duration run = team.owner->longest_task;
  return run > Duration{0} &&
         (now - team.joined) / kRunsUntilLingering >= std::max(run, kMemberRunMin);
}

// Returns the number of items that closed teams will soon free for the batch.
uint64_t ItemsComing(Instant now, const Lane& lane, uint32_t batch, const std::string& resource) {
  return static_cast<uint64_t>(std::ranges::count_if(lane.teams, [&](const Team& team) {
    return team.closed_for == batch && team.resource == resource && !Lingers(now, team);
  }));
}

// The owner with the most items gives up its smallest team first.
std::pair<double, uint64_t> ClosingOrder(const Team& team) {
  return {-team.owner->items.at(team.resource).Held(), team.members};
}

const Team* NextToClose(Instant now, const Lane& lane, const LaneRoom& room, const Bid& first,
                        const std::vector<Bid>& bids) {
  const uint32_t batch = first.batch().id;
  const Team* next = nullptr;
  for (const Bid& bid : bids) {
    if (!MayClose(now, room, first, bid) || bid.team->closed_for == batch) continue;
    const std::string& resource = bid.team->resource;
    if (ItemsComing(now, lane, batch, resource) >= room.MissingItems(first, resource)) continue;
    if (next == nullptr || ClosingOrder(*bid.team) < ClosingOrder(*next)) next = bid.team;
  }
  return next;
}

}  // namespace

bool CloseTeams(Instant now, Lane& lane, const LaneRoom& room, const Bid& first,
                std::vector<Bid>& bids) {
  const uint32_t batch = first.batch().id;
  for (Team& team : lane.teams) {
    if (team.closed_for == batch && room.MissingItems(first, team.resource) == 0) {
      team.closed_for = 0;
    }
  }
  for (bool has_closed = false;; has_closed = true) {
    for (Bid& bid : bids) room.ChooseTeam(now, bid);
    const Team* next = NextToClose(now, lane, room, first, bids);
    if (next == nullptr) return has_closed;
    lane.teams[static_cast<size_t>(next - lane.teams.data())].closed_for = batch;
  }
}

}  // namespace fanmill::ventilator
