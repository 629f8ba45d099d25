#include "worker/tool/tool_process.h"

#include <signal.h>

#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/duration_text.h"
#include "lib/core/printable.h"
#include "lib/core/signal_name.h"

namespace fanmill {
namespace {

constexpr Duration kLateStart = Seconds(10);
// A process that exits closes its pipes first.
constexpr Duration kExitAfterClose = Seconds(1);
constexpr Duration kToolSweepEvery = Millis(1);

std::string EndingText(const Ending& ending) {
  if (!ending.signaled) return absl::StrCat("exited with code ", ending.code);
  const char* const name = SignalName(ending.code);
  return name == nullptr ? absl::StrCat("died of signal ", ending.code)
                         : absl::StrCat("died of SIG", name);
}

}  // namespace

SpawnFailure ToolProcess::Start(Instant now, const Command& command, const WatchDescriptor& watch) {
  Spawned spawned = pipes_.Start(command, watch);
  child_ = spawned.child;
  since_ = now;
  return std::move(spawned.failure);
}

void ToolProcess::Send(Instant now, std::string id, std::string_view value) {
  if (unanswered_.empty()) since_ = now;
  if (wishes().output) {  // The bytes so far belong to no task. R206
    log_.Add(pipes_.ReadStderr());
    log_.Flush();
  }
  const char* const line_end = wishes().skip && unanswered_.empty() ? " first\n" : "\n";
  const std::string line = absl::StrCat("task ", id, " ", value.size(), line_end);
  pipes_.Queue(line);
  pipes_.Queue(value);
  last_task_bytes_ = line.size() + value.size();
  unanswered_.push_back(std::move(id));
}

std::vector<ToolAnswer> ToolProcess::Advance(Instant now) {
  std::vector<ToolAnswer> answers;
  if (child_.pid > 0) {
    // First: if it has ended, all that it wrote is in the pipes.
    const std::optional<Ending> ending = Reap(child_);
    const bool was_open = pipes_.ClosedByTool() == nullptr;
    if (phase_ == Phase::kReady) pipes_.Write();
    answers = Read(now);
    if (was_open && pipes_.ClosedByTool() != nullptr) heard_ = now;
    if (ending.has_value()) {
      OnEnded(*ending);
    } else if (Deadline() <= now) {
      OnDeadline(now);
    }
  }
  if (phase_ != Phase::kSweeping) return answers;
  since_ = now;
  if (sweep_.Pass()) phase_ = Phase::kGone;
  end_.unkillable = sweep_.left();
  return answers;
}

std::vector<ToolAnswer> ToolProcess::Read(Instant now) {
  using Got = AnswerReader::Got;
  std::vector<ToolAnswer> answers;
  const std::string bytes = pipes_.ReadStdout();
  // Stderr comes second, so that it has all that the tool wrote before an answer or `ready`.
  const std::string errors = pipes_.ReadStderr();
  if (!errors.empty() && CapturesOutput()) {
    output_ += errors;
  } else {
    log_.Add(errors);
  }
  if (phase_ == Phase::kClosing) log_.Add(bytes);
  if (bytes.empty() || !IsUsable()) return answers;
  heard_ = now;
  reader_.Add(bytes);
  for (Got got; IsUsable() && (got = reader_.Next()) != Got::kNothing;) {
    if (got == Got::kLog) {
      if (reader_.text() != "\n") log_.Add(reader_.text());
    } else if (got == Got::kWrong) {
      StopFor(now, ToolEnd::Cause::kFault, reader_.text());
    } else if (got == Got::kReady) {
      phase_ = Phase::kReady;
      since_ = now;
      end_.was_ready = true;
    } else {
      OnAnswer(now, answers);
    }
  }
  return answers;
}

void ToolProcess::OnAnswer(Instant now, std::vector<ToolAnswer>& answers) {
  ToolAnswer& answer = reader_.answer();
  if (unanswered_.empty() || answer.id != unanswered_.front()) {
    return StopFor(now, ToolEnd::Cause::kFault,
                   absl::StrCat("answered task '", Printable(answer.id, kTypedBytesShown),
                                "' out of turn; it must answer each task once, in order"));
  }
  if (next_ == (answer.is_skip ? Next::kMustRun : Next::kMustSkip)) {
    return StopFor(
        now, ToolEnd::Cause::kFault,
        absl::StrCat(answer.is_skip ? "skipped task '" : "did not skip task '", answer.id,
                     "'; it must run a task with the word 'first', and after a skip it "
                     "must skip all tasks until the next such one"));
  }
  unanswered_.pop_front();
  next_ = unanswered_.empty() ? Next::kMustRun : answer.is_skip ? Next::kMustSkip : Next::kMaySkip;
  if (next_ != Next::kMustSkip) answers.push_back(std::move(answer));
  since_ = now;
  end_.has_answered = true;
}

Instant ToolProcess::Deadline() const {
  switch (phase_) {
    case Phase::kStarting:
      return std::min({SilenceDeadline(), After(since_, times_.start),
                       is_late_ ? kNever : After(since_, kLateStart)});
    case Phase::kReady:
      if (unanswered_.empty() && wishes().stay) return SilenceDeadline();
      return std::min(
          {SilenceDeadline(), After(since_, unanswered_.empty() ? times_.idle : limits_.timeout)});
    case Phase::kClosing:
      return After(since_, times_.end);
    case Phase::kStopping:
      return After(since_, limits_.grace);
    case Phase::kSweeping:
      return After(since_, kToolSweepEvery);
    case Phase::kGone:
      break;
  }
  return kNever;
}

Instant ToolProcess::SilenceDeadline() const {
  if (pipes_.ClosedByTool() != nullptr) return After(heard_, kExitAfterClose);
  return reader_.IsInAnswer() ? After(heard_, times_.silence) : kNever;
}

void ToolProcess::OnDeadline(Instant now) {
  using Cause = ToolEnd::Cause;
  if (phase_ == Phase::kStopping) {
    Stop(now, true);
  } else if (phase_ == Phase::kClosing) {
    StopFor(now, Cause::kFault, "did not exit at the end of its stdin");
  } else if (SilenceDeadline() <= now) {
    const char* const closed = pipes_.ClosedByTool();
    StopFor(
        now, Cause::kFault,
        closed != nullptr
            ? absl::StrCat("closed its ", closed)
            : "stopped in the middle of an answer; check the newline and SIZE, and flush stdout");
  } else if (phase_ == Phase::kReady) {
    if (unanswered_.empty()) return Close(now);
    StopFor(now, Cause::kTimedOut, "did not answer within " + FormatDuration(limits_.timeout));
  } else if (After(since_, times_.start) <= now) {
    StopFor(now, Cause::kFault,
            absl::StrCat("did not write 'ready 1' within ", FormatDuration(times_.start),
                         "; write it as a line and flush stdout, or raise --tool-start-timeout"));
  } else {
    is_late_ = true;
    log_.Note("has not written 'ready 1' yet; waiting up to " + FormatDuration(times_.start));
  }
}

void ToolProcess::Close(Instant now) {
  if (phase_ == Phase::kStarting) return Stop(now, false);
  if (phase_ != Phase::kReady) return;
  pipes_.CloseStdin();
  phase_ = Phase::kClosing;
  since_ = now;
}

void ToolProcess::StopFor(Instant now, ToolEnd::Cause cause, std::string text) {
  log_.Note(text);
  Stop(now, false);
  end_.cause = cause;
  end_.text = std::move(text);
}

void ToolProcess::KillForMemory(Instant now, const std::string& text) {
  const bool is_first = IsUsable() || phase_ == Phase::kClosing;
  Stop(now, true);
  if (!is_first) return;
  log_.Note(text);
  end_.cause = ToolEnd::Cause::kTooMuchMemory;
  end_.text = text;
}

void ToolProcess::Stop(Instant now, bool at_once) {
  if (phase_ == Phase::kSweeping || phase_ == Phase::kGone) return;
  const bool is_first = std::exchange(phase_, Phase::kStopping) != Phase::kStopping;
  if (is_first) end_.cause = ToolEnd::Cause::kStopped;
  if (child_.pid < 0 || (!is_first && !at_once)) return;
  HeldProcesses kin;  // now, while their parents are alive
  kin.AddDescendants(child_.pid);
  sweep_.Add(std::move(kin));
  SignalGroup(child_, at_once ? SIGKILL : SIGTERM);
  SignalGroup(child_, SIGCONT);
  since_ = at_once ? kNever : now;
}

void ToolProcess::OnEnded(const Ending& ending) {
  if (!end_.was_ready) log_.Add(reader_.rest());
  log_.Flush();
  if (end_.cause == ToolEnd::Cause::kDied) {
    end_.text = EndingText(ending);
    if (!end_.was_ready) end_.text += " before it wrote 'ready 1'";
    if (!unanswered_.empty()) end_.text += " without an answer";
    const bool may_exit = phase_ == Phase::kClosing || end_.has_answered;
    if (!may_exit || ending.code != 0) log_.Note(end_.text);
  }
  end_.text += CapturesOutput() ? "\n" : log_.LastLines();
  end_.ending = ending;
  end_.has_read_last = HasReadLast();
  pipes_ = {};
  phase_ = Phase::kSweeping;
}

bool ToolProcess::HasReadLast() const {
  return !unanswered_.empty() && pipes_.CountUnread() < last_task_bytes_;
}

void ToolProcess::Postpone(Duration pause) {
  // A suspension lasts until the sweep of an old copy has ended. R220
  if (phase_ != Phase::kSweeping) since_ = After(since_, pause);
  heard_ = After(heard_, pause);
  sweep_.Excuse(pause);
}

}  // namespace fanmill
