#include "ventilator/batch/batch.h"

#include <algorithm>

#include "lib/core/check.h"
#include "lib/core/epoch.h"
#include "lib/core/halt.h"
#include "lib/core/outcome_code.h"
#include "lib/core/stamp.h"

namespace fanmill::ventilator {
namespace {

constexpr uint64_t kTasksCheckedOneByOne = 100'000;

void ForgetEnded(Batch& batch, uint64_t task) {
  batch.states.Release(task);
  batch.blocks.Done(task);
  batch.waiting.Forget(task);
  batch.troubles.Forget(task);
}

uint64_t TasksMax(const pb::Spec& spec) {
  if (spec.has_gang()) return spec.gang().parts();
  RangeSet listed;
  RangeSet::Unpack(spec.numbers(), UINT64_MAX, &listed);
  return listed.empty() ? kTasksPerBatchMax : listed.size();
}

std::unique_ptr<Gate> NewGate(const pb::Spec& spec, const TaskNumbers& numbers) {
  if (spec.order().after_each() == 0) return nullptr;
  RangeSet unblocked;
  RangeSet::Unpack(spec.unblocked(), kTasksPerBatchMax + 1, &unblocked);
  RangeSet tasks;
  tasks.Add(0, TasksMax(spec));
  const RangeSet partners = PartnersOf(spec, numbers.NumbersOf(tasks));
  return std::make_unique<Gate>(numbers.PositionsOf(unblocked), TaskNumbers(partners.Pack()));
}

// Visits the tasks from the first unfinished one until it has found all that are in a place. The
// counts prove that no other task is in one.
void CheckPlaces(const Batch& batch) {
  const TaskStates& states = batch.states;
  const Gate* const gate = batch.gate.get();
  const uint64_t first = states.ended_through();
  const uint64_t reached = gate == nullptr ? batch.fresh.next() : gate->admitted();
  if (reached > first + kTasksCheckedOneByOne) return;
  Bitmap ahead;
  for (const LookAhead::Entry& entry : batch.fresh.ahead().entries()) ahead.Set(entry.task);
  uint64_t unseen = states.terminal() - first + states.held() + batch.waiting.size();
  if (gate != nullptr) unseen += gate->blocked().size() + gate->released();
  uint64_t task = first;
  for (; task < reached || unseen > 0; ++task) {
    int places = states.IsTerminal(task) + states.IsHeld(task) + batch.waiting.CountPlaces(task);
    if (gate != nullptr) places += gate->CountPlaces(task);
    FANMILL_CHECK(places <= 1 && task < batch.accepted(), "a task is in one place");
    FANMILL_CHECK(places == 1 || !states.cancels().Contains(task));
    FANMILL_CHECK(places == 1 || task >= reached || ahead.Test(task),
                  "every task must be in a place");
    unseen -= places;
  }
  FANMILL_CHECK(states.cancels().First(task, batch.accepted()) == batch.accepted());
}

}  // namespace

Batch::Batch(uint32_t number, const pb::OpenBatch& open, const DispatcherOptions& options,
             Instant now, const ReadyHosts& ready)
    : id(number),
      stamp(StampOfToken(open)),
      spec(open.spec()),
      tasks_max(TasksMax(spec)),
      opened(now),
      blocks(spec.handler() == "sleep", spec.expected_us(), spec.costs_only_rank(),
             spec.drops_values() && spec.order().after_each() == 0),
      troubles(spec, StartsOf(options.epoch)),
      hosts(ready, needs),
      items(ready, needs, hosts),
      gate(NewGate(spec, numbers)),
      fresh(life, blocks, states, gate.get(),
            options.values_may_change || spec.no_rerun() || spec.group() != 0),
      waiting(id, spec, options.seed ^ id, states, troubles, hosts) {}

// ---- life ---------------------------------------------------------------------------------------

void Batch::Cancel() {
  life.Cancel();
  blocks.Free();
  states.ReleaseAll();
  waiting.Clear();
  fresh.TakeLookAhead();
  if (gate != nullptr) *gate = Gate(RangeSet());
  copies = {};
}

void Batch::Close(const pb::BatchClosed& closed) {
  // Whose end was asked for has it now, unless somebody was done after all.
  uint64_t lost = 0;
  for (const auto& [task, end] : waiting.finalising()) lost += end.status() == pb::LOST ? 1 : 0;
  Cancel();
  life.Close(closed.cancelled());
  states.Close(closed, accepted(), lost);
}

bool Batch::RecoverFrontier(const pb::Frontier& row) {
  if (gate != nullptr) return gate->Recover(row, accepted());
  fresh.RecoverFrontier(row.below());
  return true;
}

void Batch::RestBelowFrontier() {
  fresh.SkipToFrontier();
  if (!life.live()) return;
  may_have_run.Add(0, fresh.allowed());  // also the tasks that their submitter appends again. R113
  RangeSet below;
  below.Add(0, fresh.next());
  for (const auto& [begin, end] : (gate == nullptr ? below : gate->recovered()).ranges()) {
    waiting.Rest(begin, end);
    copies.Suspect(begin, end);
    may_have_run.Add(begin, end);
  }
  waiting.PlaceCancelled(states.cancels().tasks());
  fresh.PassCancelled();
}

std::optional<pb::Halted> Batch::WouldHalt(uint64_t more_ok, uint64_t more_failed) const {
  const uint64_t cancelled = std::min(states.failed(), states.cancels().failed().size());
  return CheckHalt(spec.halt(), states.ok() + more_ok, states.failed() - cancelled + more_failed);
}

bool Batch::MayHaltSoon(uint64_t more_ok, uint64_t more_failed) const {
  if (!spec.has_halt()) return false;
  const uint64_t failing = states.cancels().HaveAllEnded() ? waiting.finalising().size() : 0;
  return WouldHalt(more_ok, more_failed + failing).has_value();
}

bool Batch::Rewind() {  // R151
  const bool may_have_started = states.held() > 0 || waiting.resting() > 0 || waiting.AwaitsEnds();
  const uint64_t first = states.ended_through();
  if (!spec.no_rerun() || may_have_started || fresh.allowed() <= first) return false;
  waiting.ClearAgain();
  fresh.TakeLookAhead();
  fresh.RewindTo(first);
  return true;
}

pb::Frontier Batch::RewindGate() {  // R151
  RangeSet unstarted = waiting.again();
  waiting.ClearAgain();
  const LookAhead ahead = fresh.TakeLookAhead();
  for (const LookAhead::Entry& entry : ahead.entries()) {
    if (states.IsFree(entry.task)) unstarted.Add(entry.task);
  }
  return gate->Withdraw(std::move(unstarted));
}

// ---- handing out --------------------------------------------------------------------------------

bool Batch::AwaitsFrontier() const {
  if (!life.HandsOut() || !spec.no_rerun() || lacks_sink_room || fresh.awaits_below() != 0)
    return false;
  if (gate != nullptr) return gate->open().empty() && gate->released() > 0;
  return fresh.allowed() <= fresh.next() && fresh.next() < life.durable();
}

// ---- what became of its tasks -------------------------------------------------------------------

void Batch::OnFinished(Instant now, const std::string& host, const pb::Finished& finished) {
  if (!life.live()) return;
  const uint64_t ok = finished.tasks() - std::min(finished.failed(), finished.tasks());
  // Only the ack shows whether a task has outgrown its memory, so JudgeFailure counts it. R167
  const uint64_t failed = troubles.MayRaiseMemory() ? 0 : finished.tasks() - ok;
  hosts.OnEnded(now, host, ok + failed, failed);
  // Where every task fails at once, they would seem to cost nothing. R116
  if (ok > 0 || hosts.IsLikeOthers(host)) costs.Learn(finished.tasks(), finished.run_us());
}

void Batch::EndOk(uint64_t begin, uint64_t end) {
  end = std::min(end, accepted());
  if (life.closed() || begin >= end) return;
  waiting.Unplace(begin, end);
  if (gate != nullptr) gate->Drop(begin, end);
  if (outcomes != nullptr) outcomes->AddOk(begin, end);
  for (uint64_t task = begin; task < end; ++task) {
    if (states.EndOk(task) && !life.cancelled()) ForgetEnded(*this, task);
  }
  states.PassEnded();
}

void Batch::EndFailed(uint64_t task) {
  if (life.closed() || task >= accepted()) return;
  if (!states.EndFailed(task, waiting.QuarantineOf(task) != nullptr)) return;
  waiting.Unplace(task, task + 1);
  if (gate != nullptr) gate->Drop(task, task + 1);
  if (gate != nullptr && life.live() &&
      gate->IsUnseen(task)) {  // It was cancelled before a restart.
    RangeSet cancelled;
    cancelled.Add(task);
    states.Cancel(cancelled);
  }
  if (outcomes != nullptr) {
    outcomes->AddFailed(task);
    if (states.cancels().Contains(task)) outcomes->MarkCancelled(task);
  }
  if (!life.cancelled()) ForgetEnded(*this, task);
  states.PassEnded();
}

void Batch::CancelTasks(const RangeSet& tasks) {
  states.Cancel(tasks);
  if (gate != nullptr) {
    for (const auto& [begin, end] : tasks.ranges()) gate->Drop(begin, end);
  }
  waiting.PlaceCancelled(states.WithoutHeld(states.WithoutEnded(tasks)));
  fresh.PassCancelled();
}

// A task has a trouble after each loss, unless its worker has returned it unstarted.
RangeSet Batch::NeverStarted(RangeSet tasks) const {
  if (!life.live()) return {};
  tasks.Remove(fresh.Usable(), UINT64_MAX);
  tasks.Remove(0, states.ended_through());
  tasks = Subtract(Subtract(std::move(tasks), may_have_run), states.cancels().tasks());
  return troubles.Untroubled(states.WithoutHeld(states.WithoutEnded(std::move(tasks))));
}

uint64_t Batch::TakeBack(const RangeSet& tasks) {
  const uint64_t before = states.terminal();
  if (!life.live() || before == 0) return 0;
  for (const auto& [begin, end] : tasks.ranges()) {
    for (uint64_t task = begin; task < end; ++task) {
      if (!states.TakeBack(task)) continue;
      blocks.Undone(task);
      may_have_run.Add(task);
      if (outcomes != nullptr) outcomes->Remove(task);
      const LookAhead ahead = fresh.TakeLookAhead();  // it may be there still
      for (const LookAhead::Entry& entry : ahead.entries()) {
        if (states.IsFree(entry.task)) waiting.PlaceAgain(entry.task);
      }
      const bool is_fresh = gate == nullptr ? task >= fresh.next() : gate->IsUnseen(task);
      if (!is_fresh || states.cancels().Contains(task)) {
        waiting.PlaceStarted(task, "the sink has lost its result");
      }
    }
  }
  return before - states.terminal();
}

void Batch::GiveUpDropped(const RangeSet& tasks) {
  if (!life.live()) return;
  const RangeSet lost = Subtract(Intersect(tasks, blocks.dropped()), states.cancels().tasks());
  if (lost.empty()) return;
  valueless = Unite(std::move(valueless), lost);
  CancelTasks(lost);
}

void Batch::AttemptFailed(const pb::AttemptFailure& failure) {
  const uint64_t task = failure.task();
  if (!life.live() || task >= accepted() || states.IsTerminal(task)) return;
  // Whether it counts depends on the host, which JudgeFailure knows.
  if (failure.host_error() != 0) return troubles.Used(task, failure.attempt());
  if (!troubles.Failed(failure)) return;
  if (states.IsHeld(task)) return;
  if (troubles.HasRaisedMemory(failure)) return waiting.Resize(task);
  if (troubles.Verdict(id, task).has_value() && waiting.Unwait(task)) waiting.Place(task);
}

Loss Batch::JudgeFailure(Instant now, const std::string& host, const pb::AttemptFailure& failure) {
  if (!states.IsHeld(failure.task())) return Loss::kFailed;  // another attempt was faster
  TriedHosts& tried = troubles.Tried(failure.task());
  // Tasks with more memory gather on the largest hosts, and may fit no other one. R167
  if (troubles.MemoryOf(failure.task()) > troubles.memory_bytes()) {
    tried.failed.reset();
    tried.memory_bytes = troubles.MemoryOf(failure.task());
    if (failure.host_error() == 0) {
      return troubles.HasRaisedMemory(failure) ? Loss::kOutgrown : Loss::kFailed;
    }
  }
  if (troubles.MayRaiseMemory()) hosts.OnEnded(now, host, 1, 1);
  if (failure.host_error() == 0) {  // R115
    tried.failed = host;
    tried.waits_since = kNever;
    hosts.OnFailure(host, failure);
    return Loss::kFailed;
  }
  const bool may_move =  // R151, R286
      !spec.no_rerun() || (!IsOutputLost(failure.host_error()) && !IsGang());
  if (may_move && hosts.OnNotStarted(now, host, failure.cause(), tried)) {
    return Loss::kElsewhere;  // R114
  }
  troubles.Failed(failure);
  return Loss::kFailed;
}

bool Batch::Lose(Instant now, uint64_t task, uint32_t attempt, Loss loss,
                 const std::string& death) {
  if (!life.live() || !states.Release(task)) return false;
  if (loss != Loss::kReturned) troubles.Used(task, attempt);
  if (loss == Loss::kBlamed) troubles.Blame(task, death);  // R53
  if (loss == Loss::kSilent) troubles.LoseSilently(task);  // R50
  if (MayLeaveCopy(loss)) copies.Suspect(task, task + 1);  // R148
  if (loss == Loss::kStopped && spec.has_job() && !spec.no_rerun()) {
    waiting.PlaceFailed(now, task);  // Other elements can pass it during its delay. R282
  } else if (loss == Loss::kStopped) {
    waiting.PlaceStarted(task, "it was stopped with its worker");
  } else if (MayLeaveCopy(loss)) {
    waiting.PlaceStarted(
        task, death.empty() ? "the contact with its worker was lost" : "its worker died");
  } else if (loss == Loss::kFailed) {
    waiting.PlaceFailed(now, task);
  } else {
    waiting.Place(task);
  }
  return true;
}

void Batch::CheckInvariants() const {
  if (!life.live()) {
    FANMILL_CHECK(states.held() == 0 && waiting.IsDry() && blocks.bytes() == 0);
    return;
  }
  FANMILL_CHECK(life.durable() <= accepted() && (gate != nullptr || fresh.next() <= fresh.Reach()));
  FANMILL_CHECK(states.terminal() == states.ok() + states.failed());
  FANMILL_CHECK(states.ended_through() <= states.ok() + states.failed() &&
                !states.IsTerminal(states.ended_through()));
  CheckPlaces(*this);
}

}  // namespace fanmill::ventilator
