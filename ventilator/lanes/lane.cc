#include "ventilator/lanes/lane.h"

#include <algorithm>
#include <utility>

#include "lib/core/check.h"
#include "lib/core/printable.h"
#include "lib/core/range_algebra.h"

namespace fanmill::ventilator {

RangeSet Chunk::IndexesOf(const RangeSet& wanted) const {
  RangeSet indexes;
  if (tasks.contiguous()) {
    const uint64_t base = tasks[0];
    ForEachRun(wanted, base, base + tasks.size(),
               [&](uint64_t begin, uint64_t end) { indexes.Add(begin - base, end - base); });
    return indexes;
  }
  for (uint64_t index = 0; index < tasks.size(); ++index) {
    if (wanted.Contains(tasks[index])) indexes.Add(index);
  }
  return indexes;
}

std::string WorkerText(const Lane& lane) {
  const std::string host = lane.host == lane.name ? "" : " on " + Printable(lane.host, 64);
  return "worker " + Printable(lane.name, 64) + host;
}

const pb::Backlog* Lane::BacklogOf(uint32_t batch) const {
  const auto found = std::ranges::find(results.backlogs(), batch, &pb::Backlog::batch);
  return found == results.backlogs().end() ? nullptr : &*found;
}

uint64_t Lane::TasksAllowed(uint32_t batch) const {
  const pb::Backlog* const backlog = BacklogOf(batch);
  if (backlog == nullptr || !backlog->has_tasks_max()) return UINT64_MAX;
  return backlog->tasks_max() - std::min(backlog->tasks_max(), windows.Unfinished(batch));
}

// On a full link, one connection may stand still while another one moves. R50
Instant Lane::LeaseEnd(Duration lease) const {
  const Instant silent_since = std::clamp(moved, asked, After(asked, kDeadPathLeases * lease));
  return std::max(After(silent_since, lease + grace), After(asked, patience));
}

// A task can kill its job, including the guardians, before any report names it. R218
std::set<std::pair<uint64_t, uint64_t>> Lane::PresumedRunning() const {
  std::set<std::pair<uint64_t, uint64_t>> tasks;
  uint64_t busy = 0;
  for (const Running& task : running) {
    tasks.emplace(task.chunk, task.index);
    if (const Chunk* chunk = ChunkOf(task)) busy += windows.CpusOf(chunk->batch);
  }
  if (!is_job || draining) return tasks;
  for (const auto& [id, chunk] : chunks) {
    if (chunk.finished || chunk.doubted) continue;
    const uint64_t width = windows.CpusOf(chunk.batch);
    for (uint64_t index = 0; index < chunk.tasks.size() && busy + width <= slots; ++index) {
      if (!chunk.gone.Contains(index) && tasks.emplace(id, index).second) busy += width;
    }
  }
  return tasks;
}

const Chunk* Lane::ChunkOf(const Running& task) const {
  const auto found = chunks.find(task.chunk);
  if (found == chunks.end()) return nullptr;
  const Chunk& chunk = found->second;
  const bool is_held = task.index < chunk.tasks.size() && !chunk.gone.Contains(task.index);
  return is_held && !chunk.finished ? &chunk : nullptr;
}

uint64_t Lane::Unstarted(uint32_t batch) const {
  uint64_t left = windows.Unfinished(batch);
  for (auto task = running.begin(); task != running.end() && left > 0; ++task) {
    const Chunk* chunk = ChunkOf(*task);
    if (chunk != nullptr && chunk->batch == batch) --left;
  }
  return left;
}

// After a return to an older state, an adopted chunk may have a higher id than all new ones. R217
uint64_t Lane::DurableThrough() const {
  return chunks.empty() ? sent_through : std::min(sent_through, chunks.begin()->first - 1);
}

Chunk& Lane::Add(Chunk chunk) {
  const size_t before = chunks.size();
  const auto entry = chunks.emplace_hint(chunks.end(), chunk.id, std::move(chunk));
  FANMILL_CHECK(chunks.size() > before, "a chunk id is used once");
  ++windows.Find(entry->second.batch)->chunks;
  SetUnfinished(entry->second, std::exchange(entry->second.unfinished, 0));
  finished_chunks += entry->second.finished ? 1 : 0;
  undurable_bytes += entry->second.bytes;
  return entry->second;
}

void Lane::SetUnfinished(Chunk& chunk, uint64_t now_unfinished) {
  const uint64_t change = now_unfinished - chunk.unfinished;  // A decrease wraps around.
  if (change == 0) return;
  is_full = false;
  BatchWindows::Window& window = *windows.Find(chunk.batch);
  unfinished += change;
  cpus += change * window.cpus;
  window.unfinished += change;
  window.memory_bytes += change * chunk.memory_bytes;
  if (chunk.team != 0) CountMembers(*this, chunk, now_unfinished);
  chunk.unfinished = now_unfinished;
}

void Lane::Finish(Chunk& chunk, Instant now) {
  SetUnfinished(chunk, 0);
  if (chunk.finished) return;
  ++finished_chunks;
  chunk.finished = true;
  chunk.finished_at = now;
}

Chunks::iterator Lane::Remove(Chunks::iterator chunk) {
  SetUnfinished(chunk->second, 0);
  --windows.Find(chunk->second.batch)->chunks;
  finished_chunks -= chunk->second.finished ? 1 : 0;
  undurable_bytes -= chunk->second.bytes;
  flow->Withdraw(chunk->first);
  return chunks.erase(chunk);
}

void Lane::CheckInvariants() const {
  uint64_t tasks = 0;
  uint64_t bytes = 0;
  uint64_t finished = 0;
  std::map<uint32_t, uint64_t> by_batch;
  std::map<uint64_t, uint64_t> by_team;
  for (const auto& [id, chunk] : chunks) {
    FANMILL_CHECK(id == chunk.id && chunk.unfinished <= chunk.tasks.size());
    FANMILL_CHECK(chunk.live() > 0 || chunk.late, "an empty chunk must be removed");
    tasks += chunk.unfinished;
    bytes += chunk.bytes;
    finished += chunk.finished ? 1 : 0;
    by_batch[chunk.batch] += chunk.unfinished;
    if (chunk.team != 0) by_team[chunk.team] += chunk.unfinished;
  }
  for (const Team& team : teams) by_team[team.number] -= team.members;
  for (const auto& [team, rest] : by_team) FANMILL_CHECK(rest == 0, "a team counts its chunks");
  for (const auto& [batch, sum] : by_batch) FANMILL_CHECK(windows.Unfinished(batch) == sum);
  FANMILL_CHECK(tasks == unfinished && bytes == undurable_bytes && finished == finished_chunks,
                "the sums must match the chunks");  // R24
}

}  // namespace fanmill::ventilator
