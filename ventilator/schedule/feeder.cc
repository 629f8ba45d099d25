#include "ventilator/schedule/feeder.h"

#include <algorithm>

#include "ventilator/schedule/chunk_maker.h"
#include "ventilator/schedule/turns.h"

namespace fanmill::ventilator {
namespace {

// Less unstarted work than this is done sooner than it is moved.
constexpr uint64_t kRecallWorthNs = 1'000'000;

bool MayRun(Instant now, const Lane& lane, const Batch& batch) {
  return Suits(lane.offer, batch.needs) && batch.hosts.Share(now, lane.host) > 0;
}

// The last task that the chunk still holds: a recall returns it first.
uint64_t LastTask(const Chunk& chunk) {
  uint64_t index = chunk.tasks.size() - 1;
  while (index > 0 && chunk.gone.Contains(index)) --index;
  return chunk.tasks[index];
}

}  // namespace

bool Feeder::Feed(Instant now, Outbox& outbox) {
  std::vector<uint64_t> hungry = lanes_.TakeHungry();
  if (!mill_.feed_all && hungry.empty() && now < NextDeadline()) return false;
  EndWaits(now, outbox);
  ReleaseLane(now);
  if (std::exchange(mill_.feed_all, false)) {
    FeedAll(now, outbox);
  } else {
    std::ranges::sort(hungry);
    hungry.erase(std::unique(hungry.begin(), hungry.end()), hungry.end());
    for (const uint64_t token : hungry) {
      if (Lane* lane = lanes_.ByToken(token)) FeedFull(now, *lane, outbox);
    }
  }
  ReserveLane(now);
  TellWhyIdle(now, outbox);
  RecallForIdle(now, outbox);
  return true;
}

void Feeder::FeedFull(Instant now, Lane& lane, Outbox& outbox) {
  while (FeedOnce(now, lane, outbox)) {
  }
}

// Chunk by chunk in turns, so that few tasks spread over many lanes; idle slots come first.
void Feeder::FeedAll(Instant now, Outbox& outbox) {
  for (const bool idle_only : {true, false}) {
    for (bool more = true; more;) {
      more = false;
      for (auto& [token, lane] : lanes_.all()) {
        if (idle_only && !lane.IsIdle()) continue;
        more = FeedOnce(now, lane, outbox) || more;
      }
    }
  }
}

bool Feeder::MayHandOut(const Lane& lane) {
  if (mill_.sink_room == 0) mill_.Count("R65");
  return lane.IsFed() && mill_.sink_room > 0 && !mill_.IsLeaving(lane.number);  // R23, R65
}

// R54: nothing beside what runs alone, and nothing on a lane that must become empty for it.
bool Feeder::TakesMore(const Lane& lane) {
  if (!MayHandOut(lane)) return false;
  if (lane.token == reserved_) return lane.chunks.empty();
  if (lane.chunks.size() != 1) return true;
  const Chunk& only = lane.chunks.begin()->second;
  const Batch* batch = mill_.Find(only.batch);
  return only.tasks.size() != 1 || batch == nullptr || !batch->troubles.RunsAlone(only.tasks[0]);
}

// Returns true if the batch has tasks that the lane may get, now or once the frontier has moved.
bool Feeder::Wants(Instant now, const Lane& lane, Batch& batch) {
  const bool awaits_frontier = batch.AwaitsFrontier() && !batch.copies.AwaitsSink();
  if (!batch.HasWork() && !awaits_frontier) return false;  // R91
  if (lane.token == reserved_) {
    const auto [lonely, end] = batch.waiting.PeekLonely(now, lane.host);
    if (lonely == end) return false;
  }
  if (MayRun(now, lane, batch)) return true;
  mill_.Count(Suits(lane.offer, batch.needs) ? "R116" : "R94");
  return false;
}

// The lane waits for the batch whose turn it is. If the next batch could fill the room meanwhile,
// short tasks would never leave a whole place for a long one.
bool Feeder::FeedOnce(Instant now, Lane& lane, Outbox& outbox) {
  if (!TakesMore(lane)) return false;
  rivals_.clear();
  for (const auto& [id, batch] : mill_.batches) {
    if (Wants(now, lane, *batch)) rivals_.push_back(batch.get());
  }
  SortByTurn(lane, rivals_);
  for (size_t turn = 0; turn < rivals_.size(); ++turn) {
    Batch& batch = *rivals_[turn];
    lane.windows.SetRivals(rivals_.size() - turn);
    if (!batch.HasWork()) return false;  // R151: the frontier moves when a slot is idle.
    pb::TaskChunk tasks;
    auto [chunk, tasks_per_place, lacks_room] =
        MakeChunk(now, batch, lane, lanes_.ready_slots(), tasks);
    if (lacks_room) {
      mill_.Count("R24");
      return false;
    }
    if (!chunk.has_value()) continue;
    lane.windows.OnTurn(batch.id, tasks_per_place);
    batch.hosts.OnSent(now, lane.host);
    chunk->id = ChunkId(mill_.options.epoch, ++chunks_);
    batch.last_turn = {now, chunk->id};
    tasks.set_chunk(chunk->id);
    pb::Envelope envelope = mill_.NewEnvelope();
    envelope.mutable_tasks()->Swap(&tasks);
    lanes_.Send(now, lane, *std::move(chunk), std::move(envelope), outbox);
    if (lane.token == reserved_) reserved_ = 0;
    return true;
  }
  return false;
}

uint64_t Feeder::IdleSlots(Instant now, const Batch& batch) {
  uint64_t slots = 0;
  for (const auto& [token, lane] : lanes_.all()) slots += IdleSlotsOn(now, lane, batch);
  return slots;
}

uint64_t Feeder::IdleSlotsOn(Instant now, const Lane& lane, const Batch& batch) {
  const bool takes_tasks =
      lane.IsIdle() && lane.token != reserved_ && TakesMore(lane) && Suits(lane.offer, batch.needs);
  if (!takes_tasks || batch.copies.AwaitsSink()) return 0;
  return std::min(lane.slots - lane.unfinished, batch.hosts.Share(now, lane.host));
}

// Whether something that must run alone could run there, once it is empty.
bool Feeder::WaitsForLonely(Instant now, const Lane& lane) {
  return MayHandOut(lane) && std::ranges::any_of(mill_.batches, [&](const auto& entry) {
           Batch& batch = *entry.second;
           const bool has_lonely = batch.waiting.HasLonely() && batch.HasWork();
           if (!has_lonely || !MayRun(now, lane, batch)) return false;
           const auto [lonely, end] = batch.waiting.PeekLonely(now, lane.host);
           return lonely != end;
         });
}

void Feeder::ReleaseLane(Instant now) {
  if (reserved_ == 0) return;
  const Lane* lane = lanes_.ByToken(reserved_);
  if (lane != nullptr && WaitsForLonely(now, *lane)) return;
  reserved_ = 0;
  mill_.feed_all = true;
}

// After a feed: what must run alone still waits only if no lane that may run it is empty. The one
// with the least to do will be so first.
void Feeder::ReserveLane(Instant now) {
  const bool lonely = std::ranges::any_of(
      mill_.batches, [](const auto& entry) { return entry.second->waiting.HasLonely(); });
  if (!lonely || reserved_ != 0) return;
  const Lane* least = nullptr;
  for (const auto& [token, lane] : lanes_.all()) {
    const bool less = least == nullptr || lane.unfinished < least->unfinished;
    if (less && TakesMore(lane) && WaitsForLonely(now, lane)) least = &lane;
  }
  if (least == nullptr) return;
  mill_.Count("lane_reserved");
  reserved_ = least->token;
}

void Feeder::EndWaits(Instant now, Outbox& outbox) {
  for (const auto& [id, batch] : mill_.batches) {
    if (batch->waiting.EndBackOff(now)) mill_.feed_all = true;  // R108
    for (const std::string& notice : batch->hosts.TakeNotices()) {
      mill_.notices.push_back("batch " + std::to_string(id) + ": " + notice);
      mill_.member.News(now);  // `fanmill status` shows it
    }
    if (!batch->hosts.Advance(now)) continue;
    mill_.feed_all = true;
    for (const std::string& host : batch->hosts.TakeSetAside()) {
      if (batch->hosts.Share(now, host) == 0) RecallFrom(host, id, outbox);
    }
  }
}

// R116: the tasks that wait there go to other hosts.
void Feeder::RecallFrom(const std::string& host, uint32_t batch, Outbox& outbox) {
  for (auto& [token, lane] : lanes_.all()) {
    const bool waits = lane.host == host && std::ranges::any_of(lane.chunks, [&](const auto& each) {
                         return each.second.batch == batch && each.second.unfinished > 0;
                       });
    if (waits) Recall(lane, batch, lane.unfinished, outbox);
  }
}

void Feeder::TellWhyIdle(Instant now, Outbox& outbox) {
  RangeSet dry;
  RangeSet backing_off;
  waits_due_ = kNever;
  for (const auto& [id, batch] : mill_.batches) {
    waits_due_ = std::min({waits_due_, batch->waiting.back_off().due(), batch->hosts.due()});
    if (!batch->life.IsRunning()) continue;
    if (batch->IsDry()) dry.Add(id);
    if (batch->IsBackingOff()) backing_off.Add(id);
  }
  leases_.TellWhyIdle(now, dry, backing_off, outbox);
}

// Looks at all lanes: only while the last tasks of a batch are out, and not for every word of them.
void Feeder::RecallForIdle(Instant now, Outbox& outbox) {
  recall_due_ = kNever;
  const auto ends = [](const auto& entry) {
    return entry.second->states.held() > 0 && !entry.second->HasWork();
  };
  if (std::ranges::none_of(mill_.batches, ends)) return;
  const Instant soonest = After(recalled_, mill_.options.recall_every);
  if (now < soonest) {
    recall_due_ = soonest;
    return;
  }
  recalled_ = now;
  const auto can_help = [&](const Lane& lane) {
    return std::ranges::any_of(mill_.batches, [&](const auto& entry) {
      return ends(entry) && MayRun(now, lane, *entry.second);
    });
  };
  const Lane* idle = nullptr;
  Lane* busiest = nullptr;
  uint64_t most = 0;
  for (auto& [token, lane] : lanes_.all()) {
    if (TakesMore(lane) && lane.token != reserved_ && lane.IsIdle() &&
        (idle == nullptr || lane.unfinished < idle->unfinished) && can_help(lane)) {
      idle = &lane;
    }
    const uint64_t unstarted = lane.unfinished > lane.slots ? lane.unfinished - lane.slots : 0;
    if (lane.ready && unstarted > most) {
      busiest = &lane;
      most = unstarted;
    }
  }
  if (idle == nullptr || busiest == nullptr || idle == busiest) return;
  for (auto it = busiest->chunks.rbegin(); it != busiest->chunks.rend(); ++it) {
    Batch* batch = mill_.Find(it->second.batch);
    if (it->second.unfinished == 0 || !MayRun(now, *idle, *batch)) continue;
    const uint64_t last = LastTask(it->second);
    if (!batch->waiting.MayRunOn(now, idle->host, last)) continue;  // it would only come back here
    const uint64_t cost = batch->costs.CostNs(last);
    const uint64_t share = (most + 1) / 2;
    if (batch->HasWork() || (cost != 0 && share * cost < kRecallWorthNs)) continue;
    return Recall(*busiest, batch->id, share, outbox);
  }
}

void Feeder::Recall(const Lane& lane, uint32_t batch, uint64_t tasks, Outbox& outbox) {
  mill_.Count("R44");
  leases_.Recall(lane, batch, tasks, outbox);
}

}  // namespace fanmill::ventilator
