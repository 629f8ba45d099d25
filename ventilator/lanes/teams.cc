#include "ventilator/lanes/teams.h"

#include "ventilator/lanes/shares.h"

namespace fanmill::ventilator {
namespace {

// The owner has won a whole item, so a new team gets this time to fill its seats.
constexpr Duration kTeamFillTime = Millis(250);

}  // namespace

bool Team::Matches(const BatchShares& batch) const {
  const Amounts& task = batch.batch->needs.amounts;
  return owner == batch.owner && seats == task.shares && resource == task.shared;
}

Team& TeamOf(Lane& lane, const Chunk& chunk) {
  const BatchShares& batch = *lane.windows.Find(chunk.batch)->shares;
  for (Team& team : lane.teams) {
    if (team.number == chunk.team && team.Matches(batch)) return team;
  }
  const Amounts& task = batch.batch->needs.amounts;
  Team& team = lane.teams.emplace_back(Team{chunk.team, batch.owner, task.shared, task.shares});
  team.fills_until = chunk.sent + kTeamFillTime;
  return team;
}

void CountMembers(Lane& lane, const Chunk& chunk, uint64_t unfinished) {
  Team& team = TeamOf(lane, chunk);
  team.members = team.members + unfinished - chunk.unfinished;
  team.joined = std::max(team.joined, chunk.sent);
  if (unfinished < chunk.unfinished) team.fills_until = {};
}

void LearnTeamItems(Lane& lane) {
  for (const Lane::Running& task : lane.running) {
    const Chunk* chunk = lane.ChunkOf(task);
    if (chunk == nullptr || chunk->team == 0) continue;
    Team& team = TeamOf(lane, *chunk);
    if (task.items == team.item) continue;
    for (const std::string& label : ParseLabels(task.items)) {
      if (label == team.item || !label.starts_with(ItemLabel(team.resource, ""))) continue;
      team.item = label;
      lane.unsold_until = {};  // A task that avoids other items may join now.
    }
  }
}

}  // namespace fanmill::ventilator
