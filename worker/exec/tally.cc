#include "worker/exec/tally.h"

#include <utility>

#include "lib/core/outcome_code.h"
#include "lib/os/clock.h"

namespace fanmill {
namespace {

// The tasks of a span have only a mean run time, so a start is wrong by at most this much. R133
constexpr Duration kSpanRunMax = Millis(20);

}  // namespace

Tally::Tally(Mailbox<Message>& answers, uint32_t slot, Instant began)
    : answers_(answers),
      ran_{.slot = slot, .idle = false, .outcomes = {}, .began = began, .ended = began} {}

void Tally::AddOk(const TaskToRun& task, Duration run, Instant ended) {
  const bool follows = ran_.chunk == task.chunk && ran_.ok_first + ran_.ok_count == task.index;
  if (ran_.ok_count > 0 && (!follows || ran_.ok_run + run > kSpanRunMax)) Tell(false);
  if (ran_.ok_count == 0) {
    ran_.chunk = task.chunk;
    ran_.ok_first = task.index;
    ran_.ok_began = ended - run;
  }
  ++ran_.ok_count;
  ran_.ok_run += run;
  ran_.ended = ended;
}

void Tally::AddOk(const TaskToRun& task, const TaskOutcome& outcome, Instant ended) {
  if (ran_.ok_count > 0 && (outcome.peak_kib > 0 || ran_.ok_peak_kib > 0)) Tell(false);
  AddOk(task, outcome.run, ended);
  ran_.ok_cpu += outcome.cpu;
  ran_.ok_peak_kib = outcome.peak_kib;
}

void Tally::Add(TaskOutcome outcome, Instant ended) {
  outcome.began = ended - outcome.run;
  ran_.outcomes.push_back(std::move(outcome));
  ran_.ended = ended;
}

void Tally::AddCancelled(const RunTasks& work, size_t next, Instant ended, int code) {
  for (size_t i = next; i < work.tasks.size(); ++i) {
    Add(NeverBegun(work.tasks[i]), ended);
    ran_.outcomes.back().code = code;
  }
}

void Tally::GiveBackAfter(size_t running, RunTasks& work, Instant began, int code) {
  if (running + 1 == work.tasks.size()) return;
  AddCancelled(work, running + 1, began, code);
  work.tasks.resize(running + 1);
  Tell(false);
}

TasksRan Tally::Take(bool idle) {
  ran_.idle = idle;
  ran_.in_own_directory = in_own_directory_;
  ran_.unix_offset = UnixOffset();
  TasksRan told = std::move(ran_);
  ran_ = TasksRan{
      .slot = told.slot, .idle = false, .outcomes = {}, .began = told.ended, .ended = told.ended};
  return told;
}

void Tally::Tell(bool idle) { answers_.Put(Take(idle)); }

TaskOutcome EndedAs(const TaskToRun& task, pb::Status status, int code, Duration run) {
  TaskOutcome outcome{};
  outcome.chunk = task.chunk;
  outcome.index = task.index;
  outcome.status = status;
  outcome.code = code;
  outcome.run = run;
  return outcome;
}

TaskOutcome NeverBegun(const TaskToRun& task) {
  TaskOutcome outcome = EndedAs(task, pb::CANCELLED, 0, Duration(0));
  outcome.begun = false;
  return outcome;
}

TaskOutcome NotStarted(const TaskToRun& task, std::string reason, int host_error,
                       bool lacks_files) {
  TaskOutcome outcome = EndedAs(task, pb::NOT_STARTED, WithHostError(0, host_error), Duration(0));
  if (lacks_files) outcome.note = pb::LACKS_FILES;
  outcome.err = std::move(reason);
  return outcome;
}

}  // namespace fanmill
