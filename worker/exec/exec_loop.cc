#include "worker/exec/exec_loop.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <utility>

#include "lib/core/check.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/os/clock.h"
#include "worker/exec/grant.h"
#include "worker/process/descendants.h"
#include "worker/process/prompt_thread.h"

namespace fanmill {
namespace {

// A host short of processes or descriptors is asked again, for five seconds in all.
constexpr Duration kTryAgainAfter = Millis(100);
constexpr int kTriesMax = 50;
constexpr size_t kMakersMax = 64;  // batches whose commands are prepared
constexpr int kEventsMax = 128;    // per look
// The loop wakes this often while a time limit runs. Only so can it measure its own delay.
constexpr Duration kLookAtClockEvery = Millis(100);

bool IsShortage(int error) {
  return error == EAGAIN || error == EMFILE || error == ENFILE || error == ENOMEM;
}

// Above those that a child gives another meaning.
FileDescriptor CopyForTasks(int fd) {
  FileDescriptor copy(fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
  FANMILL_CHECK(copy.get() >= 0, "there is no such descriptor for tasks to inherit");
  return copy;
}

}  // namespace

ExecLoop::ExecLoop(const HandlerTools& tools, Mailbox<Order>& orders)
    : tools_(tools),
      orders_(orders),
      epoll_fd_(epoll_create1(EPOLL_CLOEXEC)),
      holders_(tools.memory_bytes, memory_watch_),
      slots_(tools.table.slots()),
      shared_term_(tools),
      tool_slots_(
          tools, shared_term_, holders_, starts_,
          [this](uint32_t slot, int fd, uint32_t events) { Watch(slot, fd, kTool, events); }),
      timers_(tools.table.slots()),
      watch_output_(tools.table.slots()),
      job_looks_(tools.table.slots()),
      stops_(tools.on_leftovers ? std::bind_front(&ExecLoop::ReportLeftovers, this)
                                : TaskStops::OnLeftovers()),
      usage_(tools.table.slots(), memory_watch_) {
  FANMILL_CHECK(epoll_fd_ >= 0);
  Watch(0, orders_.event_fd(), kOrders);
  Watch(0, holders_.event_fd(), kTooMuchMemory);
  Watch(0, shared_term_.event_fd(), kJobSignal);
  if (tools_.lines != nullptr) Watch(0, tools_.lines->event_fd(), kRoomForLines);
  if (tools_.output.mode == TaskOutput::Mode::kInherited) {
    inherited_out_ = CopyForTasks(tools_.output.out_fd);
    inherited_err_ = CopyForTasks(tools_.output.err_fd);
  }
}

ExecLoop::~ExecLoop() { close(epoll_fd_); }

void ExecLoop::Run() {
  RunPromptly();
  while (!quitting_ || stops_.HasBatches()) {
    epoll_event events[kEventsMax];
    const int n = epoll_wait(epoll_fd_, events, kEventsMax, PlanWait());
    FANMILL_CHECK(n >= 0 || errno == EINTR);
    expected_ = CheckedNow();
    for (int i = 0; i < n; ++i) OnEvent(events[i], CheckedNow());
    const Instant now = CheckedNow();
    if (shared_term_.NextDeadline() <= now) shared_term_.NoteSignals();
    while (const auto slot = timers_.TakeDue(now)) OnTimer(*slot);
    while (const auto slot = watch_output_.TakeDue(now)) WatchOutput(*slot);
    while (const auto slot = job_looks_.TakeDue(now)) LookAtJob(*slot);
    tool_slots_.AdvanceDue(CheckedNow());
    StopGrantHolders();
    GoOnWithStops();
    StartQueued();
    if (tell_at_ <= now) TellEnds();
    if (usage_.NextDeadline() <= now) usage_.SampleDue(now);
    if (reap_at_ <= now) ReapAdoptedSometimes();
  }
}

int ExecLoop::PlanWait() {
  const Instant now = CheckedNow();
  const Instant next = std::min({timers_.Next(), watch_output_.Next(), tool_slots_.NextDeadline(),
                                 reap_at_, stops_.NextDeadline(), tell_at_, usage_.NextDeadline(),
                                 shared_term_.NextDeadline(), job_looks_.Next()});
  const bool has_limits = timers_.Next() != kNever || tool_slots_.NextDeadline() != kNever;
  const Duration wait_max = has_limits ? kLookAtClockEvery : Seconds(3600);
  const Duration wait =
      starts_.empty() ? std::clamp(next - now, Duration(0), wait_max) : Duration(0);
  const bool is_endless = next == kNever && starts_.empty();
  expected_ = is_endless ? kNever : After(expected_, wait);
  return is_endless ? -1 : static_cast<int>((wait.count() + 999) / 1000);
}

void ExecLoop::OnEvent(const epoll_event& event, Instant now) {
  const auto slot_number = static_cast<uint32_t>(event.data.u64 >> kWhatBits);
  switch (event.data.u64 & ((1 << kWhatBits) - 1)) {
    case kOrders:
      return TakeOrders();
    case kOutput:
      return OnOutput(slot_number);
    case kRoomForLines:
      return OnRoomForLines();
    case kTool:
      return tool_slots_.Advance(slot_number, now);
    case kTooMuchMemory:
      return holders_.OnEvent();
    case kJobSignal:
      return shared_term_.NoteSignals();
    default:
      ReapIfEnded(slot_number);
  }
}

void ExecLoop::TakeOrders() {
  for (Order& order : orders_.Take()) taken_.push_back(std::move(order));
  while (!taken_.empty()) {
    Order order = std::move(taken_.front());
    taken_.pop_front();
    OnOrder(order);
  }
}

void ExecLoop::OnOrder(Order& order) {
  if (auto* work = std::get_if<RunTasks>(&order)) OnRun(*work);
  if (auto* start = std::get_if<StartPart>(&order)) {
    if (slots_[start->slot].ReleasePart(start->chunk)) TryAgain(start->slot);
  }
  if (auto* stop = std::get_if<StopTasks>(&order)) OnStop(*stop);
  if (auto* stop = std::get_if<StopAttempt>(&order)) OnStopAttempt(*stop);
  if (auto* clear = std::get_if<ClearSlot>(&order)) {
    tool_slots_.Clear(*clear);
    OnClear(*clear);
  }
  if (auto* peek = std::get_if<PeekOutput>(&order)) OnPeek(*peek);
  if (auto* inspect = std::get_if<InspectAttempts>(&order)) OnInspect(*inspect);
  if (std::holds_alternative<DrainSlots>(order)) {
    closed_ = true;
    tool_slots_.Drain();
    for (uint32_t i = 0; i < slots_.size(); ++i) OnClear({i});
  }
  if (auto* pause = std::get_if<Pause>(&order)) OnPause(*pause);
  if (std::holds_alternative<Quit>(order)) {
    quitting_ = true;
    OnStop({.batch = 0, .now = true});
  }
}

void ExecLoop::OnRun(RunTasks& work) {
  shared_term_.NoteSignals();
  if (IsTool(work.spec->handler())) return tool_slots_.Run(std::move(work));
  const uint32_t slot_number = work.slot;
  Slot& slot = slots_[slot_number];
  FANMILL_CHECK(slot.phase == Phase::kIdle, "a busy slot was given tasks");
  slot.maker = MakerOf(work);
  slot.work = std::move(work);
  slot.next = 0;
  slot.tries = 0;
  slot.tally.emplace(tools_.answers, slot_number, Now());
  Advance(slot_number);
}

std::shared_ptr<CommandMaker> ExecLoop::MakerOf(const RunTasks& work) {
  const auto known = makers_.find(work.batch);
  if (known != makers_.end() && known->second->spec() == work.spec) return known->second;
  if (makers_.size() >= kMakersMax) makers_.clear();
  auto maker = std::make_shared<CommandMaker>(work.batch, work.spec, tools_.environment,
                                              !tools_.host.empty());
  makers_[work.batch] = maker;
  return maker;
}

void ExecLoop::Advance(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  while (slot.next < slot.work.tasks.size()) {
    if (closed_) return GiveBackRest(slot_number);
    slot.began = slot.limits_began = CheckedNow();
    if (tools_.lines != nullptr && !tools_.lines->HasRoom()) {
      slot.phase = Phase::kWaiting;
      return;
    }
    if (slot.work.grant != nullptr && !holders_.MakeRoom(*slot.work.grant)) {
      slot.phase = Phase::kWaiting;
      return timers_.Set(slot_number, After(slot.began, GrantHolders::kAskAgainAfter));
    }
    if (!starts_.Admit(slot_number)) {
      slot.phase = Phase::kWaiting;
      return;
    }
    SpawnFailure failure;
    const Start start = StartTask(slot_number, &failure);
    if (start == Start::kRuns) {
      slot.tries = 0;
      return;
    }
    if (start == Start::kAwaitsPartners) {
      slot.phase = Phase::kWaiting;
      if (std::exchange(slot.work.reports_begin, false))
        tools_.answers.Put(TasksBegan{slot_number});
      return;
    }
    if (start == Start::kNotNow && ++slot.tries < kTriesMax) {
      slot.phase = Phase::kWaiting;
      timers_.Set(slot_number, After(slot.began, kTryAgainAfter));
      return;
    }
    slot.tries = 0;
    NoteEnd(slot_number, NotStartedFor(slot.task(), failure), Now());
  }
}

// R114
TaskOutcome ExecLoop::NotStartedFor(const TaskToRun& task, const SpawnFailure& failure) const {
  const bool is_tasks_fault = failure.error == EINVAL || failure.error == E2BIG;
  if (is_tasks_fault || tools_.host.empty()) return NotStarted(task, failure.text);
  return NotStarted(task, tools_.host + ": " + failure.text, failure.error, failure.lacks_files);
}

void ExecLoop::TryAgain(uint32_t slot_number) {
  timers_.Set(slot_number, kNever);
  slots_[slot_number].phase = Phase::kIdle;
  Advance(slot_number);
}

void ExecLoop::StartQueued() {
  starts_.BeginRound();
  while (const std::optional<uint32_t> slot_number = starts_.TakeNext()) {
    tool_slots_.AdvanceIfUsed(*slot_number);
    Slot& slot = slots_[*slot_number];
    if (slot.phase != Phase::kWaiting) continue;
    if (slot.next == 0) slot.tally.emplace(tools_.answers, *slot_number, Now());  // No task ran.
    TryAgain(*slot_number);
  }
}

ExecLoop::Start ExecLoop::StartTask(uint32_t slot_number, SpawnFailure* failure) {
  Slot& slot = slots_[slot_number];
  const TaskToRun& task = slot.task();
  slot.maker->MoveTo(slot.work.workplace.get());
  *failure = slot.maker->Make(task, slot_number);
  if (failure->error != 0) return Start::kFailed;
  if (slot.AwaitsPartners()) return Start::kAwaitsPartners;
  *failure = {EMFILE, OpenOutput(slot, task)};
  if (!failure->text.empty()) return Start::kNotNow;
  SlotEntry entry{SlotState::kStarting, slot.work.batch, task.task, task.chunk, task.attempt, 0};
  tools_.table.slot(slot_number).Set(entry);
  Spawned spawned = SpawnTask(slot);
  if (spawned.failure.error != 0) {
    tools_.table.slot(slot_number).Set({});
    *failure = std::move(spawned.failure);
    return IsShortage(failure->error) ? Start::kNotNow : Start::kFailed;
  }
  entry.state = SlotState::kRunning;
  entry.pid = spawned.child.pid;
  tools_.table.slot(slot_number).Set(entry);
  tools_.load.NoteAttempt();
  if (slot.maker->directory().is_own()) slot.tally->NoteOwnDirectory();
  slot.child = spawned.child;
  slot.phase = Phase::kRunning;
  slot.was_stopped = slot.used_too_much = false;
  if (!MarksOf(slot.work).empty()) {
    slot.job.emplace(slot.work);
    job_looks_.Set(slot_number, JobAttempt::NextLook(slot.began));
  }
  slot.holder = holders_.Add(slot_number, slot.child, slot.work.grant, GrantHolder::kCommand);
  usage_.Begin(slot_number, slot.child.pid, slot.began);
  Watch(slot_number, slot.child.pidfd, kProcess);
  if (slot.capture) WatchOutputInTime(slot_number);
  timers_.Set(slot_number, DeadlineOf(slot));
  if (std::exchange(slot.work.reports_begin, false)) tools_.answers.Put(TasksBegan{slot_number});
  return Start::kRuns;
}

Spawned ExecLoop::SpawnTask(Slot& slot) {
  std::optional<Command> granted;
  if (slot.work.grant || slot.work.workplace || slot.work.place != nullptr)
    granted = WithGrant(slot.maker->command(), slot.work, tools_.environment);
  const Command& command = granted.has_value() ? *granted : slot.maker->command();
  if (!slot.capture) {
    return Spawn(command, inherited_out_.get(), inherited_err_.get(), changed_signals_);
  }
  Capture& capture = *slot.capture;
  Spawned spawned =
      Spawn(command, capture.stdout_for_child(), capture.stderr_for_child(), changed_signals_);
  capture.CloseChildEnds();
  if (spawned.failure.error != 0) {
    capture.Finish();
    capture.Take();
  }
  return spawned;
}

// By the timeout of its batch, or by the share of what is usual: whatever comes first.
Instant ExecLoop::DeadlineOf(const Slot& slot) const {
  const pb::Spec& spec = *slot.work.spec;
  Duration limit = TimeoutOf(spec);
  if (spec.timeout_percent() > 0) {
    const auto share = usual_times_.Share(slot.work.batch, spec.timeout_percent());
    limit = std::min(limit, share.value_or(limit));
  }
  return limit == Duration::max() ? kNever : After(slot.limits_began, limit);
}

// What is usual holds for those too that began when nobody knew it.
void ExecLoop::LearnFrom(const Slot& ended, const TaskOutcome& outcome) {
  const uint32_t batch = ended.work.batch;
  if (ended.work.spec->timeout_percent() == 0 || outcome.status == pb::TIMED_OUT ||
      outcome.status == pb::CANCELLED) {
    return;
  }
  const bool trailed = ended.phase == Phase::kTrailing;
  usual_times_.Add(batch, trailed ? ended.rest.since - ended.began : outcome.run);
  for (uint32_t i = 0; i < slots_.size(); ++i) {
    const Slot& slot = slots_[i];
    if (slot.phase != Phase::kRunning || slot.work.batch != batch || slot.child.pid < 0) continue;
    timers_.Set(i, DeadlineOf(slot));
  }
}

// Mostly not to be taken out again: the descriptors leave the set when they are closed.
void ExecLoop::Watch(uint32_t slot_number, int fd, uint32_t what, uint32_t events) {
  epoll_event event{};
  event.events = events;
  event.data.u64 = (uint64_t{slot_number} << kWhatBits) | what;
  FANMILL_CHECK(epoll_ctl(epoll_fd_, EPOLL_CTL_ADD, fd, &event) == 0);
  const bool is_of_child = what == kProcess || what == kTool;
  if (is_of_child && reap_at_ == kNever) reap_at_ = After(Now(), reap_wait_ = kReapAdoptedEvery);
}

void ExecLoop::OnTimer(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  switch (slot.phase) {
    case Phase::kWaiting:
      return TryAgain(slot_number);
    case Phase::kRunning:
      if (ReapIfEnded(slot_number)) return;
      slot.LogStop(JobAttempt::Stop::kTimeLimit);
      slot.phase = Phase::kTimedOut;
      return StopChild(slot_number, false);
    case Phase::kTrailing:
      return LookAtRest(slot_number);
    case Phase::kUnread:
      return EndUnread(slot_number);
    case Phase::kTimedOut:
    case Phase::kStopping:
      return slot.child.pid > 0 ? StopChild(slot_number, true) : LookAtStoppedRest(slot_number);
    case Phase::kIdle:
    case Phase::kStopped:
    case Phase::kSweeping:
      FANMILL_CHECK(false, "a slot where nothing runs has a deadline");
  }
}

}  // namespace fanmill
