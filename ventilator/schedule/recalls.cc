#include "ventilator/schedule/recalls.h"

#include <algorithm>

#include "ventilator/schedule/bids.h"
#include "ventilator/schedule/chunk_maker.h"

namespace fanmill::ventilator {
namespace {

// Less unstarted work than this is done sooner than it is moved.
constexpr uint64_t kRecallWorthNs = 1'000'000;

bool MayRun(Instant now, const Lane& lane, const Batch& batch) {
  return Suits(lane.offer, batch.needs) && TasksAllowed(now, lane, batch) > 0;
}

// The last task that the chunk still holds: a recall returns it first.
uint64_t LastTask(const Chunk& chunk) {
  uint64_t index = chunk.tasks.size() - 1;
  while (index > 0 && chunk.gone.Contains(index)) --index;
  return chunk.tasks[index];
}

}  // namespace

bool TakesMoreSoon(const Mill& mill, const Lane& lane) {
  if (!lane.IsFed() || mill.sink_room == 0 || mill.IsLeaving(lane.number)) return false;
  if (lane.chunks.size() != 1) return true;
  const Chunk& only = lane.chunks.begin()->second;
  const Batch* batch = mill.Find(only.batch);
  if (only.tasks.size() != 1 || batch == nullptr || !batch->troubles.RunsAlone(only.tasks[0]))
    return true;
  // R54: The task may wait for a batch that needs this lane.
  return std::ranges::any_of(mill.active, [&only](const auto& entry) {
    return entry.second->spec.caller() == only.batch && HasTasksToStart(*entry.second);
  });
}

void Recalls::RecallFrom(const std::string& host, uint32_t batch, Outbox& outbox) {
  for (const uint64_t token : lanes_.LanesOf(batch)) {
    const Lane& lane = *lanes_.ByToken(token);
    if (lane.host != host || lane.windows.Unfinished(batch) == 0) continue;
    Recall(lane, batch, lane.unfinished, outbox);
  }
}

// Looks at all lanes: only while the last tasks of a batch are out, and not for every word of them.
void Recalls::RecallForIdle(Instant now, Outbox& outbox) {
  due_ = kNever;
  const auto ends = [](const auto& entry) {
    return entry.second->states.held() > 0 && !entry.second->HasWork();
  };
  if (std::ranges::none_of(mill_.active, ends)) return;
  const Instant soonest = After(recalled_, mill_.options.recall_every);
  if (now < soonest) {
    due_ = soonest;
    return;
  }
  recalled_ = now;
  const Lane* busiest = nullptr;
  uint64_t most = 0;
  for (const auto& [token, lane] : lanes_.all()) {
    const uint64_t unstarted = lane.cpus > lane.slots ? lane.cpus - lane.slots : 0;
    if (lane.ready && !lane.HasUnsent() && unstarted > most) {
      busiest = &lane;
      most = unstarted;
    }
  }
  if (busiest == nullptr) return;
  const auto can_help = [&](const Lane& lane) {
    return std::ranges::any_of(busiest->windows.all(), [&](const BatchWindows::Window& window) {
      const Batch& batch = *window.shares->batch;
      return !GoesOneByOne(batch) && !batch.HasWork() && MayRun(now, lane, batch);
    });
  };
  const Lane* idle = nullptr;
  for (const auto& [token, lane] : lanes_.all()) {
    if (lane.IsIdle() && (idle == nullptr || lane.cpus < idle->cpus) && TakesMore(mill_, lane) &&
        lane.reservations.empty() && can_help(lane)) {
      idle = &lane;
    }
  }
  if (idle == nullptr) return;
  for (auto it = busiest->chunks.rbegin(); it != busiest->chunks.rend(); ++it) {
    Batch* batch = mill_.Find(it->second.batch);
    if (it->second.unfinished == 0 || GoesOneByOne(*batch) || !MayRun(now, *idle, *batch)) continue;
    const uint64_t last = LastTask(it->second);
    // The task would only come back here.
    if (!batch->waiting.MayRunOn(now, idle->host, last) || !HasTime(now, *idle, *batch, last)) {
      continue;
    }
    const uint64_t cost = batch->costs.CostNs(last);
    const uint64_t share = (most + 1) / 2;
    if (batch->HasWork() || (cost != 0 && cost < kRecallWorthNs && share * cost < kRecallWorthNs)) {
      continue;
    }
    return Recall(*busiest, batch->id, share, outbox);
  }
}

void Recalls::Recall(const Lane& lane, uint32_t batch, uint64_t tasks, Outbox& outbox) {
  mill_.Count("R44");
  leases_.Recall(lane, batch, tasks, outbox);
}

}  // namespace fanmill::ventilator
