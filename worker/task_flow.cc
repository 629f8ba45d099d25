#include "worker/task_flow.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "lib/core/check.h"
#include "lib/core/handlers.h"
#include "lib/core/items_text.h"
#include "lib/core/notes.h"
#include "lib/core/outcome_code.h"
#include "worker/tool/slot_codes.h"

namespace fanmill::worker {
namespace {

// Returns the least number of the set in [begin, end), or `end` if there is none.
uint32_t FirstIn(const RangeSet& set, uint32_t begin, uint32_t end) {
  if (set.Contains(begin)) return begin;
  const auto next = set.ranges().upper_bound(begin);
  return next != set.ranges().end() && next->first < end ? static_cast<uint32_t>(next->first) : end;
}

// The state may list a thousand batches, but most of them form runs.
RangeSet ListedBatches(const pb::ClusterState& state) {
  RangeSet listed;
  const auto& batches = state.batches();
  for (auto next = batches.begin(); next != batches.end();) {
    const uint64_t begin = next->batch();
    uint64_t end = begin;
    for (; next != batches.end() && next->batch() == end; ++next) ++end;
    listed.Add(begin, end);
  }
  return listed;
}

// Gives these tasks back as stopped if their files are still on their way. Returns true if any is.
bool StopUploads(HeldChunk& chunk, const RangeSet& indexes, Outbox& outbox) {  // R183
  const auto stop = [&](const auto& upload) {
    const SlotOutcome& outcome = upload.second;
    if (chunk.forsaken || !indexes.Contains(outcome.index)) return false;
    for (const uint64_t handle : SpillsOf(outcome)) {
      outbox.Send(PeerId{Channel::kExecutor}, OutputDone{handle});
    }
    chunk.returned.Add(outcome.index);
    chunk.stopped.Add(outcome.index);
    return true;
  };
  return std::erase_if(chunk.uploading, stop) > 0;
}

}  // namespace

bool TaskFlow::HoldChunk(Instant now, std::shared_ptr<const pb::Envelope> envelope, uint64_t lane,
                         bool draining, Outbox& outbox) {
  HeldChunk& chunk = *held_.Add(std::make_shared<const TaskSource>(std::move(envelope)), lane);
  accounts_.TasksCame(now, chunk.batch());
  results_.yielding().Remove(chunk.batch());
  bool gave_back = draining;
  if (draining) {  // R100
    chunk.GiveBack(chunk.waiting());
  } else if (batches_.MayStart(chunk.batch())) {
    gave_back = !Enqueue(now, chunk, outbox);
  } else {
    batches_.Prepare(now, chunk.batch(), outbox);
  }
  Changed(now, chunk);
  return gave_back;
}

bool TaskFlow::OnSpec(Instant now, const pb::SpecReply& reply, Outbox& outbox) {
  if (!batches_.OnSpec(reply)) {
    context_.Count("spec_again");
    return false;
  }
  bool gave_back = false;
  for (const uint64_t id : held_.OfBatch(reply.batch())) {
    if (reply.unknown()) Drop(now, *held_.Find(id), outbox);  // R25
    if (batches_.MayStart(reply.batch()) && !Enqueue(now, *held_.Find(id), outbox))
      gave_back = true;
  }
  return gave_back;
}

bool TaskFlow::Enqueue(Instant now, HeldChunk& chunk, Outbox& outbox) {
  if (schedule_.Enqueue(chunk, *batches_.SpecOf(chunk.batch()))) {
    const auto& attachments = chunk.source->chunk().attachment();
    if (attachments.empty() || chunk.waiting() == 0) return true;
    context_.Count("R181");
    outbox.Send(PeerId{Channel::kExecutor}, FetchAhead{chunk.batch(),
                                                       batches_.Hand(chunk.batch()),
                                                       {attachments.begin() + chunk.next,
                                                        attachments.begin() + chunk.waiting_end}});
    return true;
  }
  context_.Count("chunk_too_large");  // R165
  chunk.GiveBack(chunk.waiting());
  Changed(now, chunk);
  return false;
}

void TaskFlow::Feed(Instant now, bool may_start, Outbox& outbox) {
  start_due_ = kNever;
  if (!may_start) return;
  const bool full = results_.SpoolRoom() == 0;  // R41: chunks that have begun go on, to free room
  const RangeSet held_back = results_.flow().held_back();
  while (const auto start = schedule_.Next(now, held_, full, held_back)) Hand(now, *start, outbox);
  start_due_ = schedule_.NextStart(now);
  if (lacking_ == schedule_.lacking()) return;
  lacking_ = schedule_.lacking();
  for (const auto& [batch, tasks] : held_.waiting())
    accounts_.SetWaitingHere(now, batch, true, lacking_);
}

void TaskFlow::Hand(Instant now, const SlotSchedule::Start& start, Outbox& outbox) {
  HeldChunk& chunk = *held_.Find(start.bite.chunk);
  const ChunkTasks& tasks = chunk.source->tasks;
  RunTasks run;
  run.slot = start.slot;
  run.batch = start.bite.batch;
  run.spec = batches_.Hand(run.batch);
  if (SeparatesTasks(run.spec->files())) schedule_.LimitToOne(run.batch);
  run.tasks.reserve(start.bite.end - start.bite.next);
  for (uint32_t i = start.bite.next; i < start.bite.end; ++i) {
    run.tasks.push_back({start.bite.chunk, i, tasks.task(i), tasks.attempt(i), tasks.payload(i)});
    run.tasks.back().attachment = tasks.attachment(i);
  }
  if (run.spec->has_numbers()) {  // R158
    const TaskNumbers& numbers = batches_.NumbersOf(run.batch);
    for (TaskToRun& task : run.tasks) task.number = numbers.NumberOf(task.task);
  }
  if (run.tasks.size() > 1) take_back_due_ = std::min(take_back_due_, start.bite.late_at);
  run.owner = chunk.source;
  run.grant = start.grant;
  if (run.grant != nullptr && tasks.size() == 1) chunk.items = FormatItems(run.grant->items);
  if (chunk.IsPart()) run.place = &chunk.source->chunk().place();
  run.reports_begin = (chunk.source->chunk().may_be_copy() || chunk.IsPart()) &&
                      (HasCommand(run.spec->handler()) || IsTool(run.spec->handler()));
  schedule_.SetAwaitsBegin(start.slot, run.reports_begin);
  accounts_.Hand(now, start.slot, run.batch, start.bite.retry, start.cpus, run.spec->owner());
  outbox.Send(PeerId{Channel::kExecutor}, std::move(run));
  Changed(now, chunk);
}

bool TaskFlow::TakeBackIfDue(Instant now, Outbox& outbox) {
  bool gave_back = false;
  if (take_back_due_ <= now) {
    if (schedule_.idle() > 0) ClearLateSlots(now, 0, outbox);
    take_back_due_ = schedule_.MayHaveLateSlots() ? now + kLateAfter : kNever;
    gave_back = GiveBackStalled(now);
  }
  if (!held_.waiting().empty()) take_back_due_ = std::min(take_back_due_, now + kLateAfter);
  return gave_back;
}

void TaskFlow::ClearLateSlots(Instant now, uint32_t batch, Outbox& outbox) {  // R46
  for (const uint32_t slot : schedule_.TakeLateSlots(now, batch)) {
    context_.Count("R46");
    outbox.Send(PeerId{Channel::kExecutor}, ClearSlot{slot});
  }
}

// The ventilator does not recall a few tasks that it believes to be quick. R45
bool TaskFlow::GiveBackStalled(Instant now) {
  bool gave_back = false;
  for (const auto& [batch, tasks] : std::map(held_.waiting())) {  // The loop changes the original.
    const pb::Spec* spec = batches_.SpecOf(batch);
    if (spec == nullptr || !IsTool(spec->handler()) || !schedule_.TakeStall(now, batch)) continue;
    for (const uint64_t id : held_.OfBatch(batch)) {
      HeldChunk& chunk = *held_.Find(id);
      // The files of these tasks are on their way here.
      if (!chunk.source->chunk().attachment().empty() || chunk.GiveBack(chunk.waiting()) == 0)
        continue;
      context_.Count("R45");
      Changed(now, chunk);
      gave_back = true;
    }
  }
  return gave_back;
}

bool TaskFlow::OnBegan(uint32_t slot) {  // R149
  schedule_.SetAwaitsBegin(slot, false);
  const Bite& bite = *schedule_.InSlot(slot);
  return bite.retry || held_.Find(bite.chunk)->IsPart();
}

bool TaskFlow::OnRan(Instant now, const TasksRan& ran, Outbox& outbox) {
  const Bite* const bite = schedule_.InSlot(ran.slot);
  FANMILL_CHECK(bite != nullptr, "an empty slot reported tasks");
  HeldChunk& chunk = *held_.Find(bite->chunk);
  results_.set_unix_offset(ran.unix_offset);
  Duration run = ran.ok_run;
  Duration stopped_run{0};
  uint32_t ended = ran.ok_count;
  uint32_t failed = 0;
  uint32_t stopped = 0;
  chunk.pending.in_own_directory |= ran.in_own_directory;
  chunk.pending.has_kept_files |= ran.has_kept_files;
  if (ran.ok_count > 0) TakePlain(chunk, ran);
  for (const TaskOutcome& outcome : ran.outcomes) {
    if (TakeOutcome(chunk, ran.slot, outcome, outbox)) {
      stopped_run += outcome.run;
      stopped += outcome.begun ? 1 : 0;
      continue;
    }
    run += outcome.run;
    ++ended;
    failed += outcome.status == pb::OK ? 0 : 1;
  }
  accounts_.AddFiles(ran);
  accounts_.Ran(now, ran.slot, ran.began, ran.ended, ran.idle, stopped_run);
  const auto returned = static_cast<uint32_t>(ran.ok_count + ran.outcomes.size() - ended);
  schedule_.Ran(now, ran.slot, ended, run);
  schedule_.Returned(now, ran.slot, stopped, returned - stopped);
  if (ran.idle) schedule_.Free(ran.slot);
  if (batches_.IsDead(chunk.batch())) {  // R92
    results_.Discard(chunk, outbox);
  } else {
    batches_.AddWord(now, chunk, ended, failed, run + ran.files_wait, schedule_.idle());
    // A lack of memory is no fault of the items. R202
    if (!chunk.items.empty() && ended > 0 &&
        (failed == 0 || ran.outcomes[0].note != pb::OVER_MEMORY)) {
      batches_.AddItems(chunk, failed == 0);
    }
    results_.Send(now, chunk, outbox);
  }
  return returned > 0;
}

void TaskFlow::OnUploaded(Instant now, const Uploaded& uploaded, Outbox& outbox) {  // R183
  HeldChunk* const chunk = held_.Find(uploaded.chunk);
  if (chunk == nullptr || !chunk->uploading.contains(uploaded.handle)) return;  // It was dropped.
  context_.Count("R183");
  accounts_.AddReturned(chunk->batch(), uploaded);
  SlotOutcome outcome = std::move(chunk->uploading.extract(uploaded.handle).mapped());
  outcome.upload = 0;
  outcome.attachment = uploaded.attachment;
  if (!uploaded.error.empty() && outcome.status == pb::OK) {  // R184
    outcome.status = pb::FAILED;
    outcome.code = kOutputLostCode;
  }
  if (!uploaded.error.empty()) AddNote(uploaded.error, outcome);
  AddResult(*chunk, std::move(outcome));
  results_.Send(now, *chunk, outbox);
}

void TaskFlow::TakePlain(HeldChunk& chunk, const TasksRan& ran) {
  FANMILL_CHECK(ran.chunk == chunk.id());
  chunk.Ended(ran.ok_first, ran.ok_first + ran.ok_count);
  chunk.pending.plain.push_back({ran.ok_first, ran.ok_count, ran.ok_run, ran.slot, ran.ok_began,
                                 ran.ok_cpu, ran.ok_peak_kib});
}

bool TaskFlow::TakeOutcome(HeldChunk& chunk, uint32_t slot, const TaskOutcome& outcome,
                           Outbox& outbox) {
  FANMILL_CHECK(outcome.chunk == chunk.id());
  if (outcome.status == pb::CANCELLED) {  // R66
    context_.Count("R66");
    chunk.Stopped(outcome.index, outcome.begun);
    if (outcome.code == kTakesOneCode) schedule_.LimitToOne(chunk.batch());
    for (const uint64_t handle : SpillsOf(outcome)) {
      outbox.Send(PeerId{Channel::kExecutor}, OutputDone{handle});
    }
    return true;
  }
  chunk.Ended(outcome.index, outcome.index + 1);
  if (outcome.upload != 0) {
    chunk.uploading.emplace(outcome.upload, SlotOutcome{outcome, slot});
  } else {
    AddResult(chunk, {outcome, slot});
  }
  return false;
}

void TaskFlow::AddResult(HeldChunk& chunk, SlotOutcome outcome) {
  // The spec is gone if the batch has ended meanwhile.
  if (const pb::Spec* spec = batches_.SpecOf(chunk.batch());
      outcome.status != pb::OK && spec != nullptr) {
    outcome.error_line = ErrorLineOf(outcome, *spec, chunk.source->tasks.payload(outcome.index),
                                     context_.options.host);
  }
  chunk.pending.others.push_back(std::move(outcome));
}

void TaskFlow::OnRecall(Instant now, const pb::Recall& recall, Outbox& outbox) {  // R43
  context_.Count("R43");
  uint64_t left = recall.tasks();
  for (auto last = held_.chunks().rbegin(); last != held_.chunks().rend() && left > 0; ++last) {
    HeldChunk& chunk = last->second;
    if (chunk.batch() != recall.batch() || chunk.waiting() == 0) continue;
    left -= chunk.GiveBack(static_cast<uint32_t>(std::min<uint64_t>(left, chunk.waiting())));
    Changed(now, chunk);
  }
  if (left > 0) ClearLateSlots(now, recall.batch(), outbox);
}

void TaskFlow::GiveBackAll(Instant now) {
  for (auto& [id, chunk] : held_.chunks()) {
    if (chunk.GiveBack(chunk.waiting()) > 0) Changed(now, chunk);
  }
}

bool TaskFlow::Yield(Instant now, const pb::Ranges& batches) {
  RangeSet& yielding = results_.yielding();
  return RangeSet::Unpack(batches, UINT32_MAX, &yielding) && GiveBackBatches(now, yielding);
}

bool TaskFlow::GiveBackBatches(Instant now, const RangeSet& batches) {
  if (batches.empty()) return false;
  bool gave_back = false;
  for (auto& [id, chunk] : held_.chunks()) {
    if (!batches.Contains(chunk.batch()) || chunk.GiveBack(chunk.waiting()) == 0) continue;
    Changed(now, chunk);
    gave_back = true;
  }
  return gave_back;
}

void TaskFlow::FreeSlots(Instant now, const RangeSet& batches, Outbox& outbox) {  // R251
  if (batches.empty()) return;
  GiveBackBatches(now, batches);
  for (uint32_t slot = 0; slot < schedule_.slots(); ++slot) {
    const Bite* const bite = schedule_.InSlot(slot);
    if (bite != nullptr && batches.Contains(bite->batch))
      outbox.Send(PeerId{Channel::kExecutor}, ClearSlot{slot});
  }
}

bool TaskFlow::Runs(const pb::RunningTask& task) const {
  const uint32_t slot = task.slot() - 1;
  const Bite* bite = slot < schedule_.slots() ? schedule_.InSlot(slot) : nullptr;
  return bite != nullptr && bite->chunk == task.chunk() && bite->next == task.index();
}

void TaskFlow::StopCopy(const pb::RunningTask& task, Outbox& outbox) {  // R149
  if (!Runs(task)) return;
  context_.Count("R149");
  outbox.Send(PeerId{Channel::kExecutor}, StopAttempt{task.slot() - 1, task.chunk(), task.index()});
}

bool TaskFlow::Cancel(Instant now, const Cancelled& cancelled, Outbox& outbox) {  // R154
  if (cancelled.empty()) return false;
  bool gave_back = false;
  std::map<uint64_t, RangeSet> by_chunk;
  for (const pb::CancelledTasks& named : cancelled) {
    HeldChunk* const chunk = held_.Find(named.chunk());
    RangeSet indexes;
    if (chunk == nullptr || !RangeSet::Unpack(named.indexes(), UINT32_MAX, &indexes)) continue;
    context_.Count("R154");
    // The tasks behind the first cancelled one go back too, so that the waiting ones have no gaps.
    const uint32_t first = FirstIn(indexes, chunk->next, chunk->waiting_end);
    gave_back = chunk->GiveBack(chunk->waiting_end - first) > 0 || gave_back;
    gave_back = StopUploads(*chunk, indexes, outbox) || gave_back;
    Changed(now, *chunk);
    chunk->cancelled = indexes;
    by_chunk[named.chunk()] = std::move(indexes);
  }
  for (uint32_t slot = 0; slot < schedule_.slots(); ++slot) {
    const Bite* const bite = schedule_.InSlot(slot);
    const auto named = bite == nullptr ? by_chunk.end() : by_chunk.find(bite->chunk);
    if (named == by_chunk.end()) continue;
    ClearSlot clear{slot};
    for (uint32_t index = bite->next; index < bite->end; ++index) {
      if (named->second.Contains(index)) clear.stop.Add(index);
    }
    if (!clear.stop.empty()) outbox.Send(PeerId{Channel::kExecutor}, std::move(clear));
  }
  return gave_back;
}

void TaskFlow::SetPaused(Instant now, RangeSet paused, Outbox& outbox) {  // R155
  if (paused == schedule_.paused()) return;
  context_.Count("R155");
  for (uint32_t slot = 0; slot < schedule_.slots(); ++slot) {
    const Bite* const bite = schedule_.InSlot(slot);
    if (bite == nullptr || schedule_.paused().Contains(bite->batch)) continue;
    if (paused.Contains(bite->batch)) outbox.Send(PeerId{Channel::kExecutor}, ClearSlot{slot});
  }
  accounts_.SetPaused(now, paused);
  schedule_.set_paused(std::move(paused));
}

void TaskFlow::SteerParts(const pb::LeaseReply& reply, const RangeSet& halted, Outbox& outbox) {
  for (uint32_t slot = 0; slot < schedule_.slots(); ++slot) {
    const Bite* const bite = schedule_.InSlot(slot);
    if (bite == nullptr || !held_.Find(bite->chunk)->IsPart()) continue;
    if (halted.Contains(bite->batch)) {
      context_.Count("R286");
      outbox.Send(PeerId{Channel::kExecutor},
                  StopAttempt{slot, bite->chunk, bite->next, /*is_of_failed_gang=*/true});
    } else if (!bite->awaits_begin && std::ranges::count(reply.prepared(), bite->batch) > 0) {
      outbox.Send(PeerId{Channel::kExecutor}, StartPart{slot, bite->chunk});
    }
  }
}

void TaskFlow::Drop(Instant now, HeldChunk& chunk, Outbox& outbox) {  // R40
  if (chunk.forsaken) return;
  chunk.Forsake();
  Changed(now, chunk);
  results_.Discard(chunk, outbox);
}

void TaskFlow::KillBatch(Instant now, uint32_t batch, uint64_t generation, Outbox& outbox) {  // R92
  if (!batches_.Kill(now, batch, generation)) return;
  context_.Count("R92");
  for (const uint64_t id : held_.OfBatch(batch)) {
    HeldChunk& chunk = *held_.Find(id);
    chunk.forsaken ? results_.Discard(chunk, outbox) : Drop(now, chunk, outbox);
  }
  // What its ended tasks left behind in other sessions is stopped too.
  if (!batches_.IsStopping(batch)) return;
  accounts_.BatchStopped(batch);
  outbox.Send(PeerId{Channel::kExecutor}, StopTasks{batch, false});
}

bool TaskFlow::ForgetBatches() {
  const RangeSet listed = ListedBatches(context_.member.state());
  RangeSet in_use = listed;
  for (const auto& [id, chunk] : held_.chunks()) {
    if (!in_use.Contains(chunk.batch())) in_use.Add(chunk.batch());
  }
  batches_.ForgetOthers(listed, in_use);
  for (const uint32_t batch : accounts_.BatchesOutside(in_use)) {
    accounts_.Forget(batch);
    schedule_.ForgetBatch(batch);
  }
  return in_use.size() > listed.size();
}

void TaskFlow::Changed(Instant now, HeldChunk& chunk) {
  held_.Recount(chunk);
  accounts_.SetWaitingHere(now, chunk.batch(), held_.WaitingOf(chunk.batch()) > 0, lacking_);
}

}  // namespace fanmill::worker
