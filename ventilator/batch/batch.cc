#include "ventilator/batch/batch.h"

#include <algorithm>

#include "lib/core/check.h"
#include "lib/core/limits.h"
#include "lib/core/outcome_code.h"

namespace fanmill::ventilator {
namespace {

constexpr uint64_t kCostNsMin = 100;  // what costs nothing measurable costs this
constexpr uint64_t kChunkGrowth = 4;
constexpr uint64_t kTasksCheckedOneByOne = 100'000;
constexpr int kPassedOverMax = 64;  // tasks that a host should not get, before the next one it may

}  // namespace

BatchTasks::BatchTasks(uint32_t id, const pb::OpenBatch& open, const DispatcherOptions& options,
                       Instant opened, const ReadyHosts& ready)
    : id_(id),
      spec_(std::make_shared<const pb::Spec>(open.spec())),
      opened_(opened),
      values_may_change_(options.values_may_change || open.spec().no_rerun()),
      blocks_(open.spec().handler() == "sleep", open.spec().expected_us()),
      back_off_(*spec_, options.seed ^ id),
      troubles_(*spec_, options.epoch),
      hosts_(ready, spec_->handler()) {}

// ---- life ---------------------------------------------------------------------------------------

void BatchTasks::Recover(const pb::AppendTasks& append, uint64_t row) {
  blocks_.AppendAbsent(append, row);
  MakeDurable(accepted());
}

void BatchTasks::Cancel() {
  cancelled_ = true;
  blocks_.Free();
  held_ = {};
  again_.Clear();
  alone_.Clear();
  resting_.Clear();
  back_off_.Clear();
  finalising_.clear();
  ahead_ = {};
  copies_ = {};
}

void BatchTasks::Close(const pb::BatchClosed& closed) {
  // Whose end was asked for has it now, unless somebody was done after all.
  for (const auto& [task, failure] : finalising_) lost_ += failure.status() == pb::LOST ? 1 : 0;
  lost_ = std::min(lost_, closed.failed());
  Cancel();
  closed_ = true;
  cancelled_ = closed.cancelled();
  terminal_ = failures_ = {};
  ok_ = closed.ok();
  failed_ = closed.failed();
  cancelled_tasks_ = closed.cancelled_tasks();
  ended_through_ = accepted();
}

// ---- handing out --------------------------------------------------------------------------------

bool BatchTasks::HasWork() const {
  if (!live() || !started_ || copies_.AwaitsSink()) return false;
  return !again_.empty() || !alone_.empty() || !ahead_.empty() || next_ < Reach();
}

bool BatchTasks::AwaitsFrontier() const {
  return live() && started_ && spec_->no_rerun() && allowed_ <= next_ && next_ < durable_;
}

bool BatchTasks::IsDry() const {
  return sealed_ && again_.empty() && alone_.empty() && resting_.empty() && back_off_.empty() &&
         ahead_.empty() && next_ >= accepted();
}

// Where what may be handed out ends.  R56, R113
uint64_t BatchTasks::Reach() const {
  return std::min(values_may_change_ ? durable_ : accepted(), allowed_);
}

std::pair<uint64_t, uint64_t> BatchTasks::PeekFor(Instant now, const std::string& host,
                                                  const RangeSet& waiting) {
  int passed_over = 0;
  for (const auto& [first, last] : waiting.ranges()) {
    for (uint64_t begin = first; begin < last; ++begin) {
      const uint64_t end = troubles_.FirstBarred(now, begin, last, host, hosts_);
      if (end > begin) return {begin, end};
      if (++passed_over == kPassedOverMax) return {0, 0};
    }
  }
  return {0, 0};
}

std::pair<uint64_t, uint64_t> BatchTasks::PeekFresh(uint64_t count) {
  const uint64_t reach = Reach();
  while (next_ < reach && !Fresh(next_)) ++next_;
  const uint64_t end = next_ + std::min(reach - next_, count);
  return {next_, held_.FirstSet(next_, terminal_.FirstSet(next_, end))};
}

// What is more than it holds goes in its order until the rest fits. A look-ahead that always gave
// away its longest would fill with short ones, and the long ones that come last would find too
// little left to run beside them.
void BatchTasks::FillLookAhead() {
  const uint64_t reach = Reach();
  const uint64_t most = FitsLookAhead() ? LookAhead::kTasksMax : 1;
  for (; next_ < reach && ahead_.size() < most; ++next_) {
    if (Fresh(next_)) ahead_.Add({blocks_.CostUs(next_), next_});
  }
}

void BatchTasks::EmptyLookAhead() {
  for (const LookAhead::Entry& entry : ahead_.entries()) {
    if (Fresh(entry.task)) again_.Add(entry.task);
  }
  ahead_ = {};
}

const LookAhead::Entry* BatchTasks::PeekLongest() {
  FillLookAhead();
  // What came to its end, or was adopted, while it waited here.
  while (!ahead_.empty() && !Fresh(ahead_.Longest().task)) ahead_.Pop();
  return ahead_.empty() ? nullptr : &ahead_.Longest();
}

void BatchTasks::TakeAgain(uint64_t begin, uint64_t end) {
  again_.Remove(begin, end);
  for (uint64_t task = begin; task < end; ++task) held_.Set(task);
}

void BatchTasks::TakeFresh(uint64_t begin, uint64_t end) {
  FANMILL_CHECK(begin == next_ && end <= Reach());
  for (uint64_t task = begin; task < end; ++task) held_.Set(task);
  next_ = end;
}

void BatchTasks::TakeLongest() {
  held_.Set(ahead_.Longest().task);
  ahead_.Pop();
}

bool BatchTasks::EndBackOff(Instant now) {
  bool any = false;
  while (const std::optional<uint64_t> task = back_off_.TakeDue(now)) {
    Place(*task);
    any = true;
  }
  return any;
}

void BatchTasks::TakeLonely(uint64_t task) {
  alone_.Remove(task);
  held_.Set(task);
}

// ---- what became of it --------------------------------------------------------------------------

void BatchTasks::End(uint64_t task) {
  held_.Clear(task);
  blocks_.Done(task);
  if (!back_off_.empty()) back_off_.Remove(task);
  if (!finalising_.empty()) finalising_.erase(task);
  troubles_.Forget(task);
}

void BatchTasks::PassEnded() {
  while (terminal_.Test(ended_through_)) ++ended_through_;
}

void BatchTasks::Unplace(uint64_t begin, uint64_t end) {
  for (RangeSet* waiting : {&again_, &alone_, &resting_}) {
    if (!waiting->empty()) waiting->Remove(begin, end);
  }
}

void BatchTasks::EndOk(uint64_t begin, uint64_t end) {
  end = std::min(end, accepted());
  if (closed_ || begin >= end) return;
  Unplace(begin, end);
  for (uint64_t task = begin; task < end; ++task) {
    if (!terminal_.Set(task)) continue;
    ++ok_;
    if (!cancelled_) End(task);
  }
  PassEnded();
}

void BatchTasks::EndFailed(uint64_t task) {
  if (closed_ || task >= accepted() || !terminal_.Set(task)) return;
  ++failed_;
  failures_.Set(task);
  Unplace(task, task + 1);
  if (QuarantineOf(task) != nullptr) ++lost_;
  if (!cancelled_) End(task);
  PassEnded();
}

uint64_t BatchTasks::TakeBack(const RangeSet& tasks) {
  const uint64_t before = terminal_.count();
  if (!live() || before == 0) return 0;
  for (const auto& [begin, end] : tasks.ranges()) {
    for (uint64_t task = begin; task < end; ++task) {
      if (!terminal_.Clear(task)) continue;
      --(failures_.Clear(task) ? failed_ : ok_);
      ended_through_ = std::min(ended_through_, task);
      blocks_.Undone(task);
      if (!ahead_.empty()) EmptyLookAhead();  // it may be there still
      if (task < next_) PlaceStarted(task, "the sink has lost its result");
    }
  }
  lost_ = std::min(lost_, failed_);
  return before - terminal_.count();
}

void BatchTasks::AttemptFailed(const pb::AttemptFailure& failure) {
  const uint64_t task = failure.task();
  if (!live() || task >= accepted() || terminal_.Test(task)) return;
  // Whether it counts depends on the host, which JudgeFailure knows.
  if (failure.host_error() != 0) return troubles_.Used(task, failure.attempt());
  if (!troubles_.Failed(failure)) return;
  if (held_.Test(task) || !troubles_.Verdict(id_, task).has_value()) return;
  if (Unwait(task)) Place(task);
}

bool BatchTasks::Unwait(uint64_t task) {
  for (RangeSet* waiting : {&again_, &alone_, &resting_}) {
    if (!waiting->Contains(task)) continue;
    waiting->Remove(task);
    return true;
  }
  return back_off_.Remove(task);
}

Loss BatchTasks::JudgeFailure(Instant now, const std::string& host,
                              const pb::AttemptFailure& failure) {
  if (!held_.Test(failure.task())) return Loss::kFailed;  // another attempt was faster
  TriedHosts& tried = troubles_.Tried(failure.task());
  if (failure.host_error() == 0) {  // R115
    tried.failed = host;
    tried.waits_since = kNever;
    hosts_.OnFailure(host, failure);
    return Loss::kFailed;
  }
  const bool may_move = !spec_->no_rerun() || !IsOutputLost(failure.host_error());  // R151
  if (may_move && hosts_.OnNotStarted(now, host, failure.cause(), tried)) {
    return Loss::kElsewhere;  // R114
  }
  troubles_.Failed(failure);
  return Loss::kFailed;
}

bool BatchTasks::Lose(Instant now, const Lane& lane, uint64_t task, uint32_t attempt, Loss loss) {
  if (!live() || !held_.Clear(task)) return false;
  if (loss != Loss::kReturned) troubles_.Used(task, attempt);
  if (loss == Loss::kBlamed) troubles_.Blame(task, lane.death);  // R53
  if (loss == Loss::kSilent) troubles_.LoseSilently(task);       // R50
  if (MayLeaveCopy(loss)) copies_.Suspect(task, task + 1);       // R148
  if (loss == Loss::kStopped) {
    PlaceStarted(task, "it was stopped with its worker");
  } else if (MayLeaveCopy(loss)) {
    PlaceStarted(task,
                 lane.death.empty() ? "the contact with its worker was lost" : "its worker died");
  } else if (loss != Loss::kFailed || troubles_.Verdict(id_, task).has_value()) {
    Place(task);
  } else if (const auto ready = back_off_.Add(now, task, troubles_.Failures(task))) {  // R108
    Place(*ready);
  }
  return true;
}

void BatchTasks::Place(uint64_t task) {
  if (const auto verdict = troubles_.Verdict(id_, task)) {
    finalising_[task] = *verdict;
  } else if (troubles_.RunsAlone(task)) {
    alone_.Add(task);
  } else {
    again_.Add(task);
  }
}

void BatchTasks::PlaceStarted(uint64_t task, const char* cause) {
  if (spec_->no_rerun()) troubles_.GiveUp(task, cause);
  Place(task);
}

const std::string* BatchTasks::QuarantineOf(uint64_t task) const {
  const auto found = finalising_.find(task);
  const bool lost = found != finalising_.end() && found->second.status() == pb::LOST;
  return lost ? &found->second.cause() : nullptr;
}

bool BatchTasks::Adopt(uint64_t task) {
  // What was never handed out, is held, has ended or is given up needs nobody.
  if (!live() || !Unwait(task)) return false;
  held_.Set(task);
  return true;
}

// ---- after a restart ----------------------------------------------------------------------------

void BatchTasks::RestBelowFrontier() {
  next_ = std::min(allowed_, durable_);
  if (!live() || next_ == 0) return;
  resting_.Add(0, next_);
  copies_.Suspect(0, next_);
}

bool BatchTasks::Rewind() {  // R151
  const bool may_have_started = held() > 0 || resting() > 0 || !finalising_.empty();
  if (!spec_->no_rerun() || may_have_started || allowed_ <= ended_through_) return false;
  again_.Clear();
  ahead_ = {};
  next_ = allowed_ = ended_through_;
  return true;
}

void BatchTasks::WakeResting() {
  while (!resting_.empty()) {
    const auto [begin, end] = resting_.TakeRun(kTasksPerBatchMax);
    if (troubles_.empty() && !spec_->no_rerun()) {
      again_.Add(begin, end);
    } else {
      for (uint64_t task = begin; task < end; ++task) {
        PlaceStarted(task, "no worker had it after the ventilator's restart");
      }
    }
  }
}

// ---- costs --------------------------------------------------------------------------------------

void BatchTasks::OnFinished(Instant now, const std::string& host, const pb::Finished& finished) {
  if (!live()) return;
  hosts_.OnEnded(now, host, finished.tasks(), finished.failed());
  // Where every task fails at once, they would seem to cost nothing. R116
  const bool some_ended_well = finished.failed() < finished.tasks();
  if (some_ended_well || hosts_.IsLikeOthers(host)) Learn(finished.tasks(), finished.run_us());
}

void BatchTasks::Learn(uint64_t tasks, uint64_t run_us) {
  if (tasks == 0 || tasks > kTasksPerBatchMax || run_us > UINT64_MAX / 1000) return;
  const uint64_t sample = std::max(run_us * 1000 / tasks, kCostNsMin);
  // In quarters: the newest word counts for one.
  learned_ns_ = learned_ns_ == 0 ? sample : learned_ns_ - learned_ns_ / 4 + sample / 4;
  chunk_max_ = std::min<uint64_t>(chunk_max_ * kChunkGrowth, kTasksPerChunkMax);
}

double BatchTasks::LeftNs(uint64_t cost_ns) const {
  const bool known = blocks_.costs_vary() && FitsLookAhead();
  const uint64_t others = Left() - (known ? ahead_.size() : 0);
  const double sum_ns = known ? static_cast<double>(ahead_.cost_us()) * 1000 : 0;
  return sum_ns + static_cast<double>(others) * static_cast<double>(cost_ns);
}

// Of a task that a worker brought back and nobody has added again, nothing is known. R113
uint64_t BatchTasks::CostNs(uint64_t task) const {
  const uint64_t declared = task < accepted() ? blocks_.CostUs(task) : 0;
  return declared != 0 ? std::min<uint64_t>(declared, UINT32_MAX) * 1000 : learned_ns_;
}

void BatchTasks::CheckInvariants() const {
  if (!live()) {
    FANMILL_CHECK(held_.count() == 0 && again_.empty() && alone_.empty() && back_off_.empty());
    FANMILL_CHECK(bytes() == 0);
    return;
  }
  FANMILL_CHECK(durable_ <= accepted() && next_ <= Reach());
  FANMILL_CHECK(terminal_.count() == ok_ + failed_);
  FANMILL_CHECK(ended_through_ <= ok_ + failed_ && !terminal_.Test(ended_through_));
  if (accepted() > kTasksCheckedOneByOne) return;
  std::vector<uint8_t> places(accepted(), 0);
  for (uint64_t task = 0; task < accepted(); ++task) {
    places[task] += terminal_.Test(task) + held_.Test(task) + again_.Contains(task) +
                    alone_.Contains(task) + resting_.Contains(task) + back_off_.Contains(task) +
                    finalising_.contains(task);
    FANMILL_CHECK(places[task] <= 1, "a task is in one place");
  }
  for (const LookAhead::Entry& entry : ahead_.entries()) {
    if (places[entry.task] == 0) places[entry.task] = 1;
  }
  for (uint64_t task = 0; task < next_; ++task) {
    FANMILL_CHECK(places[task] == 1, "every task must be in a place");
  }
}

}  // namespace fanmill::ventilator
