#include "tests/sim/steering.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "lib/core/halt.h"

namespace fanmill::sim {
namespace {

constexpr Duration kSteerEvery = Millis(100);
constexpr Duration kSteerSilence = Seconds(3);

}  // namespace

Steerer::Steerer(const BatchPlan& plan, Checker& checker, uint64_t epoch, std::string intake)
    : plan_(plan),
      checker_(checker),
      intake_(std::move(intake)),
      self_{pb::CLIENT, epoch, 0},
      random_(plan.seed) {}

void Steerer::Start(Instant now, Outbox& outbox) {
  outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kIntake, intake_});
  heard_ = now;
  next_ = now + plan_.steps.front().delay;
}

void Steerer::Tick(Instant now, Outbox& outbox) {
  if (now < next_) return;
  const bool is_over = checker_.HasClosed(plan_.index) && !plan_.is_live;
  const bool is_busy = step_ < plan_.steps.size() || plan_.is_live;
  next_ = is_over ? kNever : now + (is_busy ? kSteerEvery : kSteerSilence / 2);
  const std::optional<uint32_t> batch = checker_.BatchOf(plan_.index);
  if (is_over || !batch.has_value()) return;
  if (now - heard_ > kSteerSilence) {
    heard_ = now;
    outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kIntake, intake_});
  }
  Steer(*batch, outbox);
  if (plan_.tasks > 0) Peek(*batch, outbox);
}

// After the last step it keeps resuming, because a pause that an old socket delayed may arrive
// late.
void Steerer::Steer(uint32_t batch, Outbox& outbox) {
  const SteerStep step = step_ < plan_.steps.size() ? plan_.steps[step_] : SteerStep{};
  pb::Envelope envelope = NewEnvelope(self_);
  envelope.set_sender(plan_.sender);
  pb::SteerBatch& steer = *envelope.mutable_steer();
  steer.set_batch(batch);
  steer.set_request(step_);
  steer.set_action(step.action);
  if (!step.tasks.empty()) *steer.mutable_tasks() = step.tasks.Pack();
  if (std::exchange(steps_asked_, step_ + 1) == step_) checker_.OnSteerAsked(plan_.index, step);
  outbox.Send(PeerId{Channel::kIntake}, std::move(envelope));
}

void Steerer::Peek(uint32_t batch, Outbox& outbox) {
  pb::Envelope envelope = NewEnvelope(self_);
  pb::OutputRequest& request = *envelope.mutable_output_request();
  request.set_batch(batch);
  request.set_task(random_.Uniform(plan_.tasks));
  request.set_request(request.task());
  request.set_chunk(last_words_.chunk());
  request.set_stdout_offset(last_words_.stdout_bytes().size());
  outbox.Send(PeerId{Channel::kIntake}, std::move(envelope));
}

void Steerer::Handle(Instant now, PeerId, const Message& message, Outbox&) {
  const auto* wire = std::get_if<Wire>(&message);
  if (wire == nullptr) return;
  heard_ = now;
  if (wire->envelope->has_steered()) OnSteered(now, wire->envelope->steered());
  if (wire->envelope->has_output_reply()) OnOutput(wire->envelope->output_reply());
}

void Steerer::OnSteered(Instant now, const pb::Steered& steered) {
  checker_.OnWithdrawn(plan_.index, steered.withdrawn());
  if (steered.request() != step_ || step_ == plan_.steps.size()) return;
  const bool can_complete =
      steered.error().empty() && plan_.steps[step_].action != pb::SteerBatch::WITHDRAW_TASKS;
  if (can_complete && !steered.complete()) return;
  if (can_complete) checker_.OnSteered(plan_.index, plan_.steps[step_]);
  if (++step_ < plan_.steps.size()) next_ = now + plan_.steps[step_].delay;
}

// A simulated task prints its payload.
void Steerer::OnOutput(const pb::OutputReply& reply) {
  if (reply.state() != pb::OutputReply::RUNNING) return;
  ++counters_["live_output"];
  const std::string payload = plan_.Payload(reply.request());
  if (plan_.is_live && reply.stdout_bytes() == payload + BatchPlan::kLastWords) {
    if (std::exchange(last_words_, reply).chunk() != reply.chunk()) ++counters_["last_words"];
  } else if (reply.stdout_bytes() != payload) {
    checker_.Fail("the live output of a task is that of another one");
  }
}

// ---- The checks
// ----------------------------------------------------------------------------------

bool Checker::WasCancelAsked(uint32_t batch, uint64_t task) {
  const auto plan = plan_of_.find(batch);
  return plan != plan_of_.end() && seen_[plan->second].cancels_asked.Contains(task);
}

void Checker::OnSteerAsked(uint32_t plan_index, const SteerStep& step) {
  Seen& seen = seen_[plan_index];
  if (!seen.paused) seen.informed.clear();
  seen.is_step_under_way = true;
  if (step.action == pb::SteerBatch::RESUME) seen.paused = false;
  for (const auto& [begin, end] : step.tasks.ranges()) seen.cancels_asked.Add(begin, end);
  if (step.action != pb::SteerBatch::WITHDRAW_TASKS) return;
  for (const auto& [begin, end] : step.tasks.ranges()) seen.withdrawals_asked.Add(begin, end);
}

// A LeaseReply cannot name a change before its row is durable, which the answer shows. R154, R155
void Checker::OnSteerAnswered(const v1::Steered& reply) {
  const auto plan = plan_of_.find(reply.batch());
  if (plan == plan_of_.end() || !reply.error().empty()) return;
  Seen& seen = seen_[plan->second];
  if (std::exchange(seen.is_step_under_way, false) && !seen.paused) seen.informed.clear();
}

void Checker::OnSteered(uint32_t plan_index, const SteerStep& step) {
  Seen& seen = seen_[plan_index];
  coverage_.Count("seen.complete_" + pb::SteerBatch_Action_Name(step.action));
  if (step.action == pb::SteerBatch::PAUSE) seen.paused = true;
  if (plan_.batches[plan_index].parts > 0) return;  // R286: Only receipts confirm its cancel.
  for (const auto& [begin, end] : step.tasks.ranges()) seen.cancels_complete.Add(begin, end);
}

void Checker::OnWithdrawn(uint32_t plan_index, const v1::Ranges& tasks) {  // R204
  Seen& seen = seen_[plan_index];
  RangeSet withdrawn;
  RangeSet::Unpack(tasks, UINT64_MAX, &withdrawn);
  for (const auto& [begin, end] : withdrawn.ranges()) {
    coverage_.Count("seen.withdrawn");
    seen.withdrawn.Add(begin, end);
    const auto started = seen.starts.lower_bound(begin);
    if (started == seen.starts.end() || started->first >= end) continue;
    Fail("plan " + std::to_string(plan_index) + ": task " + std::to_string(started->first) +
         " was withdrawn after its start");
  }
}

// The reply to a withdrawal may be lost, so this counts the requested tasks that never started.
uint64_t Checker::WithdrawnAtMost(uint32_t plan_index) {
  RangeSet tasks = seen_[plan_index].withdrawals_asked;
  if (tasks.empty()) return 0;
  for (const auto& [task, times] : seen_[plan_index].starts) tasks.Remove(task);
  return tasks.size();
}

void Checker::OnLeaseReply(uint64_t incarnation) {
  for (auto& [plan_index, seen] : seen_) seen.informed.insert(incarnation);
}

void Checker::CheckSteeredStart(uint64_t incarnation, uint32_t plan_index, uint64_t task) {
  const Seen& seen = seen_[plan_index];
  if (!seen.paused && !seen.cancels_complete.Contains(task) && !seen.withdrawn.Contains(task))
    return;
  const std::string text = "plan " + std::to_string(plan_index) + ": task " + std::to_string(task);
  if (seen.withdrawn.Contains(task)) return Fail(text + " started after its withdrawal");
  if (!seen.informed.contains(incarnation)) return coverage_.Count("seen.start_while_cut_off");
  Fail(text + (seen.paused ? " started during a pause" : " started after its cancel was complete"));
}

// R156
void Checker::CheckHalted(uint32_t plan_index, const v1::BatchReport& report) {
  const BatchPlan& plan = plan_.batches[plan_index];
  const std::string text = "plan " + std::to_string(plan_index);
  const v1::BatchSummary& summary = report.summary();
  if (!report.has_halted()) return;
  coverage_.Count("seen.halted");
  if (!CheckHalt(plan.halt, summary.ok(), summary.failed()).has_value()) {
    Fail(text + " was halted before its condition was met");
  }
}

}  // namespace fanmill::sim
