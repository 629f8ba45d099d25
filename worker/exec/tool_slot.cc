#include "worker/exec/tool_slot.h"

#include <algorithm>
#include <iterator>

#include "lib/core/handlers.h"
#include "worker/exec/grant.h"
#include "worker/exec/handler.h"
#include "worker/exec/tool_workplace.h"

namespace fanmill {
namespace {

using ToolPhase = ToolProcess::Phase;

constexpr Duration kLookForBatchEnd = Millis(250);

}  // namespace

void ToolSlot::Run(std::shared_ptr<Tool> tool, RunTasks work, Instant now) {
  FANMILL_CHECK(tasks_ == nullptr, "a busy slot was given tasks");
  tool_ = std::move(tool);
  tasks_ = std::make_unique<ToolTasks>(tools_, *tool_, std::move(work), now);
  is_cancelled_ = false;
}

void ToolSlot::Stop(const StopTasks& stop, Instant now) {
  if (tasks_ != nullptr && Concerns(stop, tasks_->work().batch)) {
    is_cancelled_ = true;
    if (busy_ != nullptr) {
      ReadAnswers(now);  // These tasks keep their results.
      busy_->process->Stop(now, stop.now);
    }
  }
  for (Instance& instance : instances_) {
    if (&instance == busy_ || !Concerns(stop, instance.tool->batch())) continue;
    const bool worker_leaves = stop.batch == 0;
    if (!stop.now && (worker_leaves || instance.tool->IsAwaited())) {  // R207
      instance.process->Close(now);
    } else {
      instance.process->Stop(now, stop.now);
    }
  }
}

void ToolSlot::StopOne(const StopAttempt& stop, Instant now) {
  if (tasks_ == nullptr || busy_ == nullptr || !tasks_->Runs(stop)) return;
  ReadAnswers(now);
  if (!answers_.empty()) return;
  is_cancelled_ = true;
  busy_->process->Stop(now, MayBeRescheduled(tools_.suspension, now));
}

void ToolSlot::Clear(const ClearSlot& clear, Instant now) {
  if (tasks_ != nullptr) tasks_->Clear(clear.stop);
}

void ToolSlot::SkipRunTime(Duration pause, Instant now) {
  if (tasks_ != nullptr) tasks_->Postpone(pause, now);
}

void ToolSlot::ExtendDeadlines(Duration delay) {
  for (Instance& instance : instances_) instance.process->Postpone(delay);
}

Instant ToolSlot::Advance(Instant now, bool drains) {
  Instant due = kNever;
  if (tasks_ != nullptr) {
    do {
      due = AdvanceTasks(*tasks_, now, drains);
    } while (due <= now && !tasks_->IsDone());
    due = std::min(due, tasks_->Report(now));
    if (tasks_->IsDone()) {
      tasks_.reset();
      tool_.reset();
      busy_ = nullptr;
      due = kNever;
    }
  }
  return std::min(due, AdvanceIdle(now));
}

Instant ToolSlot::AdvanceTasks(ToolTasks& tasks, Instant now, bool drains) {
  if (((drains || tasks.IsCleared()) && tasks.IsWaiting()) || (is_cancelled_ && busy_ == nullptr)) {
    tasks.GiveBack(now);
    return now;
  }
  if (busy_ == nullptr) return ChooseProcess(tasks, now);
  ToolProcess& process = *busy_->process;
  if (process.phase() == ToolPhase::kReady && tasks.IsWaiting()) {
    const auto* place = static_cast<const ToolWorkplace*>(tasks.work().workplace.get());
    if (place != nullptr && busy_->folder_hold == nullptr)
      busy_->folder_hold = place->on_ready(!tasks.WasSent());
    tasks.SendTo(process, now);
  }
  ReadAnswers(now);
  const bool has_answers = !answers_.empty();
  // R66: a tool may answer early when it receives SIGTERM.
  Ending ending = {};
  ending.group = process.child().group;
  const EndsWithWorker with_worker =
      has_answers ? term_.Judge(tasks.Running(answered_, ending), drains, now)
                  : EndsWithWorker::kNo;
  if (with_worker == EndsWithWorker::kNotKnownYet) {
    return term_.NextLook(tasks.Running(answered_), now);
  }
  if (with_worker == EndsWithWorker::kYes) {
    answers_.clear();
    is_cancelled_ = true;
    process.Stop(now, false);
  }
  if (with_worker == EndsWithWorker::kTooOften) {
    for (ToolAnswer& answer : answers_) {
      answer.code = 128 + term_.failing_signal();
      answer.bytes = term_.FailureText();
      answer.size = answer.bytes.size();
    }
  }
  tasks.OnAnswers(std::exchange(answers_, {}), now);
  if (tasks.IsDone() || (process.phase() == ToolPhase::kReady && tasks.IsWaiting())) return now;
  if (process.phase() == ToolPhase::kGone) return OnGone(tasks, now, drains);
  // A tool may have begun any task that it has, so only a cancel is a reason to stop it. R46, R154
  const Instant cancel_at = is_cancelled_ ? kNever : tasks.CancelAt();
  if (cancel_at <= now) {
    is_cancelled_ = true;
    process.Stop(now, false);
    return process.Deadline();
  }
  return std::min(cancel_at, process.Deadline());
}

void ToolSlot::ReadAnswers(Instant now) {
  if (answers_.empty()) answered_ = now;
  std::ranges::move(busy_->Advance(now), std::back_inserter(answers_));
  tasks_->AddOutput(busy_->process->TakeOutput());
}

Instant ToolSlot::ChooseProcess(ToolTasks& tasks, Instant now) {
  const RunTasks& work = tasks.work();
  auto idle = std::ranges::find_if(instances_, [this](const Instance& instance) {
    return instance.tool == tool_ && instance.process->IsUsable();
  });
  if (idle != instances_.end() && (idle->MustEnd() || !IsSameGrant(idle->grant, work.grant))) {
    idle->process->Close(now);  // R165
    idle = instances_.end();
  }
  if (idle != instances_.end()) {
    instances_.splice(instances_.begin(), instances_, idle);
  } else {
    const bool may_start = tool_->next_start() <= now;
    if (!may_start && !tool_->IsGivenUp()) return tool_->next_start();
    if (may_start && work.grant != nullptr && !holders_.MakeRoom(*work.grant)) {
      return After(now, GrantHolders::kAskAgainAfter);
    }
    if (may_start && !starts_.Admit(work.slot)) return kNever;
    auto process = may_start ? tool_->Start(now, work, watch_) : nullptr;
    if (process == nullptr) {
      tasks.Refuse(now);
      return now;
    }
    auto holder = holders_.Add(work.slot, process->child(), work.grant, GrantHolder::kTool);
    instances_.push_front({tool_, std::move(process), now, work.grant, std::move(holder)});
  }
  busy_ = &instances_.front();
  if (busy_->holder != nullptr) busy_->holder->set_idle(false);
  busy_->process->set_limits({TimeoutOf(*tasks.work().spec), GraceOf(*tasks.work().spec)});
  return now;
}

Instant ToolSlot::OnGone(ToolTasks& tasks, Instant now, bool drains) {
  const ToolEnd& end = busy_->process->end();
  const EndsWithWorker with_worker =
      end.cause == ToolEnd::Cause::kDied
          ? term_.Judge(tasks.Running(busy_->gone, end.ending), drains, now)
          : EndsWithWorker::kNo;
  if (with_worker == EndsWithWorker::kNotKnownYet) {
    return term_.NextLook(tasks.Running(busy_->gone, end.ending), now);
  }
  if (is_cancelled_ || end.cause == ToolEnd::Cause::kStopped ||
      with_worker == EndsWithWorker::kYes) {
    tasks.GiveBack(now);
  } else if (end.was_ready || end.cause == ToolEnd::Cause::kTooMuchMemory) {
    tasks.OnEnd(end, now);
  } else {
    tool_->OnFailedStart(now, busy_->started, end.text);
    tasks.Refuse(now);
  }
  busy_ = nullptr;
  return now;
}

Instant ToolSlot::AdvanceIdle(Instant now) {
  Instant due = kNever;
  int of_batches = 0;
  for (Instance& instance : instances_) {
    if (&instance == busy_) continue;
    ToolProcess& process = *instance.process;
    if (instance.holder != nullptr) instance.holder->set_idle(true);
    if (instance.MustEnd()) process.Close(now);
    instance.Advance(now);
    if (instance.tool->batch() != 0 && process.IsUsable()) {
      if (instance.tool->IsOver() || ++of_batches > kIdleBatchToolsMax) process.Close(now);
      due = std::min(due, After(now, kLookForBatchEnd));
    }
    if (instance.gone != kNever) unkillable_ += process.end().unkillable;
    due = std::min(due, process.Deadline());
  }
  instances_.remove_if(
      [this](const Instance& each) { return &each != busy_ && each.gone != kNever; });
  return due;
}

std::vector<ToolAnswer> ToolSlot::Instance::Advance(Instant now) {
  if (gone != kNever) return {};
  std::vector<ToolAnswer> answers = process->Advance(now);
  if (process->phase() == ToolPhase::kReady && !std::exchange(was_ready, true)) tool->OnReady();
  if (holder != nullptr && holder->UsesTooMuch()) {  // R166
    process->KillForMemory(now, MemoryExcessText(*grant));
  }
  if (process->phase() == ToolPhase::kGone) {
    holder.reset();
    gone = now;
    if (was_ready) tool->OnReadyEnded();
  }
  return answers;
}

bool ToolSlot::Has(uint32_t batch) const {
  const StopTasks stop{batch, false};
  return (tasks_ != nullptr && Concerns(stop, tasks_->work().batch)) ||
         std::ranges::any_of(instances_, [&stop](const Instance& instance) {
           return Concerns(stop, instance.tool->batch());
         });
}

bool ToolSlot::IsParentOf(pid_t pid) const {
  return std::ranges::any_of(instances_,
                             [pid](const Instance& each) { return each.process->pid() == pid; });
}

}  // namespace fanmill
