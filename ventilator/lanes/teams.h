// A team is up to N tasks on one lane that use one item together. They have one owner, and each
// needs 1/N of the item. This file counts the members. schedule/bids.h chooses the team of a task,
// and schedule/closing.h ends teams. R240
#ifndef FANMILL_VENTILATOR_LANES_TEAMS_H_
#define FANMILL_VENTILATOR_LANES_TEAMS_H_

#include <algorithm>
#include <cstdint>
#include <string>

#include "lib/core/instant.h"
#include "lib/core/items_text.h"

namespace fanmill::ventilator {

struct BatchShares;
struct Chunk;
struct Lane;
struct OwnerShares;

struct Team {
  uint64_t number = 0;  // the chunk of its first member
  OwnerShares* owner = nullptr;
  std::string resource;
  uint64_t seats = 0;
  uint64_t members = 0;      // A team without members lasts only until Shares::Recount.
  uint64_t counted = 0;      // Shares knows of so many members.
  Instant joined{};          // Its newest member was sent then.
  Instant fills_until{};     // Tasks join it without a contest until then. R241
  uint32_t closed_for = 0;   // The reservation of this batch waits for its item. R241
  std::string item = {};     // such as "gpu=1"; it is empty until a report has named it
  ItemLabels excluded = {};  // Its first member got none of these items. R201

  uint64_t FreeSeats() const { return FreeSeatsWith(members); }
  uint64_t FreeSeatsWith(uint64_t tasks) const {
    return tasks == 0 ? 0 : seats - std::min(seats, tasks);
  }
  // Returns true if the batch has the team's owner, and needs the same share.
  bool Matches(const BatchShares& batch) const;
};

// Returns the team of the chunk, and adds it if the lane lacks it. REQUIRES: the chunk names one.
Team& TeamOf(Lane& lane, const Chunk& chunk);
// Call this before the number of the chunk's unfinished tasks changes.
void CountMembers(Lane& lane, const Chunk& chunk, uint64_t unfinished);
// Takes the items of the teams from the lane's last report.
void LearnTeamItems(Lane& lane);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_TEAMS_H_
