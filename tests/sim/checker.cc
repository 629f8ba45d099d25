#include "tests/sim/checker.h"

#include <algorithm>
#include <csignal>
#include <utility>

#include "lib/core/names.h"
#include "lib/core/outcome_code.h"

namespace fanmill::sim {
namespace {

constexpr size_t kFailuresMax = 20;

std::string Text(uint32_t plan_index, const std::string& what) {
  return "plan " + std::to_string(plan_index) + ": " + what;
}

}  // namespace

void Checker::Fail(const std::string& what) {
  if (failures_.size() < kFailuresMax) failures_.push_back(what);
}

// ---- Workers -----------------------------------------------------------------------------------

void Checker::OnTaskStarts(uint64_t incarnation, uint32_t batch, uint32_t plan_index,
                           uint64_t task) {
  Seen& seen = seen_[plan_index];
  ++seen.starts[task];
  if (plan_.batches[plan_index].no_rerun && !seen.ran.insert(task).second) {  // R151
    Fail(Text(plan_index, "task " + std::to_string(task) + " started twice despite no_rerun"));
  }
  CheckSteeredStart(incarnation, plan_index, task);
  CheckOrderedStart(plan_index, task);
  if (!started_.contains(batch)) Fail(Text(plan_index, "a task ran before START was durable"));
  if (plan_.batches[plan_index].hold && !seen.start_asked) {
    Fail(Text(plan_index, "a task of a held batch ran, though nobody asked for its start"));
  }
  if (receipts_.contains({incarnation, batch}) || receipts_.contains({incarnation, 0})) {
    Fail(Text(plan_index, "a task started after its worker's receipt"));
  }
}

void Checker::OnTaskEnds(uint32_t plan_index, uint64_t task, uint32_t machine, uint32_t slot,
                         Instant began) {
  seen_[plan_index].attempts.emplace(task, HostNameOf(machine), slot + 1,
                                     began.time_since_epoch().count());
}

void Checker::OnNotStarted(uint32_t machine, uint32_t plan_index, uint64_t task) {
  Seen& seen = seen_[plan_index];
  ++seen.starts[task];
  seen.not_started.insert(task);
  seen.host_errors[task].insert(machine);
  coverage_.Count("seen.not_started");
  seen.others[task] = seen.works;
}

void Checker::OnOutputLost(uint32_t plan_index, uint64_t task) {
  seen_[plan_index].output_lost.insert(task);
  coverage_.Count("fault.output_lost");
}

// R147: R114 applies to such an attempt, so its host counts among the three.
void Checker::OnDiskFull(uint32_t machine, uint32_t plan_index, uint64_t task) {
  seen_[plan_index].host_errors[task].insert(machine);
  OnOutputLost(plan_index, task);
}

void Checker::OnOutOfMemory(uint32_t plan_index, uint64_t task) {
  ++seen_[plan_index].memory_kills[task];
  coverage_.Count("fault.out_of_memory");
}

void Checker::OnMachineWorks(uint32_t machine, uint32_t plan_index) {
  seen_[plan_index].works.insert(machine);
  if (plan_.CanConfine(machine)) return;
  coverage_.Count("seen.task_without_landlock");
  if (plan_.batches[plan_index].IsConfined()) Fail("a ticket's command runs unconfined");  // R301
}

void Checker::OnRuns(uint64_t incarnation, uint32_t batch, int more) {
  running_[{incarnation, batch}] += more;
}

void Checker::OnReceipt(uint64_t incarnation, uint32_t batch) {
  if (!receipts_.emplace(incarnation, batch).second) return;
  coverage_.Count(batch == 0 ? "seen.receipt_of_all" : "seen.receipt");
  for (const auto& [at, tasks] : running_) {
    if (at.first != incarnation || (batch != 0 && at.second != batch) || tasks == 0) continue;
    Fail("a worker gave its receipt while " + std::to_string(tasks) + " tasks of batch " +
         std::to_string(at.second) + " ran");
  }
}

void Checker::OnLeft(uint64_t incarnation) {
  for (const auto& [at, tasks] : running_) {
    if (at.first == incarnation && tasks != 0) Fail("a worker left while tasks of it ran");
  }
}

void Checker::OnDied(uint64_t incarnation) {
  std::erase_if(running_, [&](const auto& entry) { return entry.first.first == incarnation; });
}

void Checker::OnReadToEnd(uint32_t batch) { read_.insert(batch); }

// R68: unread outputs never go. If journals are lost, clients prune what they could not read.
void Checker::OnDropped(uint32_t batch, bool has_output) {
  dropped_.insert(batch);
  coverage_.Count("seen.dropped_results");
  if (has_output && !plan_.forgetful) dropped_unread_.insert(batch);
}

// ---- Controller and clients --------------------------------------------------------------------

void Checker::OnStartDurable(uint32_t batch) { started_.insert(batch); }

// R91: Until a task runs, the book may be the only record of a start. The new controller does not
// start a batch that it cancels.
void Checker::OnBookLost() {
  lost_reports_ = reports_;
  for (auto& [plan_index, seen] : seen_) {
    if (seen.starts.empty() || seen.cancel_asked) seen.started = false;
    seen.is_end_lost = IsEnd(seen.phase);
  }
}

void Checker::OnBatchIs(uint32_t batch, uint32_t plan_index) {
  Seen& seen = seen_[plan_index];
  if (seen.batch.has_value() && *seen.batch != batch) {
    Fail(Text(plan_index, "one token got two batches"));
  }
  if (const auto earlier = plan_.batches[plan_index].after_each; earlier && !seen.batch)
    seen.follows_dropped = dropped_.contains(seen_[*earlier].batch.value_or(0));
  seen.batch = batch;
  if (plan_.batches[plan_index].MayHalt()) OnCancelAsked(plan_index);
  const auto [entry, fresh] = plan_of_.emplace(batch, plan_index);
  if (fresh || entry->second == plan_index) return;
  coverage_.Count("seen.number_given_again");
  if (!plan_.batches[entry->second].may_be_lost && !plan_.batches[plan_index].may_be_lost)
    Fail(Text(plan_index, "two tokens got one batch"));
  if (!plan_.batches[plan_index].may_be_lost) entry->second = plan_index;
}

void Checker::OnStartAsked(uint32_t plan_index) { seen_[plan_index].start_asked = true; }

void Checker::OnCancelAsked(uint32_t plan_index) {
  if (!std::exchange(seen_[plan_index].cancel_asked, true)) AllowCancelOfLater(plan_index);
}

void Checker::OnAppendAcked(uint32_t plan_index, uint64_t tasks) {
  Seen& seen = seen_[plan_index];
  const bool may_be_lost = plan_.batches[plan_index].may_be_lost;
  if (tasks < seen.accepted && !may_be_lost)
    Fail(Text(plan_index, "acknowledged tasks were forgotten"));
  if (tasks > plan_.batches[plan_index].tasks) Fail(Text(plan_index, "more tasks than were sent"));
  seen.accepted = tasks;
}

void Checker::OnState(uint32_t plan_index, const v1::BatchState& state) {
  Seen& seen = seen_[plan_index];
  // An older book has an earlier phase.
  if (!plan_.rollbacks.empty() && plan_.batches[plan_index].may_be_lost) return;
  // R97 keeps an end in the book. Without that, the batch has to reach the same end again.
  if (seen.is_end_lost && !IsEnd(state.phase())) return coverage_.Count("seen.end_lost");
  const bool is_rewritten = plan_.loses_book && state.phase() == v1::READY;  // R91
  if (seen.started && !state.started() && !state.ended() && !is_rewritten)
    Fail(Text(plan_index, "a started batch is not any more"));
  if (IsEnd(seen.phase) && state.phase() != seen.phase) {  // R97
    Fail(Text(plan_index, "ended as " + v1::BatchPhase_Name(seen.phase) + " and then became " +
                              v1::BatchPhase_Name(state.phase())));
  }
  if (state.phase() != seen.phase) {
    coverage_.Count("seen." + v1::BatchPhase_Name(seen.phase) + "_to_" +
                    v1::BatchPhase_Name(state.phase()));
  }
  seen.started = seen.started || state.started();
  seen.phase = state.phase();
}

void Checker::OnRow(uint32_t plan_index, const v1::TerminalRow& row) {
  Seen& seen = seen_[plan_index];
  if (row.part()) {
    if (row.status() == v1::LOST && !plan_.forgetful) {  // R189
      Fail(
          Text(plan_index, "the unused output of task " + std::to_string(row.task()) + " is gone"));
    }
    seen.large[row.task()] += row.bytes().size();
    return;
  }
  const auto [kept, is_new] = seen.terminal.emplace(row.task(), row);
  // Only a second reading needs the value, and large values would fill the memory.
  if (plan_.batches[plan_index].is_frugal) std::string().swap(*kept->second.mutable_value());
  if (!is_new && !plan_.batches[plan_index].may_be_lost) {
    Fail(Text(plan_index, "task " + std::to_string(row.task()) + " has two terminal results"));
  }
  seen.order.push_back(row.task());
  CheckRow(plan_index, seen, row);
  seen.large.erase(row.task());  // all of it is told; a sink that lost it may get it once more
}

// R134, R135
void Checker::OnValues(uint32_t plan_index, const v1::ValuesReply& reply) {
  const BatchPlan& plan = plan_.batches[plan_index];
  Seen& seen = seen_[plan_index];
  if (!reply.error().empty() && !dropped_.contains(reply.batch())) {
    Fail(Text(plan_index, "its values were deleted before its results"));
  }
  for (const v1::AppendTasks& append : reply.tasks()) {
    if (plan.drops_values && append.first() > seen.values) {  // R203
      coverage_.Count("seen.dropped_values");
      seen.values = append.first();
    }
    std::string expected;
    for (uint64_t i = 0; i < append.count() && !plan.range; ++i)
      expected += plan.Payload(seen.values + i);
    if (append.first() != seen.values || append.payloads() != expected)
      Fail(Text(plan_index, "wrong values were read"));
    seen.values += append.count();
  }
  if (reply.last() && seen.values < seen.accepted) Fail(Text(plan_index, "values are missing"));
}

void Checker::CheckRow(uint32_t plan_index, const Seen& seen, const v1::TerminalRow& row) {
  const BatchPlan& plan = plan_.batches[plan_index];
  const std::string task = "task " + std::to_string(row.task());
  if (row.task() >= plan.tasks) return Fail(Text(plan_index, task + " does not exist"));
  if (!plan.plain && row.worker() != 0 &&
      !seen.attempts.contains(
          {row.task(), row.host(), row.slot(), static_cast<int64_t>(row.start_unix_us())})) {
    Fail(Text(plan_index, task + " had no attempt with this host, slot and start"));  // R133
  }
  if (row.status() == v1::CANCELLED && seen.cancels_asked.Contains(row.task()))
    return coverage_.Count("seen.cancelled_task");
  if (plan.parts > 0 && IsEndOfFailedGang(seen, row))
    return coverage_.Count("seen.end_of_failed_gang");
  if (row.status() == v1::CANCELLED && plan.after_each.has_value()) return;  // CheckAfterEach
  if (row.status() == v1::NOT_STARTED) return CheckNotStartedRow(plan_index, seen, row.task());
  if (row.status() == v1::LOST && plan.no_rerun) return coverage_.Count("seen.lost_without_rerun");
  if (row.status() == v1::LOST && plan.drops_values && plan.may_be_lost) {  // R203
    return coverage_.Count("seen.lost_without_value");
  }
  if (row.code() == kOutputLostCode && seen.output_lost.contains(row.task())) return;
  if (row.code() == kOutputLostCode && plan.huge.Contains(row.task())) {  // R188
    return coverage_.Count("seen.output_too_large");
  }
  const auto starts = seen.starts.find(row.task());
  if (starts == seen.starts.end())
    return Fail(Text(plan_index, task + " has a result but never ran"));
  switch (row.status()) {
    case v1::OK:
      return CheckOkRow(plan_index, seen, row);
    case v1::LOST:
      if (starts->second < 3) {
        Fail(Text(plan_index, task + " was quarantined after fewer than three starts"));
      }
      coverage_.Count("seen.quarantine");
      return;
    case v1::SIGNALLED:  // R167
      if (row.code() != SIGKILL || plan.MemoryUsed(row.task()) <= plan.MemoryMax()) {
        Fail(Text(plan_index, task + " ended as killed, although it could have had enough memory"));
      }
      coverage_.Count("seen.final_out_of_memory");
      return;
    case v1::FAILED: {
      const Fate fate = plan.FateOf(row.task());
      if (fate == Fate::kOk || fate == Fate::kPoison) {
        Fail(Text(plan_index, task + " does not fail, yet it failed"));
      }
      const bool tried_again = fate != Fate::kFails || !plan.hopeless;  // R107
      const auto kills = seen.memory_kills.find(row.task());            // R167
      const uint32_t tries =
          starts->second - (kills == seen.memory_kills.end() ? 0 : kills->second);
      if (tried_again && tries <= plan.retries) {
        Fail(Text(plan_index, task + " failed for good with retries left"));
      }
      coverage_.Count("seen.final_failed");
      return;
    }
    default:
      Fail(Text(plan_index, task + " ended as " + v1::Status_Name(row.status())));
  }
}

void Checker::CheckNotStartedRow(uint32_t plan_index, const Seen& seen, uint64_t task) {
  if (!seen.not_started.contains(task)) {
    Fail(Text(plan_index, "task " + std::to_string(task) + " could be started wherever it was"));
  }
  coverage_.Count("seen.final_not_started");
}

void Checker::CheckOkRow(uint32_t plan_index, const Seen& seen, const v1::TerminalRow& row) {
  const BatchPlan& plan = plan_.batches[plan_index];
  const std::string task = "task " + std::to_string(row.task());
  const Fate fate = plan.FateOf(row.task());
  if (fate == Fate::kFails) Fail(Text(plan_index, task + " fails, yet its result is OK"));
  if (fate == Fate::kPoison) Fail(Text(plan_index, task + " is poison, yet its result is OK"));
  if (plan.plain) return;
  if (plan.IsGreedy(row.task())) coverage_.Count("seen.ok_with_more_memory");
  if (row.value() != plan.Value(row.task())) {
    Fail(Text(plan_index, task + " has the value of another: " + row.value()));
  }
  const auto large = seen.large.find(row.task());
  const uint64_t got = (large == seen.large.end() ? 0 : large->second) + row.stdout_bytes().size();
  // Who was reading it when the sink lost it is told its beginning twice.
  const bool twice = plan.may_be_lost && got > plan.OutputBytes(row.task());
  if (got != plan.OutputBytes(row.task()) && !twice) {
    Fail(Text(plan_index, task + " has " + std::to_string(got) + " bytes of output, not " +
                              std::to_string(plan.OutputBytes(row.task()))));
  }
}

// A second reader gets the same results in the same order. Only used successes may be gone. R189
void Checker::OnRowAgain(uint32_t plan_index, const v1::TerminalRow& row, bool has_gaps) {
  Seen& seen = seen_[plan_index];
  if (plan_.batches[plan_index].may_be_lost) return;
  if (has_gaps) SkipUsed(plan_index, row.task());
  const size_t number = seen.read_again++;
  if (number >= seen.order.size() || seen.order[number] != row.task() ||
      seen.terminal.at(row.task()).status() != row.status() ||
      seen.terminal.at(row.task()).value() != row.value()) {
    Fail(Text(plan_index, "result " + std::to_string(number) + " is another when read again"));
  }
}

void Checker::OnAllRowsAgain(uint32_t plan_index, bool has_gaps) {
  const Seen& seen = seen_[plan_index];
  if (has_gaps) SkipUsed(plan_index, UINT64_MAX);
  if (seen.read_again != seen.order.size() && !plan_.batches[plan_index].may_be_lost) {
    Fail(Text(plan_index, "results are missing when read again"));
  }
}

void Checker::SkipUsed(uint32_t plan_index, uint64_t next_task) {
  if (!plan_.batches[plan_index].reports_used) return;
  for (Seen& seen = seen_[plan_index]; seen.read_again < seen.order.size(); ++seen.read_again) {
    const uint64_t task = seen.order[seen.read_again];
    if (task == next_task || seen.terminal.at(task).status() != v1::OK) return;
    coverage_.Count("seen.used_result_deleted");
  }
}

void Checker::OnClosed(uint32_t plan_index, const v1::BatchClosed& closed) {
  Seen& seen = seen_[plan_index];
  if (seen.closed.has_value()) {
    const bool same = seen.closed->SerializeAsString() == closed.SerializeAsString();
    if (!same && !plan_.batches[plan_index].may_be_lost)
      Fail(Text(plan_index, "closed twice, and differently"));
    return;
  }
  seen.closed = closed;
  if (seen.batch.has_value()) OnReadToEnd(*seen.batch);  // The reply may have come in slices.
  coverage_.Count(closed.cancelled() ? "seen.cancelled" : "seen.done");
}

void Checker::OnLost(uint32_t plan_index) {
  if (!plan_.batches[plan_index].may_be_lost) Fail(Text(plan_index, "is known to nobody"));
  seen_[plan_index].lost = true;
  coverage_.Count("seen.lost");
}

// R68: results go when the ledger is full, but only those of ended batches.
void Checker::OnForgotten(uint32_t plan_index, bool while_read) {
  Seen& seen = seen_[plan_index];
  if (plan_.sink_disk == 0) Fail(Text(plan_index, "its results were dropped though there is room"));
  if (seen.forgotten) return;
  seen.forgotten = true;
  seen.forgotten_while_read = while_read;
  coverage_.Count("seen.forgotten_results");
}

void Checker::OnReport(uint32_t plan_index, const v1::BatchReport& report) {
  Seen& seen = seen_[plan_index];
  seen.report = report;
  const v1::BatchSummary& summary = report.summary();
  if (!seen.closed.has_value()) {  // forgotten before its reader saw the end
    seen.closed.emplace();
    seen.closed->set_ok(summary.ok());
    seen.closed->set_failed(summary.failed());
    seen.closed->set_cancelled(summary.cancelled());
  }
  const bool may_be_lost = plan_.batches[plan_index].may_be_lost;
  if (may_be_lost && summary.cancelled()) coverage_.Count("seen.given_up");
  if (may_be_lost) return;
  if (summary.ok() != seen.closed->ok() || summary.failed() != seen.closed->failed()) {
    Fail(Text(plan_index, "its report counts otherwise than its end"));
  }
  if (report.withdrawn() > WithdrawnAtMost(plan_index)) {  // R234
    Fail(Text(plan_index, "its report has too many withdrawn tasks"));
  }
  CheckHalted(plan_index, report);
  CheckTiming(plan_index, report);
  uint64_t tasks = 0;
  for (const v1::WorkerReport& worker : report.workers()) {
    tasks += worker.tasks();
    CheckAccount(plan_index, worker);
  }
  if (tasks > summary.ok() + summary.failed()) {
    Fail(Text(plan_index, "its workers did more tasks than it has"));
  }
  if (report.complete()) coverage_.Count("seen.complete_report");
}

// ---- The end -----------------------------------------------------------------------------------

void Checker::CheckEnd() {
  // The last reply counts once it is sent, but a reply in slices shows only at its arrival. R68
  for (const uint32_t batch : dropped_unread_) {
    if (read_.contains(batch)) continue;
    Fail("the results of batch " + std::to_string(batch) +
         " were dropped before any client had read them");
  }
  for (const BatchPlan& plan : plan_.batches) {
    const auto seen = seen_.find(plan.index);
    if (seen != seen_.end() && seen->second.lost) continue;
    if (seen == seen_.end() || !seen->second.closed.has_value()) {
      if (!plan_.midway()) Fail(Text(plan.index, "never ended"));
      continue;
    }
    if (!seen->second.report.has_value() && !plan_.midway()) {
      if (!IsReportLost(seen->second.batch.value_or(0))) Fail(Text(plan.index, "has no report"));
      coverage_.Count("seen.report_lost");
    }
    CheckTotals(plan.index, seen->second);
    CheckAfter(plan, seen->second);
    CheckAfterEach(plan, seen->second);
  }
}

void Checker::CheckTotals(uint32_t plan_index, const Seen& seen) {
  const BatchPlan& plan = plan_.batches[plan_index];
  const v1::BatchClosed& closed = *seen.closed;
  if (plan.may_be_lost) return;
  uint64_t ok = 0;
  for (const auto& [task, row] : seen.terminal) ok += row.status() == v1::OK ? 1 : 0;
  const uint64_t failed = seen.terminal.size() - ok;
  if (seen.forgotten) {
    if (!closed.cancelled() && closed.ok() + closed.failed() != plan.tasks) {
      Fail(Text(plan_index, "ended, was forgotten, and has not as many results as tasks"));
    }
    return;
  }
  if (closed.ok() != ok || closed.failed() != failed) {
    Fail(Text(plan_index, "closed with " + std::to_string(closed.ok()) + " ok and " +
                              std::to_string(closed.failed()) + " failed, but its results are " +
                              std::to_string(ok) + " and " + std::to_string(failed)));
  }
  if (closed.cancelled() && !seen.cancel_asked && !FollowsUnknownEnd(plan, seen))
    Fail(Text(plan_index, "cancelled, though nobody asked"));
  if (closed.cancelled()) return;
  if (seen.terminal.size() != plan.tasks) {
    Fail(Text(plan_index, "ended with " + std::to_string(seen.terminal.size()) + " of " +
                              std::to_string(plan.tasks) + " results"));
  }
}

void Checker::CheckFaultFree(uint64_t redeliveries) {
  // What a worker forgets of a cancelled batch looks lost until the ventilator hears of the cancel.
  const bool cancels = std::any_of(seen_.begin(), seen_.end(),
                                   [](const auto& entry) { return entry.second.cancel_asked; });
  if (redeliveries != 0 && !cancels) {
    Fail("without a fault there were " + std::to_string(redeliveries) + " redeliveries");
  }
  for (const auto& [plan_index, seen] : seen_) {
    const BatchPlan& plan = plan_.batches[plan_index];
    if (seen.forgotten_while_read) {  // R68
      Fail(Text(plan_index, "its results were dropped while a client read them"));
    }
    if (seen.cancel_asked || plan_.midway()) continue;
    for (const auto& [task, others] : seen.others) {  // R114
      const auto row = seen.terminal.find(task);
      if (row == seen.terminal.end() || row->second.status() != v1::NOT_STARTED) continue;
      const std::set<uint32_t>& tried = seen.host_errors.at(task);
      if (tried.size() >= 3 || std::ranges::includes(tried, others)) continue;
      Fail(Text(plan_index, "task " + std::to_string(task) +
                                " was given up although another machine could start it"));
    }
    if (seen.report.has_value() && !seen.report->complete()) {
      Fail(Text(plan_index, "without a fault its report is not complete"));
    }
    for (const auto& [task, row] : seen.terminal) {
      if (row.status() == v1::LOST) Fail(Text(plan_index, "without a fault a task was lost"));
    }
    for (const auto& [task, times] : seen.starts) {
      const Fate fate = plan.FateOf(task);
      if (seen.not_started.contains(task) || seen.output_lost.contains(task)) continue;
      const bool once = fate == Fate::kOk || (fate == Fate::kFails && plan.hopeless);
      if (once && !plan.IsGreedy(task) && times != 1) {
        Fail(Text(plan_index, "without a fault task " + std::to_string(task) + " ran " +
                                  std::to_string(times) + " times"));
      }
    }
  }
}

}  // namespace fanmill::sim
