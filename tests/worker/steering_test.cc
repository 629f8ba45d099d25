// The session follows cancels of tasks and pauses, and serves numbers, live output and usage.
#include <gmock/gmock.h>

#include <utility>

#include "tests/worker/stage.h"

namespace fanmill {
namespace {

pb::Ranges PackedOf(const std::vector<uint64_t>& numbers) {
  RangeSet set;
  for (const uint64_t number : numbers) set.Add(number);
  return set.Pack();
}

// The only slot has run task 0 of chunk 1, and now has tasks 1 to 5. Tasks 6 to 19 wait.
class SessionSteering : public ::testing::Test {
 protected:
  void Begin(const std::string& handler = "exec", const std::vector<uint64_t>& numbers = {}) {
    stage_.Join();
    stage_.HearChunk(1, 0, 20);
    pb::Envelope envelope = stage_.From(pb::VENTILATOR, kEpoch);
    envelope.mutable_spec_reply()->set_batch(1);
    pb::Spec& spec = *envelope.mutable_spec_reply()->mutable_spec();
    spec.set_handler(handler);
    if (!numbers.empty()) *spec.mutable_numbers() = PackedOf(numbers);
    stage_.Hear(Channel::kLease, std::move(envelope));
    ASSERT_EQ(stage_.HearRan(0, 1, 0, 1, Millis(2)), Lines{"RunTasks slot=0 tasks=5"});
  }
  Lines Cancel(uint64_t chunk, const std::vector<uint64_t>& indexes) {
    return stage_.HearReply([&](pb::LeaseReply& reply) {
      reply.add_cancelled()->set_chunk(Chunk(chunk));
      *reply.mutable_cancelled(0)->mutable_indexes() = PackedOf(indexes);
    });
  }
  Lines Pause(const std::vector<uint64_t>& batches) {
    return stage_.HearReply(
        [&](pb::LeaseReply& reply) { *reply.mutable_paused() = PackedOf(batches); });
  }
  // The slot gives back its tasks from `first` on, and goes on with the one before.
  void GiveBackQueue(uint32_t first) {
    TasksRan ran{};
    ran.began = ran.ended = stage_.now;
    for (uint32_t index = first; index <= 5; ++index) {
      ran.outcomes.push_back(Outcome(1, index, pb::CANCELLED));
      ran.outcomes.back().begun = false;
    }
    stage_.Hear(Channel::kExecutor, ran);
  }
  Lines Peek(uint32_t batch, uint64_t task) {
    pb::Envelope envelope = stage_.From(pb::VENTILATOR, kEpoch);
    envelope.mutable_peek()->set_request(8);
    envelope.mutable_peek()->set_batch(batch);
    envelope.mutable_peek()->set_task(task);
    return stage_.Hear(Channel::kLease, std::move(envelope));
  }
  std::string Report() {
    return Stage::Text(stage_.Said(pb::Envelope::kLeaseReport).lease_report());
  }

  Stage stage_{StageOptions(1)};
};

TEST_F(SessionSteering, NamesItsRevisionToBothServers) {  // R153
  stage_.Begin();
  stage_.Tick();
  stage_.Wait(SessionOptions().hello_every);
  EXPECT_EQ(stage_.Said(pb::Envelope::kHello).hello().revision(), kRevision);
  Stage joined;
  joined.Join();
  joined.HearReply([](pb::LeaseReply& reply) { reply.set_unknown(true); });
  joined.Tick();
  EXPECT_EQ(joined.Said(pb::Envelope::kLeaseHello).lease_hello().revision(), kRevision);
}

TEST_F(SessionSteering, GivesTasksTheNumbersOfTheSpec) {  // R158
  Begin("exec", {2, 7, 8, 20, 30, 31});
  const RunTasks run = stage_.SaidLocal<RunTasks>().at(0);
  std::vector<uint64_t> numbers;
  numbers.reserve(run.tasks.size());
  for (const TaskToRun& task : run.tasks) numbers.push_back(task.number);
  EXPECT_THAT(numbers, testing::ElementsAre(7, 8, 20, 30, 31));
  EXPECT_EQ(run.tasks[0].task, 1u) << "results name the position";
}

TEST_F(SessionSteering, GivesBackAWaitingTaskThatIsCancelledAndThoseBehindIt) {  // R154
  Begin();
  EXPECT_EQ(Cancel(1, {0, 9, 12}), Lines{"LeaseReport sequence=0 held=1 running=1"});
  EXPECT_EQ(Report(), "held 1 unfinished [1,9) returned [9,20); runs 1/1 for 0; through 1");
  EXPECT_EQ(Cancel(1, {0, 9, 12}), Lines{}) << "a repeated reply changes nothing";
  EXPECT_EQ(Cancel(2, {1}), Lines{}) << "the worker has no such chunk";
  EXPECT_EQ(Cancel(1, {20, 4000}), Lines{}) << "the chunk has no such tasks";
}

TEST_F(SessionSteering, StopsOnlyTheCancelledTaskOfASlot) {  // R154
  Begin();
  EXPECT_EQ(Cancel(1, {1}), Lines{"ClearSlot slot=0 stop=1"});
  EXPECT_TRUE(stage_.SaidLocal<ClearSlot>().at(0).stop.Contains(1));
  GiveBackQueue(2);
  EXPECT_EQ(Report(), "held 1 unfinished [1,2)[6,20) returned [2,6); runs 1/1 for 0; through 1");
  stage_.HearOutcome(0, Outcome(1, 1, pb::CANCELLED));
  EXPECT_EQ(Report(),
            "held 1 unfinished [6,20) returned [1,6) stopped [1,2); runs 1/6 for 0; through 1");
}

TEST_F(SessionSteering, FindsACancelledTaskBehindAStoppedCopy) {  // R149, R154
  Begin();
  stage_.HearOutcome(0, Outcome(1, 1, pb::CANCELLED), false);
  EXPECT_THAT(Report(), testing::HasSubstr("runs 1/2 "));
  EXPECT_EQ(Cancel(1, {5}), Lines{"ClearSlot slot=0 stop=1"});
}

TEST(ASecondCopy, IsReportedAsBegunWhenAProcessHasIt) {  // R149
  Stage stage;
  stage.Join();
  stage.HearChunk(1, 0, 1, [](pb::TaskChunk& chunk) {
    chunk.set_batch(2);
    chunk.add_attempt(2);
    chunk.set_may_be_copy(true);
  });
  pb::Envelope spec = stage.From(pb::VENTILATOR, kEpoch);
  spec.mutable_spec_reply()->set_batch(2);
  spec.mutable_spec_reply()->mutable_spec()->set_handler("exec");
  stage.Hear(Channel::kLease, spec);
  EXPECT_TRUE(stage.SaidLocal<RunTasks>().at(0).reports_begin);
  stage.AskReport();
  EXPECT_TRUE(stage.Said(pb::Envelope::kLeaseReport).lease_report().running(0).has_not_begun());
  stage.Hear(Channel::kExecutor, TasksBegan{0});
  EXPECT_FALSE(stage.Said(pb::Envelope::kLeaseReport).lease_report().running(0).has_not_begun());
}

TEST_F(SessionSteering, StartsNoTaskOfAPausedBatchUntilItIsResumed) {  // R155
  Begin();
  EXPECT_EQ(Pause({2}), Lines{});
  EXPECT_EQ(Pause({1, 2}), Lines{"ClearSlot slot=0 stop=0"});
  EXPECT_EQ(Pause({1}), Lines{});
  GiveBackQueue(2);
  EXPECT_EQ(stage_.HearRan(0, 1, 1, 1, Millis(2)), Lines{});
  EXPECT_EQ(stage_.HearChunk(2, 20, 1), Lines{});
  stage_.HearChunk(3, 0, 1, [](pb::TaskChunk& chunk) { chunk.set_batch(2); });
  EXPECT_EQ(stage_.HearSpec(2), Lines{"RunTasks slot=0 tasks=1"}) << "another batch overtakes it";
  stage_.HearRan(0, 3, 0, 1, Millis(2));
  EXPECT_EQ(stage_.session.running(), 0u);
  EXPECT_EQ(Pause({}), Lines{"RunTasks slot=0 tasks=5"});
}

TEST_F(SessionSteering, AsksTheSlotOfATaskForItsOutput) {  // R157
  Begin();
  EXPECT_EQ(Peek(1, 2), Lines{"PeekOutput slot=0"});
  OutputPeeked peeked;
  peeked.reply.set_request(8);
  peeked.reply.set_state(pb::OutputReply::RUNNING);
  peeked.reply.set_stdout_bytes("abc");
  EXPECT_EQ(stage_.Hear(Channel::kExecutor, peeked), Lines{"OutputReply state=RUNNING bytes=3"});
  EXPECT_EQ(stage_.Said(pb::Envelope::kPeeked).peeked().host(), "host");
  for (const auto& [batch, task] : {std::pair{1, 0}, {1, 6}, {1, 99}, {2, 1}}) {
    EXPECT_EQ(Peek(batch, task), Lines{"OutputReply state=NOT_RUNNING bytes=0"});
    EXPECT_EQ(stage_.Said(pb::Envelope::kPeeked).peeked().request(), 8u);
  }
}

TEST_F(SessionSteering, AsksTheSlotOfAToolForItsOutput) {  // R206
  Begin("resize");
  EXPECT_EQ(Peek(1, 1), Lines{"PeekOutput slot=0"});
}

TEST_F(SessionSteering, HasNoLiveOutputOfATaskWithoutAProcess) {  // R157
  Begin("sleep");
  EXPECT_EQ(Peek(1, 1), Lines{"OutputReply state=NO_LIVE_OUTPUT bytes=0"});
}

TEST_F(SessionSteering, LimitsThePeeksThatWaitForTheExecutor) {  // R157
  Begin();
  for (uint32_t i = 0; i < worker::LiveOutput::kOpenPeeksMax; ++i) {
    EXPECT_EQ(Peek(1, 1), Lines{"PeekOutput slot=0"});
  }
  EXPECT_EQ(Peek(1, 1), Lines{"OutputReply state=BUSY bytes=0"});
  stage_.Hear(Channel::kExecutor, OutputPeeked{});
  EXPECT_EQ(Peek(1, 1), Lines{"PeekOutput slot=0"});
}

TEST_F(SessionSteering, SendsTheUsageOfEachSpan) {  // R160
  Begin();
  TasksRan ran{};
  ran.chunk = Chunk(1);
  ran.ok_first = 1;
  ran.ok_count = 2;
  ran.ok_cpu = Micros(700);
  ran.began = ran.ended = stage_.now;
  ran.outcomes = {Outcome(1, 3, pb::FAILED), Outcome(1, 4, pb::NOT_STARTED)};
  ran.outcomes[0].cpu = Micros(9);
  ran.outcomes[0].peak_kib = 5000;
  stage_.Hear(Channel::kExecutor, ran);
  stage_.Wait(SessionOptions().flush_every);
  std::vector<pb::ResultChunk> results;
  for (const Wire& wire : stage_.SaidLocal<Wire>()) {
    if (wire.envelope->has_results()) results.push_back(wire.envelope->results());
  }
  ASSERT_EQ(results.size(), 2u);
  EXPECT_THAT(results[0].cpu_us(), testing::ElementsAre(0, 350));
  EXPECT_THAT(results[0].peak_kib(), testing::IsEmpty());
  EXPECT_THAT(results[1].cpu_us(), testing::ElementsAre(9, 0));
  EXPECT_THAT(results[1].peak_kib(), testing::ElementsAre(5000, 0));
}

}  // namespace
}  // namespace fanmill
