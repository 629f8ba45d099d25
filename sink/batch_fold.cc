#include "sink/batch_fold.h"

#include <algorithm>
#include <optional>

#include "lib/core/check.h"
#include "lib/core/limits.h"
#include "lib/core/range_set.h"
#include "lib/core/task_set.h"
#include "lib/details/limits.h"

namespace fanmill {
namespace {

AttemptSpan SpanAt(const pb::ResultChunk& chunk, uint64_t index, uint64_t task, uint64_t tasks,
                   const TaskStart& start) {
  return {.task = task,
          .tasks = static_cast<uint32_t>(tasks),
          .worker = chunk.worker(),
          .slot = start.slot,
          .start_us = start.began_us,
          .run_us = RunAt(chunk, index),
          .cost_us = start.cost_us,
          .status = StatusAt(chunk, index)};
}

pb::Ranges PackBitmap(const SparseBitmap& bits, uint64_t ranges_max = UINT64_MAX) {
  RangeSet tasks;
  uint64_t begin = bits.NextSet(0);
  while (begin != SparseBitmap::kNone && tasks.range_count() < ranges_max) {
    const uint64_t end = bits.NextClear(begin);
    tasks.Add(begin, end);
    begin = bits.NextSet(end);
  }
  return tasks.Pack();
}

}  // namespace

void BatchFold::StartClock(Instant at) {
  if (clock_runs_) return;
  clock_runs_ = true;
  started_at_ = ended_at_ = at;
}

void BatchFold::EndAt(uint64_t sequence, Instant now) {
  last_terminal_row_ = sequence;
  ended_at_ = now;
}

// R78
void BatchFold::Open(Instant arrived) {
  opened_ = true;
  StartClock(arrived);
}

void BatchFold::Seal(uint64_t tasks) {
  if (sealed_) return;
  sealed_ = true;
  tasks_ = tasks;
}

void BatchFold::ClockIs(Instant started, Instant ended) {
  StartClock(started);
  started_at_ = std::min(started_at_, started);
  if (closed_) ended_at_ = std::max(started_at_, std::min(ended_at_, ended));
}

BatchFold::Applied BatchFold::ApplyResults(uint64_t sequence, const pb::ResultChunk& chunk,
                                           Instant now) {
  Applied applied;
  if (!parts_.Claim(sequence, chunk, [this](uint64_t task) { return IsOpen(task); })) {  // R64
    SkipAll(sequence);
    applied.counts = false;
    return applied;
  }
  StartClock(now);
  if (chunk.in_own_directory() && !closed_ &&
      std::ssize(own_directory_hosts_) < kOwnDirectoryHostsMax)
    own_directory_hosts_.insert(chunk.host());
  if (chunk.has_kept_files() && !closed_ && std::ssize(keeping_hosts_) < kOwnDirectoryHostsMax)
    keeping_hosts_.insert(chunk.host());
  if (ApplyPlain(sequence, chunk, now)) return applied;
  std::vector<uint64_t> late;
  const uint64_t terminal_before = terminal();
  const std::vector<TaskStart> starts = StartsOf(chunk);
  const ResultBytes bytes(chunk);
  ForEachTask(chunk.tasks(), [&](uint64_t index, uint64_t task) {
    const AttemptSpan span = SpanAt(chunk, index, task, 1, starts[index]);
    if (!IsOpen(task)) {
      late.push_back(index);
      parts_.Unclaim(sequence, task, chunk.chunk());
    } else if (span.status != pb::OK) {
      AddFailed(sequence, chunk, index, span, UsageOf(chunk, starts[index]), bytes);
    } else {
      ok_.Set(task);
      AddOk(chunk, index, span, UsageOf(chunk, starts[index]));
      attempts_.Erase(task, task + 1);
      parts_.KeepOnly(task, chunk.chunk());
    }
    TellFailed(chunk, index, task, applied);
  });
  if (terminal() > terminal_before) EndAt(sequence, now);
  applied.late = late.size();
  late_ += late.size();
  if (late.size() == chunk.tasks().count()) late.clear();
  if (applied.late > 0) skipped_[sequence] = std::move(late);
  return applied;
}

// The usual chunk, a run of tasks that are all OK and all news, costs no step per task. False: it
// is not of that kind, and nothing was changed.
bool BatchFold::ApplyPlain(uint64_t sequence, const pb::ResultChunk& chunk, Instant now) {
  const uint64_t begin = chunk.tasks().first();
  const uint64_t end = begin + chunk.tasks().count();
  if (closed_ || chunk.status_size() != 0 || !parts_.empty() || !IsContiguous(chunk.tasks()) ||
      failed_.CountRange(begin, end) != 0 || ok_.CountRange(begin, end) != 0) {
    return false;
  }
  ok_.SetRange(begin, end);
  attempts_.Erase(begin, end);
  ForEachRun(chunk, [&](uint64_t first, uint64_t after, const TaskStart& start) {
    AddOk(chunk, first, SpanAt(chunk, first, begin + first, after - first, start),
          UsageOf(chunk, start));
  });
  EndAt(sequence, now);
  return true;
}

// `index`: of the span's first task in the chunk.
void BatchFold::AddOk(const pb::ResultChunk& chunk, uint64_t index, const AttemptSpan& span,
                      const TaskUsage& usage) {
  totals_.Add(span.worker, span.run_us, span.tasks);
  totals_.AddUsage(usage, span.task, span.run_us, span.tasks);
  details_.attempts().Add(span, AttemptAt(chunk, index), chunk);
}

// R62
void BatchFold::AddFailed(uint64_t sequence, const pb::ResultChunk& chunk, uint64_t index,
                          const AttemptSpan& span, const TaskUsage& usage,
                          const ResultBytes& bytes) {
  const FailedAttempts::Key key{span.task, ChunkEpoch(chunk.chunk()), AttemptAt(chunk, index)};
  if (attempts_.Find(key) != nullptr) return;
  const int32_t code = CodeAt(chunk, index);
  const uint32_t group = details_.failures().GroupOf(span.status, code, bytes.ErrorLine(index));
  details_.failures().AddAttempt(group, span.worker, chunk.host(), chunk.items());
  attempts_.Add(key, {.status = span.status,
                      .code = code,
                      .worker = span.worker,
                      .host_error = HostErrorAt(chunk, index),
                      .run_us = span.run_us,
                      .chunk = chunk.chunk(),
                      .sequence = sequence,
                      .index = static_cast<uint32_t>(index),
                      .group = group,
                      .serial = details_.attempts().Add(span, key.attempt, chunk),
                      .cost_us = span.cost_us,
                      .usage = usage,
                      .note = NoteAt(chunk, index)});
  totals_.AddFailed(span.worker, span.run_us);
}

// An ack says that all its tasks are ok but for these.
void BatchFold::TellFailed(const pb::ResultChunk& chunk, uint64_t index, uint64_t task,
                           Applied& applied) {
  // Without this news, the ventilator would stop a running copy for one that never began. R149
  if (ok_.Test(task) && StatusAt(chunk, index) != pb::NOT_STARTED) return;
  pb::AttemptFailure failure;
  failure.set_batch(batch_);
  failure.set_stamp(stamp_);
  failure.set_task(task);
  failure.set_epoch(ChunkEpoch(chunk.chunk()));
  failure.set_attempt(AttemptAt(chunk, index));
  failure.set_status(StatusAt(chunk, index));
  failure.set_code(CodeAt(chunk, index));
  failure.set_host_error(HostErrorAt(chunk, index));
  if (failure.status() == pb::OK) {
    if (!failed_.Test(task)) return;  // late in a cancelled batch: neither
    failure.set_status(pb::FAILED);   // R61: the task has failed before this OK
  }
  if (const FailedAttempt* known = attempts_.Find({task, failure.epoch(), failure.attempt()})) {
    failure.set_note(known->note);  // R167
    failure.set_peak_kib(known->usage.peak_kib);
  }
  applied.failed.push_back(std::move(failure));
}

void BatchFold::ApplyFinalFailed(uint64_t sequence, const pb::AttemptFailure& failure, Instant now,
                                 uint64_t attempt_row) {
  const uint64_t task = failure.task();
  if (!IsOpen(task)) return SkipAll(sequence);  // R63
  StartClock(now);
  failed_.Set(task);
  const FailedAttempts::Key key{task, failure.epoch(), failure.attempt()};
  const FailedAttempt* known = attempts_.Find(key);
  if (known != nullptr) {
    totals_.Add(known->worker, known->run_us);
    totals_.AddUsage(known->usage, task, known->run_us);
    totals_.TakeBackFailed(known->worker, known->run_us);
  }
  AddFinalFailed(failure, known);
  failure_kinds_.Add(failure, known == nullptr ? failure.note() : known->note);
  parts_.KeepOnly(task, known == nullptr ? 0 : known->chunk);
  if (known != nullptr && known->sequence != attempt_row) {
    attempts_.KeepOnly(key);
  } else {
    attempts_.Erase(task, task + 1);
  }
  EndAt(sequence, now);
}

// R142. The details contain no attempt of a lost task, and none that an older sink has received.
void BatchFold::AddFinalFailed(const pb::AttemptFailure& failure, const FailedAttempt* known) {
  FailureGroups& groups = details_.failures();
  if (known == nullptr || known->serial == 0) {
    const uint32_t group =
        groups.GroupOf(failure.status(), failure.code(), MarkErrorLine(failure.cause()));
    // R154: the number in a cancellation belongs to no attempt.
    const uint32_t attempt = failure.status() == pb::CANCELLED ? 0 : failure.attempt();
    return groups.AddTask(group, failure.task(), attempt);
  }
  groups.TakeBackAttempt(known->group, known->worker);
  groups.AddTask(known->group, failure.task(), failure.attempt());
  details_.attempts().EndTask({.serial = known->serial,
                               .worker = known->worker,
                               .run_us = known->run_us,
                               .cost_us = known->cost_us});
}

// A result of a task that was lost before it was durable may be of none that the batch has: R113.
bool BatchFold::IsComplete() const {
  return sealed_ && terminal() >= tasks_ &&
         ok_.CountRange(0, tasks_) + failed_.CountRange(0, tasks_) == tasks_;
}

// R77
void BatchFold::ApplyClosed(const pb::BatchClosed& closed, Instant now) {
  if (closed_) return;
  const uint64_t total =
      sealed_ ? tasks_ : closed.ok() + closed.failed() + closed.cancelled_tasks();
  TakeStamp(closed.stamp());
  closed_ = true;
  cancelled_ = closed.cancelled();
  halted_ = closed.halted();
  cancelled_tasks_ = total - std::min(total, terminal());
  StartClock(now);
  ended_at_ = EndIfClosed(cancelled_, now);
  details_.Close();
}

// R105
void BatchFold::ApplyReleased(const pb::ReleasedFact& released, Instant now) {
  if (released.opened()) Open(now);
  if (released.sealed()) Seal(released.tasks());
  const uint64_t terminal_before = terminal();
  for (const auto& [packed, to] :
       {std::pair(&released.ok(), &ok_), std::pair(&released.failed(), &failed_)}) {
    RangeSet tasks;
    RangeSet::Unpack(*packed, UINT64_MAX, &tasks);
    for (const auto& [begin, end] : tasks.ranges()) {
      for (uint64_t task = begin; task < end; ++task) {
        if (!IsTerminal(task)) to->Set(task);  // R61: a row that is there may say otherwise
      }
    }
  }
  for (const pb::SkippedRow& skipped : released.skipped()) Skip(skipped);
  if (terminal() > 0) StartClock(now);
  // When it was closed, as its rows tell, these were thought to have no end.
  cancelled_tasks_ -= std::min(cancelled_tasks_, terminal() - terminal_before);
}

pb::ReleasedFact BatchFold::Released() const {
  pb::ReleasedFact released;
  released.set_batch(batch_);
  released.set_opened(opened_);
  released.set_sealed(sealed_);
  released.set_tasks(tasks_);
  *released.mutable_ok() = PackBitmap(ok_);
  *released.mutable_failed() = PackBitmap(failed_);
  return released;
}

void BatchFold::ForgetRows(std::vector<uint64_t> rows) {
  std::ranges::sort(rows);
  parts_.ForgetClaimedBy(rows);
  for (const uint64_t row : rows) skipped_.erase(row);
}

void BatchFold::Shed() {
  FANMILL_CHECK(closed_, "only an ended batch can be forgotten");
  ok_ = SparseBitmap::Shed(ok_.count());
  failed_ = SparseBitmap::Shed(failed_.count());
  attempts_ = {};
  parts_ = {};
  skipped_ = {};
  ShedDetails();
}

pb::BatchClosed BatchFold::Closed() const {
  pb::BatchClosed closed;
  closed.set_batch(batch_);
  closed.set_stamp(stamp_);
  closed.set_cancelled(cancelled_);
  closed.set_halted(halted_);
  closed.set_ok(ok_.count());
  closed.set_failed(failed_.count());
  closed.set_cancelled_tasks(cancelled_tasks_);
  return closed;
}

pb::BatchSummary BatchFold::Summary(Instant now) const {
  pb::BatchSummary summary;
  summary.set_batch(batch_);
  summary.set_stamp(stamp_);
  summary.set_known(true);
  summary.set_opened(opened_);
  summary.set_closed(closed_);
  summary.set_cancelled(cancelled_);
  summary.set_halted(halted_);
  summary.set_tasks(tasks_);
  summary.set_ok(ok_.count());
  summary.set_failed(failed_.count());
  summary.set_cancelled_tasks(cancelled_tasks_);
  summary.set_late(late_);
  for (const std::string& host : own_directory_hosts_) summary.add_own_directory_hosts(host);
  for (const std::string& host : keeping_hosts_) summary.add_keeping_hosts(host);
  if (clock_runs_) {
    const Instant end = closed_ ? ended_at_ : now;
    summary.set_elapsed_us(static_cast<uint64_t>((end - started_at_).count()));
    summary.set_end_age_us(static_cast<uint64_t>((now - ended_at_).count()));
  }
  totals_.Pack(summary);
  return summary;
}

void BatchFold::AddEnds(pb::BatchSummary& summary) const {
  if (!closed_) return;
  if (ok_.count() > 0) *summary.add_ends()->mutable_tasks() = PackBitmap(ok_, kOkRangesMax);
  failure_kinds_.Save(*summary.mutable_ends());
}

bool BatchFold::IsFirst(uint64_t sequence, uint64_t index) const {
  const auto skipped = skipped_.find(sequence);
  if (skipped == skipped_.end()) return true;
  const std::vector<uint64_t>& indexes = skipped->second;
  return !indexes.empty() && !std::binary_search(indexes.begin(), indexes.end(), index);
}

std::optional<pb::AttemptPlace> BatchFold::PlaceOf(const pb::AttemptFailure& failure) const {
  const FailedAttempt* known = attempts_.Find({failure.task(), failure.epoch(), failure.attempt()});
  if (known == nullptr) return std::nullopt;
  pb::AttemptPlace place;
  place.set_row(known->sequence);
  place.set_index(known->index);
  const auto has_parts = [&](uint32_t stream) {
    return parts_.Claimed(failure.task(), known->chunk, stream) != nullptr;
  };
  if (has_parts(1) || has_parts(2)) place.set_chunk(known->chunk);
  return place;
}

void BatchFold::CheckInvariants() const {
  for (uint64_t task = failed_.NextSet(0); task != SparseBitmap::kNone;
       task = failed_.NextSet(task + 1)) {
    FANMILL_CHECK(!ok_.Test(task), "a task has one end");
  }
  FANMILL_CHECK(!closed_ || cancelled_ || (sealed_ && terminal() >= tasks_),
                "a batch is done only if all tasks have ended");
  FANMILL_CHECK(started_at_ <= ended_at_, "a batch ends after it started");
}

}  // namespace fanmill
