#include "ventilator/lanes/lanes.h"

#include <algorithm>

#include "lib/core/check.h"
#include "lib/core/gang.h"

namespace fanmill::ventilator {
namespace {

// The ventilator does not see the downloads of files.
bool MovesPayload(const Lane& lane) {
  const auto has_files = [](const auto& window) { return window.shares->batch->spec.has_files(); };
  // The late answer may be the first one that lists a backlog.
  return lane.moved + Congestion::kUsualDelay > lane.asked || !lane.results.backlogs().empty() ||
         lane.HasUnsent() || std::ranges::any_of(lane.windows.all(), has_files);
}

// A part never moves to another lane. R286
void EndPart(const Lane& lane, uint64_t part, Loss loss, Batch& gang) {
  if (loss == Loss::kFailed || !gang.life.live() || !gang.states.IsHeld(part)) return;
  if (loss == Loss::kReturned && gang.life.halted()) {
    RangeSet unstarted;
    unstarted.Add(part);
    return gang.states.Cancel(unstarted);
  }
  const std::string worker = WorkerText(lane);
  const std::string returned = (lane.draining ? " began to drain" : " gave it back") +
                               std::string(" before the start; to start again: fanmill retry ") +
                               std::to_string(gang.id);
  gang.troubles.GiveUp(part, loss == Loss::kReturned  ? worker + returned
                             : loss == Loss::kStopped ? "it was stopped with " + worker
                             : !lane.death.empty()    ? worker + " died: " + lane.death
                                                      : kSilentPartCause + worker + " was lost");
}

}  // namespace

Lane& Lanes::Add(uint64_t token, uint64_t incarnation) {
  Lane& lane = lanes_[token];
  lane.token = token;
  lane.incarnation = incarnation;
  by_token_[token] = &lane;
  by_incarnation_[incarnation] = &lane;
  return lane;
}

void Lanes::Heard(Instant now, PeerId from, Lane& lane) {
  if (lane.lease != from) {
    if (ByPeer(lane.lease) == &lane) lane_of_peer_.erase(lane.lease.id);
    lane.lease = from;
    lane_of_peer_[from.id] = &lane;
  }
  if (now > After(lane.asked, Congestion::kUsualDelay) && MovesPayload(lane))
    congestion_.OnAnswer(now, now - lane.asked);
  lane.heard = now;
  lane.grace = lane.patience = Duration{0};
  lane.asked = kNever;
  lane.unreachable = kNever;
  lane.stripped = false;
}

void Lanes::Close(Instant now, uint64_t token, const LossOf& loss_of, Outbox& outbox) {
  Lane& lane = lanes_.at(token);
  SetReady(now, lane, false);
  for (auto& [id, chunk] : TakeChunks(lane)) {
    for (uint64_t index = 0; index < chunk.tasks.size(); ++index) {
      if (!chunk.gone.Contains(index)) LoseIndex(now, lane, chunk, index, loss_of(chunk, index));
    }
  }
  outbox.Send(PeerId{Channel::kNet}, CloseLane{token});
  Erase(now, lane);
}

void Lanes::Erase(Instant now, Lane& lane) {
  shares_.Recount(now, lane);
  shares_.ReleaseAll(lane);
  if (ByPeer(lane.lease) == &lane) lane_of_peer_.erase(lane.lease.id);
  by_token_.erase(lane.token);
  by_incarnation_.erase(lane.incarnation);
  wakes_.erase({lane.wake, lane.token});
  lanes_.erase(lane.token);
}

const LaneTokens& Lanes::LanesOf(uint32_t batch) const {
  static const LaneTokens kNone;
  const BatchShares* shares = shares_.Find(batch);
  return shares == nullptr ? kNone : shares->lanes;
}

// ---- ready --------------------------------------------------------------------------------------

// The first is most often lost, since the worker is only just connecting.
void Lanes::ProbeFrom(Instant now, Lane& lane) {
  lane.probe_due = now;
  lane.probe_wait = mill_.options.probe_soon;
  Wake(lane, now);
}

void Lanes::SetReady(Instant now, Lane& lane, bool ready) {
  if (lane.ready == ready) return;
  lane.ready = ready;
  ready_slots_ = ready ? ready_slots_ + lane.slots : ready_slots_ - lane.slots;
  CountHost(now, lane);
  mill_.member.News(now);
}

// A worker that drains gets no tasks, so its host is no other host for them. R114
void Lanes::CountHost(Instant now, Lane& lane) {
  const bool counts = lane.ready && !lane.draining && !mill_.IsLeaving(lane.number);
  if (lane.is_counted == counts) return;
  lane.is_counted = counts;
  if (counts)
    return mill_.ready_hosts.Add(now, lane.host, lane.offer, lane.ends, lane.name,
                                 lane.incarnation);
  mill_.ready_hosts.Remove(now, lane.host, lane.offer, lane.ends, lane.name, lane.incarnation);
  shares_.ReleaseAll(lane);
  mill_.feed_all = true;  // tasks may have waited for this host
}

// A job that still runs long after its end was given more time. R168
void Lanes::CheckEnd(Instant now, Lane& lane) {
  constexpr Duration kOverdue =
      Seconds(300);  // Slurm checks each minute, and waits before SIGKILL.
  if (now <= After(lane.ends, kOverdue) || !lane.ready) return;
  SetReady(now, lane, false);
  lane.ends = kNever;
  SetReady(now, lane, true);
}

void Lanes::NoteWishes(Instant now) {
  const pb::ClusterState& state = mill_.member.state();
  if (std::exchange(wishes_version_, state.version()) == state.version()) return;
  const bool has_wishes = !state.workers().empty() || mill_.IsShuttingDown();
  if (!std::exchange(had_wishes_, has_wishes) && !has_wishes) return;
  for (auto& [token, lane] : lanes_) CountHost(now, lane);
}

// R23: the lane lost something; nothing more is put on it before a probe came round again.
void Lanes::Doubt(Instant now, Lane& lane) {
  if (!lane.ready) return;
  mill_.Count("lane_doubted");
  SetReady(now, lane, false);
  ProbeFrom(now, lane);
}

void Lanes::FillReady(pb::Heartbeat& heartbeat) const {
  heartbeat.mutable_ready()->Reserve(static_cast<int>(lanes_.size()));
  for (const auto& [token, lane] : lanes_) {
    if (!lane.ready) continue;
    pb::ReadyWorker& worker = *heartbeat.add_ready();
    worker.set_incarnation(lane.incarnation);
    worker.set_slots(lane.slots);
    worker.set_revision(lane.offer.revision);
    for (const std::string& handler : lane.offer.handlers) worker.add_handlers(handler);
  }
}

// ---- chunks -------------------------------------------------------------------------------------

void Lanes::Send(Instant now, Lane& lane, Chunk chunk, pb::Envelope envelope, Outbox& outbox) {
  envelope.mutable_tasks()->set_durable_through(lane.DurableThrough());
  envelope.mutable_tasks()->set_lane(lane.token);
  envelope.mutable_tasks()->set_state_version(mill_.member.state().version());
  lane.sent_through = chunk.id;
  chunk.sent = now;
  Copies& copies = mill_.Find(chunk.batch)->copies;
  for (size_t i = 0; i < chunk.attempts.size(); ++i) copies.OnSent(chunk.tasks[i], chunk.id, now);
  envelope.mutable_tasks()->set_may_be_copy(!copies.suspects().empty() &&
                                            !chunk.IndexesOf(copies.suspects()).empty());
  AddChunk(lane, std::move(chunk));
  Changed(now, lane);
  Wire wire{std::make_shared<const pb::Envelope>(std::move(envelope)), {}};
  // A flow repeats only slices, and congestion may end the connection. R254
  const bool is_sliced = congestion_.IsRecent(now);
  lane.flow->Add(now, std::move(wire), {.tag = lane.sent_through, .is_sliced = is_sliced});
  lane.flow->Send(now, mill_.member.identity(), outbox);
}

void Lanes::SendMore(Instant now, Lane& lane, Outbox& outbox) {
  const bool had_unsent = lane.HasUnsent();
  lane.flow->Send(now, mill_.member.identity(), outbox);
  if (had_unsent && !lane.HasUnsent()) MarkHungry(lane);
}

Chunk& Lanes::AddChunk(Lane& lane, Chunk chunk) {
  lane_of_chunk_[chunk.id] = &lane;
  if (lane.windows.Find(chunk.batch) == nullptr) {
    BatchShares& shares = shares_.Of(*mill_.Find(chunk.batch));
    shares.lanes.insert(lane.token);
    lane.windows.all().push_back({chunk.batch, &shares, shares.batch->needs.amounts.cpus});
  }
  return lane.Add(std::move(chunk));
}

// The lane's chunks, which are outstanding on it no more; who holds their tasks is for the caller.
Chunks Lanes::TakeChunks(Lane& lane) {
  for (const auto& [id, chunk] : lane.chunks) lane_of_chunk_.erase(id);
  lane.unfinished = lane.undurable_bytes = lane.cpus = lane.finished_chunks = 0;
  lane.is_full = false;
  for (BatchWindows::Window& window : lane.windows.all()) {
    window.chunks = window.unfinished = window.memory_bytes = 0;
  }
  for (Team& team : lane.teams) team.members = 0;
  MarkHungry(lane);
  return std::exchange(lane.chunks, {});
}

Chunks::iterator Lanes::Remove(Lane& lane, Chunks::iterator chunk) {
  lane_of_chunk_.erase(chunk->first);
  MarkHungry(lane);
  return lane.Remove(chunk);
}

Chunks::iterator Lanes::RemoveIfEmpty(Lane& lane, Chunks::iterator chunk) {
  if (chunk == lane.chunks.end()) return chunk;
  Chunk& here = chunk->second;
  if (here.live() == 0 && (!here.late || AllTerminal(here, here.spent))) return Remove(lane, chunk);
  if (here.unfinished > here.live() && !here.late) {
    lane.SetUnfinished(here, here.live());
    MarkHungry(lane);
  }
  return std::next(chunk);
}

void Lanes::Forget(uint32_t batch) {
  const BatchShares* shares = shares_.Find(batch);
  if (shares == nullptr) return;
  while (!shares->reserved.empty()) {
    Lane& lane = lanes_.at(*shares->reserved.begin());
    shares_.Release(lane, *shares);
    MarkHungry(lane);
  }
  while (!shares->lanes.empty()) {
    Lane& lane = lanes_.at(*shares->lanes.begin());
    for (auto it = lane.chunks.begin(); it != lane.chunks.end();) {
      it = it->second.batch == batch ? Remove(lane, it) : std::next(it);
    }
    shares_.Recount(shares_.recounted(), lane);
  }
  if (shares->limited->size() > 1) mill_.feed_all = true;  // R163
  shares_.Forget(batch);
}

bool Lanes::AllTerminal(const Chunk& chunk, const RangeSet& except) {
  const Batch* batch = mill_.Find(chunk.batch);
  if (batch == nullptr) return true;
  for (uint64_t index = 0; index < chunk.tasks.size(); ++index) {
    // What does not exist needs nobody either.
    const uint64_t task = chunk.tasks[index];
    if (task < batch->accepted() && !batch->states.IsTerminal(task) && !except.Contains(index))
      return false;
  }
  return true;
}

void Lanes::LoseAll(Instant now, Lane& lane, Chunk& chunk, const char* why) {
  losses_.Add(now, lane, chunk.batch, chunk.live(), why);
  for (uint64_t index = 0; index < chunk.tasks.size(); ++index) {
    LoseIndex(now, lane, chunk, index, Loss::kLost);
  }
}

void Lanes::ReturnAll(Instant now, Lane& lane, Chunk& chunk) {
  for (uint64_t index = 0; index < chunk.tasks.size(); ++index)
    LoseIndex(now, lane, chunk, index, Loss::kReturned);
}

void Lanes::LoseIndex(Instant now, Lane& lane, Chunk& chunk, uint64_t index, Loss loss) {
  if (chunk.gone.Contains(index)) return;
  chunk.gone.Add(index);
  Batch* batch = mill_.Find(chunk.batch);
  if (batch == nullptr) return;
  const uint64_t task = chunk.tasks[index];
  // A job reads its number of restarts from its attempt, so that count spans the epochs. R282
  const bool counts = mill_.IsOwnChunk(chunk.id) || batch->spec.has_job();
  const uint32_t attempt = counts ? chunk.attempt(index) : 0;
  // A task that saves its progress may outlast many workers without being the cause. R294
  const bool has_progressed = lane.heard - chunk.sent >= ProgressTime(batch->spec) &&
                              chunk.attempt(index) < kResumedAttemptsMax;
  if (lane.is_job && (!has_progressed || batch->troubles.MayRaiseMemory()))
    NoteEndOfJob(now, lane, chunk, task, loss);
  if (has_progressed && MayLeaveCopy(loss)) loss = Loss::kLost;
  if (batch->IsGang()) EndPart(lane, task, loss, *batch);
  if (!batch->Lose(now, task, attempt, loss, lane.death)) return;
  mill_.feed_all = true;
  if (batch->waiting.AwaitsEnds()) mill_.facts_news = true;
  if (loss == Loss::kBlamed) {
    pb::ManifestRecord& record = mill_.losses.emplace_back();
    record.set_batch(chunk.batch);
    record.mutable_blamed()->set_task(task);
    record.mutable_blamed()->set_death(lane.death);
  }
  if (batch->spec.has_job() && (loss == Loss::kStopped || MayLeaveCopy(loss))) {  // R282
    pb::ManifestRecord& record = mill_.losses.emplace_back();
    record.set_batch(chunk.batch);
    record.mutable_restarted()->set_task(task);
    record.mutable_restarted()->set_attempt(batch->troubles.NextAttempt(task) - 1);
  }
  NoteLoss(*batch, task, loss);
}

void Lanes::NoteEndOfJob(Instant now, const Lane& lane, const Chunk& chunk, uint64_t task,
                         Loss loss) {
  constexpr Duration kLimitMargin = Seconds(60);  // A job begins before its worker does.
  const bool is_in_order = loss == Loss::kStopped && lane.draining;
  if (!is_in_order && loss != Loss::kSilent && loss != Loss::kBlamed) return;
  Batch& batch = *mill_.Find(chunk.batch);
  if (!batch.life.live() || !batch.states.IsHeld(task) || mill_.IsLeaving(lane.number)) return;
  mill_.Count("R219");
  EndedJobs& jobs = batch.troubles.ended_jobs();
  jobs.Count(task);
  const bool seems_preempted = is_in_order && jobs.CountOf(task) == 1;
  const bool is_at_time_limit = lane.heard + kLimitMargin >= lane.ends;
  if (!batch.troubles.MayRaiseMemory() || seems_preempted || is_at_time_limit) return;
  mill_.Count("R218");
  batch.troubles.SuspectSize(now, task, chunk.memory_bytes);
  mill_.larger_job_due = std::min(mill_.larger_job_due, jobs.due());
}

void Lanes::NoteLoss(const Batch& batch, uint64_t task, Loss loss) {
  const std::string* quarantine = batch.waiting.QuarantineOf(task);
  if (batch.troubles.RunsAlone(task) || quarantine != nullptr) {
    mill_.Count(batch.spec.no_rerun() ? "R151" : "R54");
  }
  if (quarantine != nullptr) {
    mill_.notices.push_back("gave up task " + std::to_string(batch.numbers.NumberOf(task)) +
                            " of batch " + std::to_string(batch.id) + ": " + *quarantine);
  }
  if (loss == Loss::kFailed && batch.troubles.IsHopeless(task)) mill_.Count("R107");
  if (batch.waiting.back_off().Contains(task)) mill_.Count("R108");
  if (!MayLeaveCopy(loss)) return;
  mill_.Count("redelivered");
  mill_.has_copies = true;
  if (batch.copies.AwaitsSink()) mill_.facts_news = true;
}

// ---- time ---------------------------------------------------------------------------------------

// The more lanes there are, the more rarely each is asked: what all reports cost has an end.
Duration Lanes::PingBusy() const {
  constexpr Duration kPingGapMin = Micros(400);  // from one busy lane's to the next, on average
  return std::clamp(kPingGapMin * static_cast<int64_t>(lanes_.size()), mill_.options.ping_busy,
                    mill_.options.ping_quiet);
}

void Lanes::Changed(Instant now, Lane& lane) {
  lane.changed = now;
  lane.ping_due = std::min(lane.ping_due, now + std::max(PingBusy(), lane.ping_gap));
  Wake(lane, lane.ping_due);
}

Instant Lanes::DeadlineOf(const Lane& lane) const {
  return std::min({lane.ping_due, lane.LeaseEnd(mill_.options.lease),
                   lane.endpoint.empty() ? kNever : lane.probe_due,
                   lane.StripDue(mill_.options.unreachable_after)});
}

// Only what is due sooner is noted: a lane that is woken too early is asked when it is due.
void Lanes::Wake(Lane& lane, Instant at) {
  if (at >= lane.wake) return;
  wakes_.erase({lane.wake, lane.token});
  lane.wake = at;
  wakes_.emplace(at, lane.token);
}

std::vector<uint64_t> Lanes::TakeDue(Instant now) {
  std::vector<uint64_t> due;
  for (; NextDeadline() <= now; wakes_.erase(wakes_.begin())) {
    due.push_back(wakes_.begin()->second);
    ByToken(due.back())->wake = kNever;
  }
  return due;
}

void Lanes::CheckInvariants() const {
  uint64_t chunks = 0;
  uint64_t ready_slots = 0;
  for (const auto& [token, lane] : lanes_) {
    FANMILL_CHECK(lane.token == token && by_incarnation_.at(lane.incarnation) == &lane);
    FANMILL_CHECK(ByToken(token) == &lane);
    FANMILL_CHECK(lane.wake <= DeadlineOf(lane) && wakes_.contains({lane.wake, token}),
                  "a lane must wake at its deadline");
    ready_slots += lane.ready ? lane.slots : 0;
    lane.CheckInvariants();
    chunks += lane.chunks.size();
    for (const auto& [id, chunk] : lane.chunks) {
      FANMILL_CHECK(lane_of_chunk_.at(id) == &lane, "a chunk belongs to one lane");
      const Batch* batch = mill_.Find(chunk.batch);
      FANMILL_CHECK(batch != nullptr && batch->life.live(),
                    "only live batches have chunks on lanes");
    }
  }
  FANMILL_CHECK(chunks == lane_of_chunk_.size() && lanes_.size() == by_incarnation_.size());
  FANMILL_CHECK(by_token_.size() == lanes_.size());
  FANMILL_CHECK(ready_slots == ready_slots_ && wakes_.size() == lanes_.size());
}

}  // namespace fanmill::ventilator
