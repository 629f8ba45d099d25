#include "ventilator/lanes/acks.h"

#include <map>
#include <tuple>

namespace fanmill::ventilator {
namespace {

// Ends tasks by one message of the sink, which outlives it.
class TaskEnder {
 public:
  TaskEnder(Instant now, Mill& mill, Lanes& lanes) : now_(now), mill_(mill), lanes_(lanes) {}

  void AddFailure(const pb::AttemptFailure& f) {
    failures_.emplace(Attempt(f.batch(), f.task(), ChunkEpoch(ChunkId(f.epoch(), 0)), f.attempt()),
                      &f);
  }

  const pb::AttemptFailure* FailureOf(const Chunk& chunk, uint64_t index) const {
    if (failures_.empty()) return nullptr;
    const auto found = failures_.find(
        {chunk.batch, chunk.tasks[index], ChunkEpoch(chunk.id), chunk.attempt(index)});
    return found == failures_.end() ? nullptr : found->second;
  }

  void EndWhole(Lane& lane, Chunks::iterator at) {
    Chunk& chunk = at->second;
    Batch& batch = *mill_.Find(chunk.batch);
    if (failures_.empty() && chunk.tasks.contiguous() && chunk.attempts.empty()) {
      batch.EndOk(chunk.tasks[0], chunk.tasks[0] + chunk.tasks.size());
    } else {
      for (uint64_t index = 0; index < chunk.tasks.size(); ++index) EndIndex(lane, chunk, index);
    }
    lane.acked_chunk_sent = chunk.sent;
    lanes_.Remove(lane, at);
  }

  void EndPart(Lane& lane, Chunks::iterator at, const pb::TaskSet& tasks) {
    Chunk& chunk = at->second;
    const uint64_t live = chunk.live();
    uint64_t index = 0;  // results come mostly in the chunk's order
    ForEachTask(tasks, [&](uint64_t, uint64_t task) {
      for (uint64_t looked = 0; looked < chunk.tasks.size(); ++looked, ++index) {
        if (index >= chunk.tasks.size()) index = 0;
        if (chunk.tasks[index] == task) return EndIndex(lane, chunk, index);
      }
      mill_.Count("stray_ack");
    });
    if (chunk.live() < live) lane.acked_chunk_sent = chunk.sent;
    lanes_.RemoveIfEmpty(lane, at);
    lanes_.MarkHungry(lane);
  }

  void EndIndex(Lane& lane, Chunk& chunk, uint64_t index) {
    const uint64_t task = chunk.tasks[index];
    if (const pb::AttemptFailure* failure = FailureOf(chunk, index)) {
      mill_.Count("R62");
      return FailIndex(lane, chunk, index, *failure);
    }
    Batch& batch = *mill_.Find(chunk.batch);
    if (!batch.copies.suspects().empty()) batch.copies.OnResult(task, chunk.id);
    batch.EndOk(task, task + 1);
    chunk.gone.Add(index);
  }

  void FailIndex(Lane& lane, Chunk& chunk, uint64_t index, const pb::AttemptFailure& failure) {
    chunk.spent.Add(index);
    if (chunk.gone.Contains(index)) return;
    Batch& batch = *mill_.Find(chunk.batch);
    if (failure.status() != pb::NOT_STARTED) batch.copies.OnResult(failure.task(), chunk.id);
    batch.troubles.JudgeKill(failure, chunk.memory_bytes, lane.offer.amounts.memory_bytes);
    const Loss loss = batch.JudgeFailure(now_, lane.host, failure);
    if (loss == Loss::kElsewhere) mill_.Count("R114");
    if (loss != Loss::kOutgrown && !failure.items().empty() &&
        batch.states.IsHeld(failure.task())) {
      mill_.Count("R201");
      batch.items.OnFailure(now_, lane.incarnation, failure.items(),
                            batch.troubles.Tried(failure.task()));
    }
    lanes_.LoseIndex(now_, lane, chunk, index, loss);
  }

 private:
  using Attempt = std::tuple<uint32_t, uint64_t, uint64_t, uint32_t>;  // epoch as chunks have it

  const Instant now_;
  Mill& mill_;
  Lanes& lanes_;
  std::map<Attempt, const pb::AttemptFailure*> failures_;  // that the message names
};

}  // namespace

void ApplyAck(Instant now, Mill& mill, Lanes& lanes, const pb::Ack& ack) {
  TaskEnder ender(now, mill, lanes);
  for (const pb::AttemptFailure& failure : ack.failed()) {
    Batch* batch = mill.BatchOf(failure);
    if (batch == nullptr) continue;
    ender.AddFailure(failure);
    batch->AttemptFailed(failure);
    if (batch->waiting.AwaitsEnds()) mill.facts_news = true;
  }
  for (const uint64_t id : UnpackDeltas(ack.whole())) {
    Lane* lane = lanes.HolderOf(id);
    if (lane == nullptr) {
      mill.Count("stray_ack");  // the facts tell of its tasks
      continue;
    }
    ender.EndWhole(*lane, lane->chunks.find(id));
  }
  for (const pb::PartialAck& partial : ack.partial()) {
    Lane* lane = lanes.HolderOf(partial.chunk());
    if (lane == nullptr) {
      mill.Count("stray_ack");
      continue;
    }
    ender.EndPart(*lane, lane->chunks.find(partial.chunk()), partial.tasks());
  }
}

void Sweep(Instant now, Mill& mill, Lanes& lanes, Batch& batch,
           const std::vector<pb::AttemptFailure>& attempts) {
  TaskEnder ender(now, mill, lanes);
  for (const pb::AttemptFailure& failure : attempts) {
    ender.AddFailure(failure);
    batch.AttemptFailed(failure);
  }
  if (batch.waiting.AwaitsEnds()) mill.facts_news = true;
  for (const uint64_t token : lanes.LanesOf(batch.id)) {
    Lane& lane = *lanes.ByToken(token);
    for (auto it = lane.chunks.begin(); it != lane.chunks.end();) {
      Chunk& chunk = it->second;
      if (chunk.batch != batch.id) {
        ++it;
        continue;
      }
      for (uint64_t index = 0; index < chunk.tasks.size(); ++index) {
        if (chunk.gone.Contains(index)) continue;
        if (batch.states.IsTerminal(chunk.tasks[index])) {
          mill.Count("R70");
          chunk.gone.Add(index);
        } else if (const pb::AttemptFailure* failure = ender.FailureOf(chunk, index)) {
          mill.Count("R71");
          ender.FailIndex(lane, chunk, index, *failure);
        }
      }
      it = lanes.RemoveIfEmpty(lane, it);
    }
  }
}

void AddOverdue(Instant now, const Mill& mill, const Lanes& lanes, uint32_t batch,
                RangeSet& tasks) {
  for (const uint64_t token : lanes.LanesOf(batch)) {
    const Lane& lane = *lanes.ByToken(token);
    if (lane.finished_chunks == 0) continue;
    for (const auto& [id, chunk] : lane.chunks) {
      const bool overdue = chunk.batch == batch && chunk.finished &&
                           now >= After(chunk.finished_at, mill.options.facts_every);
      if (!overdue) continue;
      for (uint64_t index = 0; index < chunk.tasks.size(); ++index) {
        if (!chunk.gone.Contains(index) || chunk.late) tasks.Add(chunk.tasks[index]);
      }
    }
  }
}

}  // namespace fanmill::ventilator
