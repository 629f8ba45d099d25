// Adds to Rig the steps that the tests of cancelled tasks, pauses and halts share.
#ifndef FANMILL_TESTS_VENTILATOR_STEERING_RIG_H_
#define FANMILL_TESTS_VENTILATOR_STEERING_RIG_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "tests/ventilator/rig.h"

namespace fanmill {

inline pb::Ranges RangeOf(uint64_t begin, uint64_t end) {
  RangeSet set;
  set.Add(begin, end);
  return set.Pack();
}

inline std::vector<uint64_t> Members(const pb::Ranges& ranges) {
  RangeSet set;
  RangeSet::Unpack(ranges, UINT64_MAX, &set);
  std::vector<uint64_t> members;
  for (const auto& [begin, end] : set.ranges()) {
    for (uint64_t member = begin; member < end; ++member) members.push_back(member);
  }
  return members;
}

class SteeringRig : public Rig {
 public:
  using Rig::Rig;
  using List = std::vector<uint64_t>;

  static pb::Spec ExecSpec() {
    pb::Spec spec;
    spec.set_handler("exec");
    return spec;
  }
  static DispatcherOptions NextEpoch() {
    DispatcherOptions options = RigOptions();
    ++options.epoch;
    return options;
  }

  uint32_t Submit(const pb::Spec& spec, uint64_t tasks) {
    const uint32_t batch = Open(spec);
    Append(batch, 0, tasks);
    Seal(batch, tasks);
    StartBatch(batch);
    return batch;
  }
  // Plays the controller and the sink after a restart. The sink knows the ends in `known`.
  void Rejoin(const Rig& before, uint32_t batch, pb::KnownFacts known = {}) {
    state = before.state;
    ++steerer;
    Tell();
    known.set_batch(batch);
    known.set_answered_through(uint64_t{1} << 20);
    Facts(known);
  }

  uint64_t steerer = 1;   // the epoch of the client
  uint64_t request = 77;  // the number of its next request
  // Returns the reply, if one is sent at once.
  std::optional<pb::Steered> Steer(uint32_t batch, pb::SteerBatch::Action action,
                                   const pb::Ranges& tasks = {}) {
    Say(client, pb::CLIENT, steerer, [&](pb::Envelope& e) {
      e.mutable_steer()->set_batch(batch);
      e.mutable_steer()->set_request(request++);
      e.mutable_steer()->set_action(action);
      *e.mutable_steer()->mutable_tasks() = tasks;
    });
    const auto replies = Sent(pb::Envelope::kSteered);
    if (replies.empty()) return std::nullopt;
    return replies.back().steered();
  }
  pb::Steered Cancel(uint32_t batch, uint64_t begin, uint64_t end) {
    return Steer(batch, pb::SteerBatch::CANCEL_TASKS, RangeOf(begin, end)).value();
  }
  List Withdraw(uint32_t batch, uint64_t begin, uint64_t end) {
    const auto reply = Steer(batch, pb::SteerBatch::WITHDRAW_TASKS, RangeOf(begin, end)).value();
    EXPECT_EQ(reply.error(), "");
    return Members(reply.withdrawn());
  }
  pb::Steered Pause(uint32_t batch) { return Steer(batch, pb::SteerBatch::PAUSE).value(); }
  pb::Steered Resume(uint32_t batch) { return Steer(batch, pb::SteerBatch::RESUME).value(); }

  // The worker reports that it runs the first task of each chunk in `running`, that the chunks in
  // `waiting` have not started, and that it returns all tasks of the chunks in `returned`.
  struct Holding {
    std::vector<pb::TaskChunk> running = {}, waiting = {}, returned = {};
    bool was_running = false;  // The returned tasks had started.
  };
  void ReportHolding(uint64_t worker, const Holding& holding) {
    Report(worker, [&](pb::LeaseReport& report) {
      report.set_sequence(UINT64_MAX);
      const auto add_held = [&report](const pb::TaskChunk& chunk) {
        pb::HeldChunk* held = report.add_held();
        held->set_chunk(chunk.chunk());
        held->set_batch(chunk.batch());
        return held;
      };
      for (const pb::TaskChunk& chunk : holding.waiting) add_held(chunk);
      for (const pb::TaskChunk& chunk : holding.running) {
        add_held(chunk);
        pb::RunningTask& running = *report.add_running();
        running.set_chunk(chunk.chunk());
        running.set_batch(chunk.batch());
        running.set_task(chunk.tasks().first());
        running.set_slot(static_cast<uint32_t>(report.running_size()));
      }
      for (const pb::TaskChunk& chunk : holding.returned) {
        pb::HeldChunk& held = *add_held(chunk);
        held.set_finished(true);
        *held.mutable_returned() = RangeOf(0, chunk.tasks().count());
        if (holding.was_running) *held.mutable_stopped() = held.returned();
      }
    });
  }
  static pb::HeldChunk AsHeld(const pb::TaskChunk& chunk) {
    pb::HeldChunk held;
    held.set_chunk(chunk.chunk());
    held.set_batch(chunk.batch());
    *held.mutable_tasks() = chunk.tasks();
    return held;
  }

  // Plays the sink for one request: writes the ends that it asks for, and returns them.
  std::vector<pb::AttemptFailure> Finalise(uint32_t batch) {
    Pass(RigOptions().facts_soon);
    const pb::BatchFacts facts = FactsOf(batch);
    RangeSet failed;
    for (const pb::AttemptFailure& failure : facts.finalise()) failed.Add(failure.task());
    pb::KnownFacts known;
    known.set_batch(batch);
    *known.mutable_failed() = failed.Pack();
    Facts(known);
    return {facts.finalise().begin(), facts.finalise().end()};
  }
  // Returns the tasks that Finalise ends as cancelled.
  List FinaliseCancelled(uint32_t batch) {
    List tasks;
    for (const pb::AttemptFailure& failure : Finalise(batch)) {
      EXPECT_EQ(failure.status(), pb::CANCELLED);
      tasks.push_back(failure.task());
    }
    return tasks;
  }
  // Acks chunks until no more come. Returns their tasks.
  List Drain() {
    List tasks;
    for (auto chunks = Chunks(); !chunks.empty(); chunks = Chunks()) {
      for (const uint64_t task : Tasks(chunks)) tasks.push_back(task);
      for (const pb::TaskChunk& chunk : chunks) AckWhole({chunk.chunk()});
    }
    std::ranges::sort(tasks);
    return tasks;
  }
};

}  // namespace fanmill

#endif  // FANMILL_TESTS_VENTILATOR_STEERING_RIG_H_
