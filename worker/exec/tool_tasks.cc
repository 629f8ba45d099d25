#include "worker/exec/tool_tasks.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/limits.h"
#include "worker/exec/grant.h"
#include "worker/tool/slot_codes.h"

namespace fanmill {
namespace {

constexpr Duration kReportEvery = Millis(20);
constexpr int kFaultCode = 1;  // of a failed task for which the tool gave no code
// A tool that cannot skip tasks keeps all that it has, so slow ones would queue in one slot. R46
constexpr size_t kKeptTasksMax = 32;
constexpr size_t kGroupGrowth = 2;  // after a late group

}  // namespace

ToolTasks::ToolTasks(const HandlerTools& tools, Tool& tool, RunTasks work, Instant now)
    : tools_(tools),
      tool_(tool),
      work_(std::move(work)),
      tally_(tools.answers, work_.slot, now),
      group_(work_.tasks.size()),
      since_(now) {}

void ToolTasks::SendTo(ToolProcess& process, Instant now) {
  process.set_answer_bytes_max(AnswerBytesMax());
  if (process.wishes().single) tally_.GiveBackAfter(next_, work_, now, kTakesOneCode);
  if (process.wishes().output && !output_.has_value()) output_.emplace();
  const size_t group_max = process.wishes().skip ? work_.tasks.size() : kKeptTasksMax;
  const bool was_late = now >= After(sent_at_, tools_.tool.times.late);
  group_ = was_late || next_ < suspected_ ? 1 : std::min(group_ * kGroupGrowth, group_max);
  const size_t end = std::min(next_ + group_, work_.tasks.size());
  for (; sent_ < end; ++sent_) {
    const TaskToRun& task = work_.tasks[sent_];
    if (const SpawnFailure unfit = tool_.directory().CheckTask(task); unfit.error != 0) {
      if (sent_ > next_) break;  // The tasks end in their order.
      tally_.Add(NotStarted(task, tools_.host + ": " + unfit.text, unfit.error, true), now);
      ++next_;
      continue;
    }
    if (tool_.directory().is_own()) tally_.NoteOwnDirectory();
    process.Send(now, absl::StrCat(work_.batch, "/", task.number, "/", task.attempt), task.payload);
  }
  if (std::exchange(work_.reports_begin, false)) tools_.answers.Put(TasksBegan{work_.slot});
  pid_ = process.pid();
  since_ = sent_at_ = now;
  NoteRunning();
  tools_.load.NoteAttempt();
}

void ToolTasks::AddOutput(std::string_view bytes) {
  if (output_.has_value()) output_->Add(bytes, tools_.output_bytes_max, tools_.spill_dir);
}

// Answers that arrive together share their time equally.
void ToolTasks::OnAnswers(std::vector<ToolAnswer> answers, Instant now) {
  const bool has_skipped = !answers.empty() && answers.back().is_skip;
  if (has_skipped) answers.pop_back();
  auto left = static_cast<int64_t>(answers.size());
  for (ToolAnswer& answer : answers) {
    const Duration run = (now - since_) / left--;
    since_ += run;
    if (answer.code == 0 && answer.size == 0 && answer.note.empty() && !HasOutput()) {
      tally_.AddOk(work_.tasks[next_++], run, since_);
      continue;
    }
    TaskOutcome outcome = TakeNext(pb::FAILED, answer.code, run);
    if (answer.size > answer.bytes.size()) {
      outcome.code = std::max(answer.code, kFaultCode);
      outcome.err = tool_.Sentence(
          absl::StrCat("answered with ", answer.size, " bytes (maximum ", AnswerBytesMax(),
                       "); write them to a file, and answer with its name\n"));
    } else if (answer.code != 0) {  // the end of a long text usually has the cause
      outcome.err =
          answer.bytes.substr(answer.size - std::min(answer.bytes.size(), kInlineOutputBytesMax));
    } else {
      outcome.status = pb::OK;
      outcome.value = std::move(answer.bytes);
      outcome.err = std::move(answer.note);
    }
    AddWithOutput(std::move(outcome), since_);
  }
  if (has_skipped) sent_ = next_;  // R46
}

void ToolTasks::OnEnd(const ToolEnd& end, Instant now) {
  using Cause = ToolEnd::Cause;
  // Wrong output may belong to the task before, and so may a clean exit, or a death before the task
  // was read. A new process has no such excuse, so that each task ends after at most three
  // processes.
  const bool may_repeat =  // R151
      !work_.spec->no_rerun() && (end.cause == Cause::kFault || end.ending.code == 0);
  const bool has_excuse = end.has_answered && (may_repeat || !end.has_read_last);
  const bool has_one_task = sent_ <= next_ + 1;
  // A slow exit between two tasks is no timeout of the second one.
  const bool is_unread = has_one_task && end.has_answered && !end.has_read_last;
  const bool is_known = end.cause == Cause::kTimedOut ? !is_unread : has_one_task && !has_excuse;
  if (is_known) {
    TaskOutcome outcome = TakeNext(pb::FAILED, end.ending.code, now - since_);
    if (end.cause == Cause::kTimedOut) {
      outcome.status = pb::TIMED_OUT;
    } else if (end.cause == Cause::kFault || end.ending.code == 0) {
      outcome.code = kFaultCode;
    } else if (end.ending.signaled) {
      outcome.status = pb::SIGNALLED;
    }
    outcome.err = tool_.Sentence(end.text);
    if (end.cause == Cause::kTooMuchMemory) {  // R166
      outcome.err += MemoryNote(*work_.grant);
      outcome.note = pb::OVER_MEMORY;
    }
    AddWithOutput(std::move(outcome), now);
  } else {
    suspected_ = std::max(suspected_, sent_);
  }
  sent_ = next_;
  since_ = now;
}

bool ToolTasks::Runs(const StopAttempt& attempt) const {
  if (sent_ == next_) return false;
  return work_.tasks[next_].chunk == attempt.chunk && work_.tasks[next_].index == attempt.index;
}

const TaskToRun* ToolTasks::FindSent(uint32_t batch, uint64_t task) const {
  for (size_t i = next_; i < sent_ && batch == work_.batch; ++i) {
    if (work_.tasks[i].task == task) return &work_.tasks[i];
  }
  return nullptr;
}

void ToolTasks::Clear(const RangeSet& cancelled) {
  is_cleared_ = true;
  for (const auto& [begin, end] : cancelled.ranges()) cancelled_.Add(begin, end);
  if (sent_ > next_) tally_.GiveBackAfter(sent_ - 1, work_, since_);
}

// The tool may already be past a quick task, and a stop would then repeat one of the next ones.
Instant ToolTasks::CancelAt() const {
  if (sent_ == next_ || !cancelled_.Contains(work_.tasks[next_].index)) return kNever;
  return sent_ == next_ + 1 ? since_ : After(since_, tools_.tool.times.late);
}

void ToolTasks::Refuse(Instant now) {
  while (!IsDone()) tally_.Add(tool_.Refusal(work_.tasks[next_++]), now);
}

void ToolTasks::GiveBack(Instant now) {
  if (sent_ > next_) AddWithOutput(TakeNext(pb::CANCELLED, 0, now - since_), now);
  tally_.AddCancelled(work_, std::exchange(next_, work_.tasks.size()), now);
}

Instant ToolTasks::Report(Instant now) {
  NoteRunning();
  if (IsDone() || report_at_ <= now) tally_.Tell(IsDone());
  report_at_ = tally_.empty() ? kNever : std::min(report_at_, After(now, kReportEvery));
  return report_at_;
}

uint64_t ToolTasks::AnswerBytesMax() const {
  return work_.spec->files().large_values() ? kBlockBytesMax : kTaskPayloadBytesMax;
}

TaskOutcome ToolTasks::TakeNext(pb::Status status, int code, Duration run) {
  return EndedAs(work_.tasks[next_++], status, code, run);
}

// The value is the result, so lost output changes no status, unlike that of a command. R206
void ToolTasks::AddWithOutput(TaskOutcome outcome, Instant ended) {
  if (output_.has_value()) {
    outcome.out_spill = tools_.spills.Keep(*std::exchange(output_, std::nullopt), outcome.out);
  }
  tally_.Add(std::move(outcome), ended);
}

// For the guardian, which names the running attempts if the worker dies.
void ToolTasks::NoteRunning() {
  SlotEntry entry{};
  if (sent_ > next_) {
    const TaskToRun& task = work_.tasks[next_];
    entry = {SlotState::kRunning, work_.batch, task.task, task.chunk, task.attempt, pid_};
  }
  tools_.table.slot(work_.slot).Set(entry);
}

}  // namespace fanmill
