// Results: packed columns, partial chunks, large outputs in parts.
#include "lib/core/limits.h"
#include "lib/core/outcome_code.h"
#include "lib/core/validate.h"
#include "tests/core/schema.h"
#include "tests/worker/stage.h"

namespace fanmill {
namespace {

class SessionResults : public ::testing::Test {
 protected:
  void SetUp() override {
    stage_.Join();
    stage_.HearChunk(1, 0, 3);
    stage_.HearSpec(1);
  }
  pb::ResultChunk Said() const { return stage_.Said(pb::Envelope::kResults).results(); }
  // A result whose stdout waits in the executor's files.
  Lines HearLarge(uint32_t slot, uint32_t index, uint64_t size) {
    TaskOutcome outcome = Outcome(1, index, pb::OK);
    outcome.out_spill = {11, size, 5};
    return stage_.HearOutcome(slot, outcome);
  }
  Lines HearRead(uint64_t offset, size_t size) {
    return stage_.Hear(Channel::kExecutor, OutputRead{11, offset, std::string(size, 'x')});
  }
  static constexpr uint64_t kPart = worker::kPartBytes;
  Stage stage_;
};

TEST_F(SessionResults, AnswersAPlainChunkWithTimesAndSlotsAlone) {  // R67, R133
  stage_.HearRan(1, 1, 1, 1, Millis(20));
  stage_.HearRan(0, 1, 0, 1, Millis(10));
  EXPECT_EQ(stage_.HearRan(1, 1, 2, 1, Millis(60)),
            Lines{"ResultChunk chunk=7:1 batch=1 tasks=0..2 whole"});
  pb::ResultChunk expected;
  expected.set_chunk(Chunk(1));
  expected.set_batch(1);
  expected.set_worker(4);
  expected.set_whole(true);
  *expected.mutable_tasks() = PackRange(0, 3);
  for (const uint64_t run : {10000, 20000, 60000}) expected.add_run_us(run);
  for (const int64_t start : {0, 7, 7}) expected.add_start_us(start);
  for (const uint32_t slot : {1, 2, 2}) expected.add_slot(slot);
  expected.mutable_span_tasks()->Resize(3, 1);
  expected.set_origin_unix_us(
      static_cast<uint64_t>((stage_.now + Seconds(900)).time_since_epoch().count()));
  expected.set_host(StageOptions().host);
  EXPECT_EQ(TextOf(Said()), TextOf(expected));
}

TEST_F(SessionResults, SendsPartOfAChunkThatGoesOnAfterAWhile) {  // R67
  stage_.HearRan(0, 1, 0, 1, Millis(10));
  const Lines lines = stage_.Wait(SessionOptions().flush_every);
  EXPECT_EQ(lines.back(), "ResultChunk chunk=7:1 batch=1 tasks=0");
  EXPECT_FALSE(Said().whole());
  stage_.HearRan(1, 1, 1, 1, Millis(10));
  EXPECT_EQ(stage_.HearRan(0, 1, 2, 1, Millis(10)),
            Lines{"ResultChunk chunk=7:1 batch=1 tasks=1..2"});
  stage_.ConfirmResults();
  EXPECT_EQ(stage_.HearVerdict(1, pb::RESEND), (Lines{"ResultChunk chunk=7:1 batch=1 tasks=0",
                                                      "ResultChunk chunk=7:1 batch=1 tasks=1..2"}));
}

TEST_F(SessionResults, CarriesStatusCodeAndOutputOfThoseThatAreNotPlain) {  // R62
  TaskOutcome failed = Outcome(1, 1, pb::FAILED, "out");
  failed.code = 3;
  failed.err = "error";
  stage_.HearOutcome(1, failed);
  stage_.HearOutcome(0, Outcome(1, 0, pb::OK, "o"));
  stage_.HearOutcome(1, Outcome(1, 2, pb::OK));
  const pb::ResultChunk results = Said();
  EXPECT_TRUE(results.whole());
  EXPECT_EQ(results.status_size(), 3);
  EXPECT_EQ(results.status(1), pb::FAILED);
  EXPECT_EQ(results.code(1), 3);
  EXPECT_EQ(results.value_size_size(), 0);
  EXPECT_EQ(results.stdout_size(1), 3u);
  EXPECT_EQ(results.stderr_size(1), 5u);
  EXPECT_EQ(results.bytes(), "oouterror");
  EXPECT_EQ(results.run_us_size(), 3);
}

TEST_F(SessionResults, TellWhatTheHostLacksApartFromExitCodes) {  // R114
  TaskOutcome lacks = Outcome(1, 1, pb::NOT_STARTED);
  lacks.code = WithHostError(0, 2);
  TaskOutcome lacks_program = Outcome(1, 2, pb::FAILED);
  lacks_program.code = WithHostError(127, 2);
  stage_.HearOutcome(1, lacks);
  stage_.HearOutcome(0, Outcome(1, 0, pb::OK, "o"));
  stage_.HearOutcome(1, lacks_program);
  const pb::ResultChunk results = Said();
  ASSERT_EQ(results.code_size(), 3);
  ASSERT_EQ(results.host_error_size(), 3);
  EXPECT_EQ(results.code(1), 0);
  EXPECT_EQ(results.code(2), 127);
  EXPECT_EQ(results.host_error(0), 0u);
  EXPECT_EQ(results.host_error(1), 2u);
  EXPECT_EQ(results.host_error(2), 2u);
}

TEST_F(SessionResults, SplitsAChunkOfPlainAndOtherResults) {  // R67
  stage_.HearRan(0, 1, 0, 1, Millis(10));
  stage_.HearOutcome(1, Outcome(1, 1, pb::FAILED));
  EXPECT_EQ(
      stage_.HearRan(0, 1, 2, 1, Millis(10)),
      (Lines{"ResultChunk chunk=7:1 batch=1 tasks=0+1", "ResultChunk chunk=7:1 batch=1 tasks=1"}));
}

TEST(SessionDetails, ReturnCostsAndMarkedErrorLines) {  // R140, R141
  Stage stage;
  stage.Join();
  stage.HearChunk(1, 0, 2, [](pb::TaskChunk& chunk) {
    chunk.mutable_range()->set_start(40);
    chunk.mutable_range()->set_step(1);
    for (const uint64_t cost : {500, 700}) chunk.add_cost_us(cost);
  });
  stage.HearSpec(1);
  TaskOutcome small = Outcome(1, 0, pb::FAILED);
  small.err = "reading\nno row 40\n";
  TaskOutcome spilled = Outcome(1, 1, pb::FAILED);
  spilled.err_tail = "ding\nno row 41\n";
  stage.HearOutcome(0, small);
  stage.HearOutcome(1, spilled);
  const std::string results = TextOf(stage.Said(pb::Envelope::kResults).results());
  EXPECT_EQ(results.substr(results.find("cost_us")),
            R"(cost_us: 500 cost_us: 700 error_line: "no row \001\00240\003" )"
            R"(error_line: "no row \001\00241\003")");
}

TEST(ResultPacker, ReturnsTheMeanCostOfASpan) {  // R140
  pb::TaskChunk chunk;
  *chunk.mutable_tasks() = PackRange(0, 3);
  for (const uint64_t cost : {10, 20, 40}) chunk.add_cost_us(cost);
  worker::PendingResults pending;
  pending.plain = {{0, 1, Millis(1), 0, {}}, {1, 2, Millis(1), 1, {}}};
  const std::vector<worker::ResultPacket> packets = worker::PackResults(
      {{pb::WORKER, 1, 1}, 1, "host", {}, {}}, chunk, ChunkTasks(chunk), pending, true);
  const auto& costs = packets.at(0).envelope->results().cost_us();
  EXPECT_EQ(std::vector(costs.begin(), costs.end()), (std::vector<uint64_t>{10, 30}));
}

TEST(ResultPacker, CutsWhereAChunkOfResultsIsFull) {
  pb::TaskChunk chunk;
  chunk.set_chunk(Chunk(1));
  chunk.set_batch(1);
  *chunk.mutable_tasks() = PackRange(0, 40);
  worker::PendingResults pending;
  for (uint32_t i = 40; i > 0; --i) {
    pending.others.push_back(
        {Outcome(1, i - 1, pb::OK, std::string(kInlineOutputBytesMax, 'x')), 0});
  }
  const std::vector<worker::ResultPacket> packets = worker::PackResults(
      {{pb::WORKER, 1, 1}, 1, "host", {}, {}}, chunk, ChunkTasks(chunk), pending, true);
  ASSERT_EQ(packets.size(), 2u);
  EXPECT_EQ(packets[0].envelope->results().bytes().size(), kResultChunkBytesMax);
  EXPECT_EQ(packets[0].envelope->results().tasks().count(), 32u);
  EXPECT_EQ(packets[1].envelope->results().tasks().first(), 32u);
  for (const worker::ResultPacket& packet : packets) {
    EXPECT_FALSE(packet.envelope->results().whole());
    EXPECT_EQ(WhyInvalid(Channel::kResults, *packet.envelope), nullptr);
  }
}

TEST_F(SessionResults, SendsALargeOutputInPartsBeforeItsResult) {  // R64
  stage_.HearRan(0, 1, 0, 1, Millis(10));
  stage_.HearRan(0, 1, 2, 1, Millis(10));
  EXPECT_EQ(HearLarge(1, 1, kPart + 7),
            (Lines{"ResultChunk chunk=7:1 batch=1 tasks=0+1", "ReadOutput offset=0"}));
  EXPECT_EQ(HearRead(0, kPart),
            (Lines{"ReadOutput offset=262144", "OutputPart chunk=7:1 task=1 stream=1 part=0"}));
  EXPECT_EQ(stage_.SaidLocal<ReadOutput>().at(0).size, 7u);
  EXPECT_EQ(HearRead(kPart, 7), (Lines{"OutputPart chunk=7:1 task=1 stream=1 part=1",
                                       "ResultChunk chunk=7:1 batch=1 tasks=1"}));
  const pb::LargeOutput large = Said().large(0);
  EXPECT_EQ(large.task(), 1u);
  EXPECT_EQ(large.size(), kPart + 7);
  EXPECT_EQ(large.parts(), 2u);
  EXPECT_EQ(large.dropped(), 5u);
  EXPECT_EQ(WhyInvalid(Channel::kResults, stage_.Said(pb::Envelope::kResults)), nullptr);
  EXPECT_EQ(stage_.HearVerdict(1, pb::RESEND),
            (Lines{"ResultChunk chunk=7:1 batch=1 tasks=0+1", "ReadOutput offset=0"}))
      << "it is read again";
  EXPECT_EQ(stage_.HearVerdict(1, pb::DROP), Lines{"OutputDone"});
}

TEST_F(SessionResults, SaysHowMuchWasDroppedOfAnOutputThatStandsInIt) {  // R62
  stage_.HearRan(0, 1, 0, 1, Millis(10));
  TaskOutcome cut = Outcome(1, 1, pb::OK, "head");
  cut.out_spill.dropped = 9;
  stage_.HearOutcome(1, cut);
  EXPECT_EQ(
      stage_.HearOutcome(0, Outcome(1, 2, pb::OK, "whole")),
      (Lines{"ResultChunk chunk=7:1 batch=1 tasks=0", "ResultChunk chunk=7:1 batch=1 tasks=1..2"}));
  EXPECT_EQ(Said().bytes(), "headwhole");
  ASSERT_EQ(Said().large_size(), 1);
  EXPECT_EQ(TextOf(Said().large(0)), "task: 1 stream: 1 dropped: 9");
  EXPECT_EQ(WhyInvalid(Channel::kResults, stage_.Said(pb::Envelope::kResults)), nullptr);
  EXPECT_EQ(stage_.HearVerdict(1, pb::DROP), Lines{}) << "nothing waits in a file";
}

TEST_F(SessionResults, ForgetsAnOutputUnderWayWhenItIsDropped) {  // R40
  HearLarge(1, 1, 2 * kPart);
  HearRead(0, kPart);
  EXPECT_EQ(stage_.HearVerdict(1, pb::DROP), Lines{"OutputDone"});
  EXPECT_EQ(HearRead(kPart, kPart), Lines{});
}

TEST_F(SessionResults, SendsAndReleasesTheLargeOutputOfADroppedChunk) {  // R40
  stage_.HearVerdict(1, pb::DROP);
  stage_.HearRan(0, 1, 0, 1, Millis(1));
  EXPECT_EQ(HearLarge(1, 1, 9),
            (Lines{"ResultChunk chunk=7:1 batch=1 tasks=0", "ReadOutput offset=0"}));
  EXPECT_EQ(HearRead(0, 9), (Lines{"OutputDone", "OutputPart chunk=7:1 task=1 stream=1 part=0",
                                   "ResultChunk chunk=7:1 batch=1 tasks=1"}));
}

TEST_F(SessionResults, CountsWhatIsInFilesAsSpool) {  // R41
  HearLarge(1, 1, kPart);
  stage_.Wait(SessionOptions().flush_every);
  stage_.AskReport();
  const uint64_t room = stage_.Said(pb::Envelope::kLeaseReport).lease_report().spool_room_bytes();
  EXPECT_LT(room, StageOptions().spool_bytes - kPart);
  EXPECT_GT(room, StageOptions().spool_bytes - kPart - 1000);
}

}  // namespace
}  // namespace fanmill
