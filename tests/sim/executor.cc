#include "tests/sim/executor.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <utility>

#include "lib/core/check.h"
#include "lib/core/limits.h"
#include "lib/core/outcome_code.h"

namespace fanmill::sim {
namespace {

TasksRan RanIn(uint32_t slot, Instant began, Instant ended) {
  TasksRan ran;
  ran.slot = slot;
  ran.idle = false;
  ran.began = ran.ok_began = began;
  ran.ended = ended;
  return ran;
}

TaskOutcome OutcomeFor(const TaskToRun& task) {
  TaskOutcome outcome;
  outcome.chunk = task.chunk;
  outcome.index = task.index;
  return outcome;
}

TaskOutcome StoppedPart(const TaskToRun& task) {  // R286
  TaskOutcome outcome = OutcomeFor(task);
  outcome.status = v1::SIGNALLED;
  outcome.code = SIGTERM;
  outcome.note = v1::STOPPED_PART;
  return outcome;
}

}  // namespace

Executor::Executor(Scheduler& scheduler, Random& random, const ClusterPlan& plan, Checker& checker,
                   CopyChecker& copies, GrantChecker& grants, GangChecker& gangs,
                   FileChecker& files, uint64_t incarnation, Seams seams)
    : scheduler_(scheduler),
      random_(random),
      plan_(plan),
      checker_(checker),
      copies_(copies),
      grants_(grants),
      gangs_(gangs),
      files_(files),
      incarnation_(incarnation),
      seams_(std::move(seams)) {}

const BatchPlan& Executor::PlanOf(const v1::Spec& spec) const {
  return plan_.batches.at(std::stoul(spec.name().substr(5)));
}

void Executor::Deliver(const Message& message) {
  std::visit(Overloaded{
                 [&](const RunTasks& run) { Run(run); },
                 [&](const StopTasks& stop) {
                   StopRunning(stop);
                   TellStopped(stop.batch);
                 },
                 [&](const StartPart& start) { Start(start); },
                 [&](const StopAttempt& stop) { StopCopy(stop); },
                 [&](const DrainSlots&) {
                   for (const auto& [slot_number, slot] : slots_) Clear({slot_number});
                 },
                 [&](const ClearSlot& clear) { Clear(clear); },
                 [&](const PeekOutput& peek) { Peek(peek); },
                 [&](const ReadOutput& read) { Read(read); },
                 [&](const OutputDone& done) {
                   if (uploads_.contains(done.handle)) {
                     uploads_[done.handle] = true;
                     files_.OnUploadStopped();
                   } else if (spills_.erase(done.handle) == 0) {
                     checker_.Fail("a spilled output was released twice");
                   }
                 },
                 [](const FetchAhead&) {},
                 [](const auto&) { FANMILL_CHECK(false, "not a message for an executor"); },
             },
             message);
}

void Executor::Run(const RunTasks& run) {
  Slot& slot = slots_[run.slot];
  FANMILL_CHECK(!slot.busy, "a busy slot was given tasks");
  FANMILL_CHECK(!run.tasks.empty(), "a slot was given no task");
  checker_.CheckOutcome(PlanOf(*run.spec), *run.spec);
  slot.work = run;
  slot.next = 0;
  slot.busy = true;
  slot.is_held = run.place != nullptr;
  slot.is_of_failed_gang = false;
  if (slot.is_held)
    gangs_.OnHanded(incarnation_, seams_.machine, PlanOf(*run.spec), run.tasks[0].task, *run.place);
  Begin(run.slot);
}

// Where what runs at once ends: a plain span runs as one.
size_t Executor::RunningEnd(const Slot& slot) const {
  return PlanOf(*slot.work.spec).plain ? slot.work.tasks.size() : slot.next + 1;
}

void Executor::Begin(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  const BatchPlan& plan = PlanOf(*slot.work.spec);
  slot.began = seams_.local_now();
  ++slot.turn;
  Duration run{0};
  const size_t end = RunningEnd(slot);
  for (size_t i = slot.next; i < end; ++i) {
    const TaskToRun& task = slot.work.tasks[i];
    if (task.payload != plan.Payload(task.task)) {
      checker_.Fail("a task was given the payload of another: " + std::string(task.payload));
    }
    if (task.attachment != plan.Attachment(task.task)) checker_.Fail("a task has wrong files");
    if (task.number != plan.NumberOf(task.task)) checker_.Fail("a task has a wrong number");
    if (plan.CanStartOn(seams_.machine)) {
      checker_.OnTaskStarts(incarnation_, slot.work.batch, plan.index, task.task);
      checker_.OnMachineWorks(seams_.machine, plan.index);
      if (!plan.plain) copies_.OnStart({incarnation_, slot_number}, slot.work.batch, task.task);
      if (!slot.is_held && std::exchange(slot.work.reports_begin, false))
        seams_.reply(TasksBegan{slot_number});
      run += plan.Run(task.task);
    } else {
      checker_.OnNotStarted(seams_.machine, plan.index, task.task);
    }
  }
  checker_.OnRuns(incarnation_, slot.work.batch, static_cast<int>(end - slot.next));
  grants_.OnStart({incarnation_, slot_number}, plan, slot.work.tasks[slot.next].task,
                  slot.work.grant);
  if (!slot.is_held || !plan.CanStartOn(seams_.machine))
    return After(run, slot_number, plan.plain ? &Executor::EndPlainSpan : &Executor::AwaitOthers);
  const uint64_t fetch_us = random_.Uniform(1 + static_cast<uint64_t>(plan.fetch_max.count()));
  After(Micros(static_cast<int64_t>(fetch_us)), slot_number, &Executor::Prepared);
}

// Takes the step, unless something else has happened in the slot by then.
void Executor::After(Duration delay, uint32_t slot_number, void (Executor::*step)(uint32_t)) {
  scheduler_.In(delay, [this, alive = alive_, slot_number, step, turn = slots_[slot_number].turn] {
    if (*alive && slots_[slot_number].busy && slots_[slot_number].turn == turn)
      (this->*step)(slot_number);
  });
}

void Executor::Prepared(uint32_t slot_number) {  // R285
  const RunTasks& work = slots_[slot_number].work;
  gangs_.OnPrepared(PlanOf(*work.spec), work.tasks[0].task);
  seams_.reply(TasksBegan{slot_number});
}

void Executor::Start(const StartPart& start) {
  Slot& slot = slots_[start.slot];
  if (!slot.busy || !slot.is_held || slot.stopping || slot.work.tasks[0].chunk != start.chunk)
    return;
  const BatchPlan& plan = PlanOf(*slot.work.spec);
  slot.is_held = false;
  slot.began = seams_.local_now();
  gangs_.OnStart(plan, slot.work.tasks[0].task);
  After(plan.Run(slot.work.tasks[0].task), start.slot, &Executor::AwaitOthers);
}

void Executor::AwaitOthers(uint32_t slot_number) {
  const Slot& slot = slots_[slot_number];
  if (slot.is_held || !gangs_.Waits(PlanOf(*slot.work.spec), slot.work.tasks[slot.next].task))
    return AwaitReader(slot_number);
  After(Millis(200), slot_number, &Executor::AwaitOthers);
}

// R157
void Executor::AwaitReader(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  if (!PlanOf(*slot.work.spec).is_live) return Release(slot_number);
  slot.is_unread = true;
  scheduler_.In(Seconds(5), [this, alive = alive_, slot_number, turn = slot.turn] {
    if (*alive && slots_[slot_number].turn == turn) Release(slot_number);
  });
}

void Executor::Release(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  slot.is_unread = false;
  ++slot.turn;
  slot.stopping && !slot.is_of_failed_gang ? Stopped(slot_number) : End(slot_number);
}

void Executor::EndPlainSpan(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  const auto count = static_cast<uint32_t>(slot.work.tasks.size());
  checker_.OnRuns(incarnation_, slot.work.batch, -static_cast<int>(count));
  grants_.OnEnd({incarnation_, slot_number});
  const uint32_t plan_index = PlanOf(*slot.work.spec).index;
  for (const TaskToRun& task : slot.work.tasks) checker_.OnTaskSucceeds(plan_index, task.task);
  slot.busy = false;
  // One word per run of consecutive indexes of a chunk, as the real executor tells it.
  const Instant ended = seams_.local_now();
  for (uint32_t begin = 0; begin < count;) {
    const TaskToRun& first = slot.work.tasks[begin];
    uint32_t end = begin + 1;
    while (end < count && slot.work.tasks[end].chunk == first.chunk &&
           slot.work.tasks[end].index == first.index + (end - begin)) {
      ++end;
    }
    TasksRan ran = RanIn(slot_number, slot.began, ended);
    ran.in_own_directory = PlanOf(*slot.work.spec).HasOwnFolderOn(HostNameOf(seams_.machine));
    ran.idle = end == count;
    ran.chunk = first.chunk;
    ran.ok_first = first.index;
    ran.ok_count = end - begin;
    ran.ok_run = end == count ? ended - slot.began : Duration{0};
    seams_.reply(std::move(ran));
    begin = end;
  }
}

TaskOutcome Executor::OutcomeOf(const BatchPlan& plan, const TaskToRun& task, const Grant* grant) {
  TaskOutcome outcome = OutcomeFor(task);
  if (!plan.CanStartOn(seams_.machine)) {
    outcome.status = v1::NOT_STARTED;
    outcome.code = WithHostError(0, ENOENT);  // R114
    outcome.err = "no program";
    return outcome;
  }
  outcome.run = plan.Run(task.task);
  if (grant != nullptr && plan.MemoryUsed(task.task) > grant->memory_bytes) {  // R166
    checker_.OnOutOfMemory(plan.index, task.task);
    outcome.status = v1::SIGNALLED;
    outcome.code = SIGKILL;
    outcome.note = v1::OVER_MEMORY;
    outcome.err = "it used too much memory";
    return outcome;
  }
  const Fate fate = plan.FateOf(task.task);
  const bool is_unlucky = plan.broken_gpu.empty() || grant == nullptr
                              ? task.attempt == 1
                              : std::ranges::count(grant->items.at("gpu"), plan.broken_gpu) > 0;
  if (fate == Fate::kFails || (fate == Fate::kFlaky && is_unlucky)) {
    if (grant != nullptr) grants_.OnFailure(incarnation_, plan, task.task, *grant);
    outcome.status = v1::FAILED;
    outcome.code = fate == Fate::kFails ? BatchPlan::kFailsCode : BatchPlan::kFlakyCode;
    outcome.err = std::string(task.payload) + ": failed";
    if (plan.output_bytes > 0) Print(plan.OutputBytes(task.task), outcome);
    return outcome;
  }
  if (plan.LosesOutputOn(seams_.machine, task.task)) {  // R147
    checker_.OnDiskFull(seams_.machine, plan.index, task.task);
    outcome.status = v1::FAILED;
    outcome.code = WithHostError(kOutputLostCode, ENOSPC);
    outcome.err = "the disk: failed";
    return outcome;
  }
  checker_.OnTaskSucceeds(plan.index, task.task);
  outcome.value = plan.Value(task.task);
  Print(plan.OutputBytes(task.task), outcome);
  return outcome;
}

void Executor::Print(uint64_t bytes, TaskOutcome& outcome) {
  if (bytes <= kInlineOutputBytesMax) return outcome.out.resize(bytes, BatchPlan::kFiller);
  outcome.out_spill = SpilledOutput{next_handle_, bytes, 0};
  spills_[next_handle_++] = bytes;
}

void Executor::End(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  const BatchPlan& plan = PlanOf(*slot.work.spec);
  const TaskToRun& task = slot.work.tasks[slot.next];
  const bool started = plan.CanStartOn(seams_.machine);
  slot.stopping = false;
  if (started && !slot.is_of_failed_gang && plan.FateOf(task.task) == Fate::kPoison)
    return seams_.poison(false);
  if (plan.greed_kills_job && plan.MemoryUsed(task.task) > slot.work.grant->memory_bytes)
    return seams_.poison(true);
  checker_.OnRuns(incarnation_, slot.work.batch, -1);
  copies_.OnEnd({incarnation_, slot_number});
  grants_.OnEnd({incarnation_, slot_number});
  TasksRan ran = RanIn(slot_number, slot.began, seams_.local_now());
  ran.in_own_directory = started && plan.HasOwnFolderOn(HostNameOf(seams_.machine));
  ran.outcomes.push_back(slot.is_of_failed_gang ? StoppedPart(task)
                                                : OutcomeOf(plan, task, slot.work.grant.get()));
  ran.outcomes.back().began = slot.began;
  const v1::Status status = ran.outcomes.back().status;
  if (plan.parts > 0) gangs_.OnEnd(plan, task.task, status == v1::OK);
  if (plan.has_files && (status == v1::OK || status == v1::FAILED))  // R184
    StartUpload(slot, ran.outcomes.back());
  checker_.OnTaskEnds(plan.index, task.task, seams_.machine, slot_number, slot.began);
  ran.idle = ++slot.next == slot.work.tasks.size();
  slot.busy = !ran.idle;
  if (!ran.idle) Begin(slot_number);
  seams_.reply(std::move(ran));
}

// A few uploads fail, and a few outlast a lease. R183
void Executor::StartUpload(const Slot& slot, TaskOutcome& outcome) {
  const uint64_t task = slot.work.tasks[slot.next].task;
  const FileChecker::Upload upload{incarnation_, outcome.chunk, task};
  outcome.upload = next_handle_++;
  uploads_[outcome.upload] = false;
  files_.OnUploadBegins(upload, slot.work.batch, outcome.status == v1::OK);
  const bool fails = outcome.status == v1::OK && OneIn(random_, 200);
  if (fails) checker_.OnOutputLost(PlanOf(*slot.work.spec).index, task);
  const uint64_t most_us = OneIn(random_, 200) ? 8'000'000 : 100'000;
  scheduler_.In(Micros(1 + static_cast<int64_t>(random_.Uniform(most_us))),
                [this, alive = alive_, upload, fails, handle = outcome.upload] {
                  if (!*alive) return;
                  Uploaded uploaded{handle, std::get<1>(upload)};
                  if (fails || uploads_[handle]) {
                    uploaded.error = "the upload: failed";
                  } else {
                    v1::Attachment attachment;
                    attachment.mutable_value()->set_name(std::to_string(handle));
                    attachment.mutable_value()->set_size(attachment.value().name().size());
                    uploaded.attachment = attachment.SerializeAsString();
                  }
                  files_.OnUploaded(upload, uploaded);
                  seams_.reply(std::move(uploaded));
                });
}

// What runs takes a moment to die; the slot is busy as long. What ended tasks left behind takes one
// too.
void Executor::StopRunning(const StopTasks& stop) {
  for (const auto& [slot_number, slot] : slots_) {
    if (slot.busy && (stop.batch == 0 || slot.work.batch == stop.batch)) {
      StopSlot(slot_number, stop.now);
    }
  }
}

void Executor::StopCopy(const StopAttempt& stop) {
  const Slot& slot = slots_[stop.slot];
  if (!slot.busy || slot.stopping) return;
  const BatchPlan& plan = PlanOf(*slot.work.spec);
  const TaskToRun& task = slot.work.tasks[slot.next];
  if (plan.plain || !plan.CanStartOn(seams_.machine)) return;
  if (task.chunk != stop.chunk || task.index != stop.index) return;
  if (!stop.is_of_failed_gang) copies_.OnStoppedAsCopy({incarnation_, stop.slot});
  StopSlot(stop.slot, false);
  slots_[stop.slot].is_of_failed_gang = stop.is_of_failed_gang && !slot.is_held;
}

void Executor::StopSlot(uint32_t slot_number, bool now) {
  Slot& slot = slots_[slot_number];
  slot.is_of_failed_gang = false;
  if (slot.stopping && !now) return;
  slot.stopping = true;
  const uint64_t turn = ++slot.turn;
  const auto grace = Micros(static_cast<int64_t>(random_.Uniform(now ? 1'000 : 50'000)));
  scheduler_.In(grace, [this, alive = alive_, slot_number, turn] {
    if (*alive && slots_[slot_number].turn == turn) AwaitReader(slot_number);
  });
}

void Executor::TellStopped(uint32_t batch) {
  scheduler_.In(Micros(1 + static_cast<int64_t>(random_.Uniform(5'000))),
                [this, alive = alive_, batch] {
                  if (!*alive) return;
                  for (const auto& [slot_number, slot] : slots_) {
                    const bool concerned = batch == 0 || slot.work.batch == batch;
                    if (slot.busy && slot.stopping && concerned) return TellStopped(batch);
                  }
                  seams_.reply(TasksStopped{batch});
                });
}

void Executor::Stopped(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  checker_.OnRuns(incarnation_, slot.work.batch, -static_cast<int>(RunningEnd(slot) - slot.next));
  copies_.OnEnd({incarnation_, slot_number});
  grants_.OnEnd({incarnation_, slot_number});
  if (slot.work.place != nullptr)
    gangs_.OnEnd(PlanOf(*slot.work.spec), slot.work.tasks[0].task, false);
  slot.busy = slot.stopping = false;
  TasksRan ran = RanIn(slot_number, slot.began, seams_.local_now());
  ran.idle = true;
  GiveBack(slot, slot.next, ran);
  seams_.reply(std::move(ran));
}

// A plain span runs as one, so it ends by itself.
void Executor::Clear(const ClearSlot& clear) {
  Slot& slot = slots_[clear.slot];
  if (!slot.busy || slot.stopping || PlanOf(*slot.work.spec).plain) return;
  if (RunningEnd(slot) < slot.work.tasks.size()) {
    TasksRan ran = RanIn(clear.slot, slot.began, slot.began);
    GiveBack(slot, RunningEnd(slot), ran);
    seams_.reply(std::move(ran));
  }
  if (slot.is_held || clear.stop.Contains(slot.work.tasks[slot.next].index))
    StopSlot(clear.slot, false);
}

void Executor::Peek(const PeekOutput& peek) {
  const Slot& slot = slots_[peek.slot];
  OutputPeeked peeked;
  bool has_all = false;
  peeked.reply.set_request(peek.request.request());
  if (slot.busy && slot.work.batch == peek.request.batch() &&
      slot.work.tasks[slot.next].task == peek.request.task()) {
    peeked.reply.set_state(v1::OutputReply::RUNNING);
    peeked.reply.set_chunk(slot.work.tasks[slot.next].chunk);
    peeked.reply.set_stdout_bytes(std::string(slot.work.tasks[slot.next].payload) +
                                  (slot.is_unread ? BatchPlan::kLastWords : ""));
    has_all = slot.is_unread && peek.request.chunk() == peeked.reply.chunk() &&
              peek.request.stdout_offset() == peeked.reply.stdout_bytes().size();
  }
  seams_.reply(std::move(peeked));
  if (has_all) Release(peek.slot);
}

// All from `first` on.
void Executor::GiveBack(Slot& slot, size_t first, TasksRan& ran) const {
  const size_t begun = slot.is_held ? 0 : RunningEnd(slot);
  for (size_t i = first; i < slot.work.tasks.size(); ++i) {
    TaskOutcome outcome = OutcomeFor(slot.work.tasks[i]);
    outcome.status = v1::CANCELLED;
    outcome.begun = i < begun;
    ran.outcomes.push_back(std::move(outcome));
  }
  slot.work.tasks.resize(first);
}

void Executor::Read(const ReadOutput& read) {
  const auto spill = spills_.find(read.handle);
  if (spill == spills_.end()) {
    checker_.Fail("an output was read after its release");
    return;
  }
  const uint64_t left = read.offset < spill->second ? spill->second - read.offset : 0;
  OutputRead answer{read.handle, read.offset,
                    std::string(std::min<uint64_t>(left, read.size), BatchPlan::kFiller)};
  scheduler_.In(Micros(100), [this, alive = alive_, answer = std::move(answer)] {
    if (*alive) seams_.reply(answer);
  });
}

std::vector<v1::StartedAttempt> Executor::Started() const {
  std::vector<v1::StartedAttempt> started;
  for (const auto& [slot_number, slot] : slots_) {
    if (!slot.busy) continue;
    for (size_t i = slot.next; i < RunningEnd(slot); ++i) {
      v1::StartedAttempt attempt;
      attempt.set_batch(slot.work.batch);
      attempt.set_task(slot.work.tasks[i].task);
      attempt.set_chunk(slot.work.tasks[i].chunk);
      attempt.set_attempt(slot.work.tasks[i].attempt);
      started.push_back(attempt);
    }
  }
  return started;
}

}  // namespace fanmill::sim
