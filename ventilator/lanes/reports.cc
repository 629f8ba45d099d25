#include "ventilator/lanes/reports.h"

#include <algorithm>
#include <array>
#include <utility>

namespace fanmill::ventilator {
namespace {

constexpr Duration kDoubtAfter = Millis(300);  // R34 for a chunk that the net may not have taken
constexpr uint64_t kRunUsMax = uint64_t{1} << 48;  // A longer run time is not believed.

// A report names an outstanding chunk. R30 to R32
Row JudgeHeld(Instant now, const Mill& mill, const Lane& lane, const pb::HeldChunk& held,
              Chunk& here) {
  if (!held.finished() || held.is_sending() || mill.SinkIsSilent(now)) {
    here.last_row.reset();
    here.resend_due = kNever;
    return lane.is_cut_from_sink && held.is_sending() && !here.late ? Row::kStuck : Row::kKeep;
  }
  here.last_row = std::min(here.last_row.value_or(UINT64_MAX), mill.sink_written);
  if (mill.sink_durable < here.last_row) return Row::kKeep;
  here.resend_due = std::min(here.resend_due, now + mill.options.resend_after);
  if (now < here.resend_due) return Row::kKeep;
  here.last_row.reset();
  here.resend_due = kNever;
  return Row::kResend;
}

// A report does not name the outstanding chunk.
Row JudgeMissing(Instant now, const Mill& mill, const Lane& lane, const Congestion& congestion,
                 const Chunk& here, uint64_t lane_through) {
  if (here.id <= lane_through) return Row::kLost;
  bool is_lost = now > here.sent + kDoubtAfter;
  if (!here.doubted && lane.flow->Has(here.id)) {
    is_lost = congestion.HasStalledFor(now, lane.flow->stalled_since(),
                                       kStallLeases * mill.options.lease);
  }
  return is_lost ? Row::kLostWithConnection : Row::kKeep;
}

void TakeResultFlow(Instant now, const Mill& mill, const pb::LeaseReport& report, Lane& lane,
                    Lanes& lanes) {
  // An exchange costs about 400 bytes beside the report, and may use a fortieth of the link.
  constexpr uint64_t kExchangeBytes = 400;
  constexpr uint64_t kLinkParts = 40;
  if (!lane.results.backlogs().empty()) lane.unsold_until = {};  // A limit may have ended. R251
  lane.results = report.flow();
  if (mill.SinkIsSilent(now)) lane.stall_excused = now;
  Congestion& congestion = lanes.congestion();
  const Duration stalled =
      Micros(static_cast<int64_t>(std::min(lane.results.stalled_us(), kRunUsMax)));
  if (lane.results.bytes_per_s() > 0 && stalled < Congestion::kUsualDelay)
    congestion.OnFullLink(now);
  const Instant since = std::max(now - stalled, lane.stall_excused);
  const Duration lease = mill.options.lease;
  lane.is_cut_from_sink = congestion.HasStalledFor(now, since, kDeadPathLeases * lease);
  // The credits may be lost with the sink's socket for acks. Probes make the sink replace it. R23
  if (stalled > kStallLeases * lease && congestion.HasStalledFor(now, since, lease))
    lanes.Doubt(now, lane);
  uint64_t rate = lane.results.bytes_per_s();
  if (rate == 0 && lane.HasUnsent()) rate = lane.flow->window().BytesIn(Seconds(1));
  const uint64_t gap_ms =
      rate == 0 ? 0 : (kExchangeBytes + report.ByteSizeLong()) * kLinkParts * 1000 / rate;
  lane.ping_gap = std::min(Millis(static_cast<int64_t>(gap_ms)), mill.options.ping_quiet);
}

pb::Ranges EndedTasks(const Batch& batch, const Chunk& chunk) {
  RangeSet ended;
  for (const auto& [begin, end] : chunk.gone.ranges()) {
    for (uint64_t index = begin; index < end; ++index) {
      if (batch.states.IsTerminal(chunk.tasks[index])) ended.Add(chunk.tasks[index]);
    }
  }
  return ended.Pack();
}

void NoteBusy(Lane& lane, uint32_t batch) {
  const auto at = std::ranges::lower_bound(lane.busy_with, batch);
  if (at == lane.busy_with.end() || *at != batch) lane.busy_with.insert(at, batch);
}

// No part checks the end of a copy whose task already has its result. R281
void NoteIfLateCopy(Instant now, Mill& mill, Batch& batch, const pb::RunningTask& task) {
  if (task.has_not_begun() || !batch.states.IsTerminal(task.task()) ||
      !batch.copies.TakeUnanswered(task.task(), task.chunk()))
    return;
  mill.Count("R281");
  RangeSet late;
  late.Add(batch.numbers.NumberOf(task.task()));
  batch.late_copies.Add(batch.numbers.NumberOf(task.task()));
  mill.notices.push_back("batch " + std::to_string(batch.id) + ": " + LateCopiesText(late));
  mill.member.News(now);
}

// Returns true if the attempt counts as a part of the lane's load.
bool IsCounted(const Lane& lane, const pb::RunningTask& task) {
  const auto chunk = lane.chunks.find(task.chunk());
  return chunk != lane.chunks.end() &&
         (chunk->second.late || !chunk->second.gone.Contains(task.index()));
}

// A lost task may keep a part from its slot for ever, while the other parts keep their hosts. R286
void RecallParts(const Lane& lane, const Leases& leases, Outbox& outbox) {
  for (const BatchWindows::Window& window : lane.windows.all()) {
    const Batch& batch = *window.shares->batch;
    if (batch.IsGang() && lane.IsFullOfLost(batch.needs.amounts) && lane.Unstarted(batch.id) > 0)
      leases.Recall(lane, window.batch, 1, outbox);
  }
}

// Returns the indexes that the worker has returned or could not start. An earlier ventilator may
// have handed out their tasks again. R151
RangeSet PassedOn(const Batch& batch, const Chunk& chunk, const pb::HeldChunk& held) {
  RangeSet indexes;
  RangeSet::Unpack(held.returned(), chunk.tasks.size(), &indexes);
  for (uint64_t index = 0; index < chunk.tasks.size(); ++index) {
    if (chunk.attempt(index) < batch.troubles.NextAttempt(chunk.tasks[index])) indexes.Add(index);
  }
  return indexes;
}

void AdoptTasks(Batch& batch, Chunk& chunk, bool known, const RangeSet& barred) {
  for (uint64_t index = 0; index < chunk.tasks.size(); ++index) {
    if (known && !chunk.gone.Contains(index)) {
      if (batch.states.IsTerminal(chunk.tasks[index])) chunk.gone.Add(index);
    } else if (!barred.Contains(index) && batch.waiting.Adopt(chunk.tasks[index])) {
      chunk.gone.Remove(index);
    } else {
      chunk.gone.Add(index);
    }
  }
  chunk.late = chunk.live() == 0;  // others do them by now; still these results would count
}

}  // namespace

const char* RuleOf(Row row) {
  static constexpr std::array kRules = {"R30", "R31", "R32", "R33", "R34",
                                        "R36", "R37", "R38", "R39"};
  return kRules[static_cast<size_t>(row)];
}

Row Reports::TakeOver(Instant now, Lane& lane, const pb::HeldChunk& held, Chunks& before) {
  if (!held.finished()) NoteBusy(lane, held.batch());  // R148
  Batch* batch = mill_.BatchOf(held);
  // In an older state, the batch may wait for its start again. The sink then takes no result.
  if (batch == nullptr || !batch->life.IsRunning() || lanes_.HolderOf(held.chunk()) != nullptr) {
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
    chunk.memory_bytes = std::max(held.memory_bytes(), batch->needs.amounts.memory_bytes);
    if (batch->needs.amounts.shares > 1) {  // R240
      mill_.Count("team_adopted");
      chunk.team = held.team() != 0 ? held.team() : chunk.id;
    }
    chunk.bytes = kResultBytesReckoned * chunk.tasks.size();
  }
  if (held.port() != 0) batch->gang.port = held.port();  // R284
  if (lanes_.AllTerminal(chunk)) return Row::kDropDone;
  const bool needs_care = batch->spec.no_rerun() && !mill_.IsOwnChunk(chunk.id);
  AdoptTasks(*batch, chunk, known, needs_care ? PassedOn(*batch, chunk, held) : RangeSet());
  chunk.finished = held.finished();
  chunk.sent = chunk.finished_at = now;
  // The tasks of a late chunk take room too, because the worker still runs them.
  chunk.unfinished = chunk.finished ? 0 : chunk.late ? chunk.tasks.size() : chunk.live();
  Chunk& here = lanes_.AddChunk(lane, std::move(chunk));
  TakeReturned(now, lane, here, held);
  lanes_.RemoveIfEmpty(lane, lane.chunks.find(held.chunk()));
  return held.finished() ? Row::kResume : Row::kAdopt;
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
  if (report.round() != 0 && report.round() < lane->grant.round())
    return mill_.Count("stale_report");  // R276
  lanes_.Heard(now, from, *lane);
  lane->delay.OnReport(now, report.sequence());
  lane->pause = std::max(lane->pause, report.pause());  // R55
  lane->draining = report.draining();
  lanes_.CountHost(now, *lane);
  lanes_.CheckEnd(now, *lane);
  lane->spool_full = report.spool_room_bytes() == 0;
  TakeResultFlow(now, mill_, report, *lane, lanes_);
  const auto is_gang = [](const auto& window) { return window.shares->batch->IsGang(); };
  if (std::ranges::any_of(lane->windows.all(), is_gang)) NotePrepared(report, outbox);
  const uint64_t unfinished = lane->unfinished;
  pb::Envelope envelope = leases_.BeginReply(*lane);
  pb::LeaseReply& reply = *envelope.mutable_lease_reply();
  TakeRunning(now, *lane, report, reply);
  if (!lane->teams.empty()) LearnTeamItems(*lane);
  uint64_t kept = 0;
  for (const pb::HeldChunk& held : report.held()) {
    if (!held.finished()) NoteBusy(*lane, held.batch());
    const Row row = JudgeReported(now, *lane, held);
    if (row == Row::kKeep) {
      ++kept;
      continue;
    }
    mill_.Count(RuleOf(row));
    if (row != Row::kDropUnknown && row != Row::kResend) continue;
    pb::Verdict& verdict = *reply.add_verdicts();
    verdict.set_chunk(held.chunk());
    verdict.set_kind(row == Row::kResend ? pb::RESEND : pb::DROP);
    if (row != Row::kResend) continue;
    const Chunk& chunk = lane->chunks.at(held.chunk());
    *verdict.mutable_ended() = EndedTasks(*mill_.Find(chunk.batch), chunk);
  }
  if (kept > 0) mill_.Count(RuleOf(Row::kKeep), kept);
  JudgeUnreported(now, *lane, report);
  if (lane->lost.cpus > 0 && report.sequence() != 0) RecallParts(*lane, leases_, outbox);
  const bool has_orders = reply.verdicts_size() != 0 || reply.stop_size() != 0;
  if (lane->unfinished != unfinished || has_orders) lanes_.Changed(now, *lane);
  lanes_.MarkHungry(*lane);
  if (!has_orders && !report.paused() && report.sequence() != 0) return;
  leases_.AddCauses(*lane, reply);
  reply.set_durable_through(lane->DurableThrough());
  reply.set_sequence(report.sequence());
  outbox.Send(from, std::move(envelope));
}

// Notes what runs there, and adds the attempts that have to stop to the reply. R149, R154
void Reports::TakeRunning(Instant now, Lane& lane, const pb::LeaseReport& report,
                          pb::LeaseReply& reply) {
  lane.running.clear();
  lane.busy_with.clear();
  if (lane.lost.cpus > 0) lane.lost = {0};
  if (report.sequence() >= lane.awaited_report) lane.awaited_report = 0;
  for (const pb::RunningTask& task : report.running()) {
    const Instant since = now - Micros(static_cast<int64_t>(task.age_us()));
    Batch* batch = mill_.BatchOf(task);
    if (batch == nullptr && mill_.Find(task.batch()) != nullptr) {  // Its batch is lost. R213
      *reply.add_stop() = task;
      continue;
    }
    lane.running.push_back(
        {task.chunk(), task.index(), task.slot(), since, task.batch(), task.task(), task.items()});
    if (task.batch() == 0) continue;
    NoteBusy(lane, task.batch());
    if (batch != nullptr && !batch->life.closed()) {
      Copies& copies = batch->copies;
      copies.Note(task.task(), task.chunk(), since);
      if (!task.has_not_begun()) copies.OnBegun(task.task(), task.chunk());
      if (copies.stage() != Copies::Stage::kNone) mill_.has_copies = true;
      const uint64_t later = copies.ReplacedBy(task.task(), task.chunk(), since);
      if (later == 0) {
        if (!batch->states.cancels().Contains(task.task())) {
          NoteIfLateCopy(now, mill_, *batch, task);
          if (copies.suspects().Contains(task.task()) && !IsCounted(lane, task))
            lane.lost = std::move(lane.lost) + batch->needs.amounts;
          continue;
        }
        // `cancelled` in the reply does not reach a chunk that was dropped.
        if (!lane.chunks.contains(task.chunk())) *reply.add_stop() = task;
        continue;
      }
      HandOver(lane, task, later);
    }
    mill_.Count("R149");
    *reply.add_stop() = task;
  }
}

// The last prepared part lets all parts start. R285
void Reports::NotePrepared(const pb::LeaseReport& report, Outbox& outbox) {
  for (const pb::RunningTask& task : report.running()) {
    Batch* const batch = mill_.BatchOf(task);
    if (batch == nullptr || !batch->IsGang() || batch->IsPrepared()) continue;
    if (task.has_not_begun() || task.task() >= batch->accepted()) continue;
    batch->gang.prepared.set(task.task());
    if (!batch->IsPrepared()) continue;
    mill_.Count("R285");
    for (const uint64_t token : lanes_.LanesOf(batch->id)) {
      const Lane& lane = *lanes_.ByToken(token);
      outbox.Send(lane.lease, leases_.Reply(lane));
    }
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

Row Reports::JudgeReported(Instant now, Lane& lane, const pb::HeldChunk& held) {
  const auto found = lane.chunks.find(held.chunk());
  if (found == lane.chunks.end()) return Row::kDropUnknown;
  Chunk& chunk = found->second;
  lane.flow->Withdraw(chunk.id);  // It has arrived, and needs no mark.
  RangeSet unfinished;
  if (held.finished()) {
    lane.Finish(chunk, now);
  } else if (!held.has_unfinished()) {
    lane.SetUnfinished(chunk, chunk.tasks.size());
  } else if (RangeSet::Unpack(held.unfinished(), chunk.tasks.size(), &unfinished)) {
    lane.SetUnfinished(chunk, unfinished.size());
  }
  TakeReturned(now, lane, chunk, held);
  lanes_.RemoveIfEmpty(lane, found);
  if (!lane.chunks.contains(held.chunk())) return Row::kDropUnknown;
  const Row row = JudgeHeld(now, mill_, lane, held, chunk);
  if (row == Row::kResend) {
    chunk.finished_at = now;
  } else if (row == Row::kStuck) {
    StopFeeding(now, lane, chunk);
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
    chunk.spent.Add(begin, end);
    for (uint64_t index = begin; index < end; ++index) {
      lanes_.LoseIndex(now, lane, chunk, index,
                       stopped.Contains(index) ? Loss::kStopped : Loss::kReturned);
    }
  }
  if (chunk.live() != before) mill_.Count("R35");
}

void Reports::JudgeUnreported(Instant now, Lane& lane, const pb::LeaseReport& report) {
  std::vector<uint64_t> held;
  held.reserve(static_cast<size_t>(report.held_size()));
  for (const pb::HeldChunk& chunk : report.held()) held.push_back(chunk.chunk());
  std::ranges::sort(held);
  const uint64_t named_through = report.named_through() == 0 ? UINT64_MAX : report.named_through();
  for (auto it = lane.chunks.begin(); it != lane.chunks.end() && it->first <= named_through;) {
    Chunk& chunk = it->second;
    const bool is_held = std::ranges::binary_search(held, chunk.id);
    const Row row =
        is_held ? Row::kKeep
                : JudgeMissing(now, mill_, lane, lanes_.congestion(), chunk, report.lane_through());
    if (row == Row::kKeep) {
      ++it;
      continue;
    }
    mill_.Count(RuleOf(row));
    if (row == Row::kLostWithConnection) lanes_.Doubt(now, lane);
    // A worker drops the chunks of a cancelled batch, and may learn of the cancel first. R151
    if (Batch& batch = *mill_.Find(chunk.batch); batch.spec.no_rerun()) {
      batch.awaited_heartbeat = mill_.member.newest() + 1;
      mill_.member.News(now);
    }
    lanes_.LoseAll(now, lane, chunk, "a chunk has not arrived over its lane");
    it = lanes_.Remove(lane, it);
  }
}

// R32: its results go nowhere, and it gets no more before a probe came through where they do not.
// Others do these tasks; should the results come after all, they count.
void Reports::StopFeeding(Instant now, Lane& lane, Chunk& chunk) {
  lanes_.Doubt(now, lane);
  chunk.late = true;
  lanes_.LoseAll(now, lane, chunk, "its results do not reach the sink");
}

void Reports::OnFinished(Instant now, PeerId from, uint64_t incarnation,
                         const pb::Finished& finished) {
  Lane* lane = lanes_.ByIncarnation(incarnation);
  if (lane == nullptr) return mill_.Count("unknown_lane");
  lanes_.Heard(now, from, *lane);
  lanes_.Changed(now, *lane);
  Batch* batch = mill_.Find(finished.batch());
  // If these ends may halt the batch, their slots stay empty until the sink has acked them. R156
  const uint64_t ok = finished.tasks() - std::min(finished.failed(), finished.tasks());
  const bool awaits_ack = batch != nullptr && batch->MayHaltSoon(ok, finished.failed());
  for (const uint64_t id : UnpackDeltas(finished.chunks())) {
    const auto found = lane->chunks.find(id);
    if (found != lane->chunks.end() && !awaits_ack) lane->Finish(found->second, now);
  }
  if (const auto* window = lane->windows.Find(finished.batch()); window && finished.tasks() > 0) {
    const uint64_t mean_us = std::min(finished.run_us() / finished.tasks(), kRunUsMax);
    window->shares->owner->OnRan(now, Micros(static_cast<int64_t>(mean_us)));
    window->shares->tool_turn.OnRan(now, Micros(static_cast<int64_t>(mean_us)));
  }
  if (batch != nullptr) batch->OnFinished(now, lane->host, finished);
  if (batch != nullptr) batch->items.OnFinished(now, incarnation, finished);  // R202
  lanes_.MarkHungry(*lane);
}

void Reports::CheckCopies(Instant now, bool workers_may_return, Outbox& outbox) {
  if (!std::exchange(mill_.has_copies, false)) return;
  for (const auto& entry : mill_.active) {
    Batch& batch = *entry.second;
    Copies& copies = batch.copies;
    if (!batch.life.live() || copies.stage() == Copies::Stage::kNone) continue;
    mill_.has_copies = true;
    const auto may_run = [&batch](const auto& lane) { return lane.second.MayRun(batch.id); };
    if (!batch.HasAllEnds()) {
      copies.set_stage(Copies::Stage::kPossible);
    } else if (copies.stage() == Copies::Stage::kPossible) {
      mill_.Count("R148");
      copies.set_stage(Copies::Stage::kChecking);
      for (auto& [token, lane] : lanes_.all()) {
        lane.awaited_report = leases_.AskNow(now, lane, outbox);
      }
    }
    if (copies.stage() == Copies::Stage::kChecking && !workers_may_return &&
        std::ranges::none_of(lanes_.all(), may_run)) {
      copies.set_stage(Copies::Stage::kNone);
      mill_.facts_news = true;
    }
  }
}

}  // namespace fanmill::ventilator
