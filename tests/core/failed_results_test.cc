#include "lib/core/failed_results.h"

#include <gtest/gtest.h>

#include <string>

#include "lib/core/limits.h"
#include "lib/core/wire.h"

namespace fanmill {
namespace {

// Two tasks in their second attempt, and an output too large for a result chunk.
pb::Envelope TooLarge() {
  pb::Envelope envelope = NewEnvelope({pb::WORKER, 5, 7});
  pb::ResultChunk& results = *envelope.mutable_results();
  results.set_chunk(9);
  results.set_batch(3);
  results.set_worker(4);
  results.set_whole(true);
  results.mutable_tasks()->set_first(10);
  results.mutable_tasks()->set_count(2);
  results.add_attempt(2);
  results.add_attempt(2);
  results.add_run_us(1);
  results.add_stdout_size(kInlineOutputBytesMax + 1);
  results.add_stdout_size(0);
  results.set_bytes(std::string(kInlineOutputBytesMax + 1, 'x'));
  return envelope;
}

std::optional<Wire> Failed(const pb::Envelope& envelope) {
  return FailedResultsOf(Frame::Own(envelope.SerializeAsString()), "too large");
}

TEST(FailedResults, NameEachTaskWithItsAttemptAndTheReason) {  // R117
  const std::optional<Wire> failed = Failed(TooLarge());
  if (!failed.has_value()) FAIL() << "no task fails";
  const Message stored = Decode(Channel::kResults, failed->frame);
  ASSERT_TRUE(std::holds_alternative<Wire>(stored)) << "the ledger must be able to read it";
  const pb::Envelope& envelope = *std::get<Wire>(stored).envelope;
  EXPECT_EQ(envelope.cluster(), 7u);
  EXPECT_EQ(envelope.epoch(), 5u);
  const pb::ResultChunk& results = envelope.results();
  EXPECT_EQ(results.chunk(), 9u);
  EXPECT_EQ(results.batch(), 3u);
  EXPECT_TRUE(results.whole());
  EXPECT_EQ(results.tasks().first(), 10u);
  ASSERT_EQ(results.status_size(), 2);
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(results.attempt(i), 2u);
    EXPECT_EQ(results.status(i), pb::FAILED);
    EXPECT_EQ(results.code(i), 76);
  }
  const std::string text = "invalid result from worker 4: too large\n";
  EXPECT_EQ(results.bytes(), text + text);
}

TEST(FailedResults, NameTheTaskOfAnInvalidOutputPart) {  // R117
  pb::Envelope envelope = NewEnvelope({pb::WORKER, 5, 7});
  pb::OutputPart& part = *envelope.mutable_output();
  part.set_chunk(9);
  part.set_batch(3);
  part.set_task(11);
  part.set_attempt(2);
  part.set_stream(3);
  part.set_bytes("x");
  const std::optional<Wire> failed = Failed(envelope);
  if (!failed.has_value()) FAIL() << "the result that needs the part would be sent without end";
  ASSERT_TRUE(std::holds_alternative<Wire>(Decode(Channel::kResults, failed->frame)));
  const pb::ResultChunk& results = failed->envelope->results();
  EXPECT_EQ(results.chunk(), 9u);
  EXPECT_FALSE(results.whole()) << "the other tasks of the chunk have their own results";
  EXPECT_EQ(results.tasks().first(), 11u);
  EXPECT_EQ(results.attempt(0), 2u);
  EXPECT_EQ(results.status(0), pb::FAILED);
  EXPECT_EQ(results.bytes(), "invalid part of its output: too large\n");
  part.set_attempt(0);
  EXPECT_FALSE(Failed(envelope).has_value());
}

// R117
TEST(FailedResults, AreNoneIfTheTasksOrTheirAttemptsAreNotKnown) {
  pb::Envelope envelope = TooLarge();
  envelope.mutable_results()->set_batch(0);
  EXPECT_FALSE(Failed(envelope).has_value());
  envelope = TooLarge();
  envelope.mutable_results()->mutable_attempt()->RemoveLast();
  EXPECT_FALSE(Failed(envelope).has_value());
  envelope = TooLarge();
  envelope.mutable_results()->mutable_tasks()->set_count(UINT64_MAX);
  EXPECT_FALSE(Failed(envelope).has_value());
  envelope = TooLarge();
  envelope.set_protocol(kProtocolVersion + 1);
  EXPECT_FALSE(Failed(envelope).has_value());
  envelope = NewEnvelope({pb::WORKER, 5, 7});
  envelope.mutable_output()->set_batch(3);
  EXPECT_FALSE(Failed(envelope).has_value());
  EXPECT_FALSE(FailedResultsOf(Frame::Own("garbage"), "garbage").has_value());
}

}  // namespace
}  // namespace fanmill
