#include "ventilator/lanes/reports.h"

#include <algorithm>

namespace fanmill::ventilator {
namespace {

constexpr Duration kDoubtAfter = Millis(300);

void AdoptTasks(Batch& batch, Chunk& chunk, bool known) {
  for (uint64_t index = 0; index < chunk.tasks.size(); ++index) {
    if (known && !chunk.gone.Contains(index)) {
      if (batch.states.IsTerminal(chunk.tasks[index])) chunk.gone.Add(index);
    } else if (batch.waiting.Adopt(chunk.tasks[index])) {
      chunk.gone.Remove(index);
    } else {
      chunk.gone.Add(index);
    }
  }
  chunk.late = chunk.live() == 0;  // others do them by now; still these results would count
}

}  // namespace

Row Reports::TakeOver(Instant now, Lane& lane, const pb::HeldChunk& held, Chunks& before) {
  Batch* batch = mill_.Find(held.batch());
  if (batch == nullptr || !batch->life.live() || lanes_.HolderOf(held.chunk()) != nullptr) {
    return Row::kDropDone;
  }
  const auto old = before.find(held.chunk());
  const bool known = old != before.end();
  if (known && old->second.batch != held.batch()) return Row::kDropDone;  // it contradicts itself
  Chunk chunk;
  if (known) {
    chunk = std::move(old->second);
    before.erase(old);
  } else {
    chunk.id = held.chunk();
    chunk.batch = held.batch();
    chunk.tasks = TaskList(held.tasks());
    chunk.attempts.assign(held.attempt().begin(), held.attempt().end());
    chunk.bytes = kResultBytesReckoned * chunk.tasks.size();
  }
  const Row row = JudgeHello(lanes_.AllTerminal(chunk), held.finished());
  if (row == Row::kDropDone) return row;
  AdoptTasks(*batch, chunk, known);
  chunk.finished = chunk.resent = row == Row::kResume;
  chunk.sent = chunk.finished_at = chunk.resent_at = now;
  chunk.unfinished = chunk.finished ? 0 : chunk.live();
  Chunk& here = lanes_.AddChunk(lane, std::move(chunk));
  TakeReturned(now, lane, here, held);
  lanes_.RemoveIfEmpty(lane, lane.chunks.find(held.chunk()));
  return row;
}

void Reports::OnReport(Instant now, PeerId from, uint64_t incarnation,
                       const pb::LeaseReport& report, Outbox& outbox) {
  Lane* lane = lanes_.ByIncarnation(incarnation);
  if (lane == nullptr) {
    pb::Envelope envelope = mill_.NewEnvelope();
    envelope.mutable_lease_reply()->set_unknown(true);
    outbox.Send(from, std::move(envelope));
    return mill_.Count("unknown_lane");
  }
  lanes_.Heard(now, from, *lane);
  lane->draining = report.draining();
  lanes_.CountHost(now, *lane);
  lane->spool_full = report.spool_room_bytes() == 0;
  const ReconcileTimes times{mill_.options.resend_after, mill_.options.lease, kDoubtAfter,
                             mill_.SinkIsSilent(now), mill_.sink_room == 0};
  const uint64_t unfinished = lane->unfinished;
  pb::Envelope envelope = leases_.Reply(*lane);
  pb::LeaseReply& reply = *envelope.mutable_lease_reply();
  TakeRunning(now, *lane, report, reply);
  for (const pb::HeldChunk& held : report.held()) {
    if (!held.finished()) lane->busy_with.Add(held.batch());
    const Row row = JudgeReported(now, *lane, held, times);
    mill_.Count(RuleOf(row));
    if (row != Row::kDropUnknown && row != Row::kResend) continue;
    pb::Verdict& verdict = *reply.add_verdicts();
    verdict.set_chunk(held.chunk());
    verdict.set_kind(row == Row::kResend ? pb::RESEND : pb::DROP);
  }
  JudgeUnreported(now, *lane, report, times);
  const bool has_orders = reply.verdicts_size() != 0 || reply.stop_size() != 0;
  if (lane->unfinished != unfinished || has_orders) lanes_.Changed(now, *lane);
  lanes_.MarkHungry(*lane);
  if (!has_orders && !report.paused() && report.sequence() != 0) return;
  reply.set_durable_through(lane->DurableThrough());
  reply.set_sequence(report.sequence());
  outbox.Send(from, std::move(envelope));
}

// Notes what runs there, and adds the copies that have to stop to the reply. R149
void Reports::TakeRunning(Instant now, Lane& lane, const pb::LeaseReport& report,
                          pb::LeaseReply& reply) {
  lane.running.clear();
  lane.busy_with.Clear();
  if (report.sequence() >= lane.awaited_report) lane.awaited_report = 0;
  for (const pb::RunningTask& task : report.running()) {
    const Instant since = now - Micros(static_cast<int64_t>(task.age_us()));
    lane.running.push_back({task.chunk(), task.index(), task.slot(), since});
    if (task.batch() == 0) continue;
    lane.busy_with.Add(task.batch());
    Batch* batch = mill_.Find(task.batch());
    if (batch != nullptr && !batch->life.closed()) {
      Copies& copies = batch->copies;
      copies.Note(task.task(), task.chunk(), since);
      if (copies.stage() != Copies::Stage::kNone) mill_.has_copies = true;
      const uint64_t later = copies.ReplacedBy(task.task(), task.chunk(), since);
      if (later == 0) continue;
      HandOver(lane, task, later);
    }
    mill_.Count("R149");
    *reply.add_stop() = task;
  }
}

// After a restart, the earlier copy may have been adopted. The later one then holds the task
// instead, so that no third one starts.
void Reports::HandOver(Lane& lane, const pb::RunningTask& earlier, uint64_t later) {
  const auto from = lane.chunks.find(earlier.chunk());
  const auto has_task = [&earlier](const Chunk& chunk, uint64_t index) {
    return chunk.batch == earlier.batch() && index < chunk.tasks.size() &&
           chunk.tasks[index] == earlier.task();
  };
  if (from == lane.chunks.end() || !has_task(from->second, earlier.index())) return;
  // The next attempt gets a higher number. A worker finds the processes of an attempt by it.
  if (Batch& batch = *mill_.Find(earlier.batch()); !batch.states.IsTerminal(earlier.task())) {
    batch.troubles.Used(earlier.task(), from->second.attempt(earlier.index()));
  }
  Lane* other = lanes_.HolderOf(later);
  if (other == nullptr || from->second.gone.Contains(earlier.index())) return;
  Chunk& to = other->chunks.at(later);
  for (const Lane::Running& running : other->running) {
    if (running.chunk != later || !has_task(to, running.index)) continue;
    from->second.gone.Add(earlier.index());
    to.gone.Remove(running.index);
    to.late = false;
  }
}

Row Reports::JudgeReported(Instant now, Lane& lane, const pb::HeldChunk& held,
                           const ReconcileTimes& times) {
  auto found = lane.chunks.find(held.chunk());
  if (found == lane.chunks.end()) return JudgeHeld(now, nullptr, times);
  Chunk& chunk = found->second;
  RangeSet unfinished;
  if (held.finished()) {
    lane.Finish(chunk, now);
  } else if (!held.has_unfinished()) {
    lane.SetUnfinished(chunk, chunk.tasks.size());
  } else if (RangeSet::Unpack(held.unfinished(), chunk.tasks.size(), &unfinished)) {
    lane.SetUnfinished(chunk, unfinished.size());
  }
  if (!held.finished()) {
    // Large outputs on their way out: the time to miss them begins when they are through, and that
    // is to be seen soon.
    if (chunk.finished) lanes_.Changed(now, lane);
    chunk.finished_at = chunk.resent_at = now;
  }
  TakeReturned(now, lane, chunk, held);
  lanes_.RemoveIfEmpty(lane, found);
  found = lane.chunks.find(held.chunk());
  Chunk* here = found == lane.chunks.end() ? nullptr : &found->second;
  const Row row = JudgeHeld(now, here, times);
  if (row == Row::kResend) {
    if (!here->resent || times.sink_is_full) here->resent_at = now;
    here->resent = true;
    here->finished_at = now;
  } else if (row == Row::kStuck) {
    StopFeeding(now, lane, *here);
  }
  return row;
}

void Reports::TakeReturned(Instant now, Lane& lane, Chunk& chunk,
                           const pb::HeldChunk& held) {  // R35
  RangeSet returned;
  RangeSet stopped;
  if (!held.has_returned()) return;
  if (!RangeSet::Unpack(held.returned(), chunk.tasks.size(), &returned) ||
      !RangeSet::Unpack(held.stopped(), chunk.tasks.size(), &stopped)) {
    return mill_.Count("bad_ranges");
  }
  const uint64_t before = chunk.live();
  for (const auto& [begin, end] : returned.ranges()) {
    for (uint64_t index = begin; index < end; ++index) {
      lanes_.LoseIndex(now, lane, chunk, index,
                       stopped.Contains(index) ? Loss::kStopped : Loss::kReturned);
    }
  }
  if (chunk.live() != before) mill_.Count("R35");
}

void Reports::JudgeUnreported(Instant now, Lane& lane, const pb::LeaseReport& report,
                              const ReconcileTimes& times) {
  std::vector<uint64_t> held;
  held.reserve(static_cast<size_t>(report.held_size()));
  for (const pb::HeldChunk& chunk : report.held()) held.push_back(chunk.chunk());
  std::ranges::sort(held);
  const uint64_t named_through = report.named_through() == 0 ? UINT64_MAX : report.named_through();
  for (auto it = lane.chunks.begin(); it != lane.chunks.end() && it->first <= named_through;) {
    Chunk& chunk = it->second;
    if (std::ranges::binary_search(held, chunk.id)) {
      ++it;
      continue;
    }
    const Row row = JudgeMissing(now, chunk, report.lane_through(), times);
    if (row == Row::kKeep) {
      ++it;
      continue;
    }
    mill_.Count(RuleOf(row));
    if (row == Row::kLostWithConnection) lanes_.Doubt(now, lane);
    lanes_.LoseAll(now, lane, chunk, Loss::kLost);
    it = lanes_.Remove(lane, it);
  }
}

// R32: its results go nowhere, and it gets no more before a probe came through where they do not.
// Others do these tasks; should the results come after all, they count.
void Reports::StopFeeding(Instant now, Lane& lane, Chunk& chunk) {
  lanes_.Doubt(now, lane);
  chunk.late = true;
  lanes_.LoseAll(now, lane, chunk, Loss::kLost);
}

void Reports::OnFinished(Instant now, PeerId from, uint64_t incarnation,
                         const pb::Finished& finished) {
  Lane* lane = lanes_.ByIncarnation(incarnation);
  if (lane == nullptr) return mill_.Count("unknown_lane");
  lanes_.Heard(now, from, *lane);
  lanes_.Changed(now, *lane);
  for (const uint64_t id : UnpackDeltas(finished.chunks())) {
    const auto found = lane->chunks.find(id);
    if (found != lane->chunks.end()) lane->Finish(found->second, now);
  }
  lane->counts_failed = lane->counts_failed || finished.failed() > 0;
  if (Batch* batch = mill_.Find(finished.batch())) {
    batch->OnFinished(now, lane->host, finished);
  }
  lanes_.MarkHungry(*lane);
}

}  // namespace fanmill::ventilator
