// The end of a task: the attempt to which a failure points, a cancellation, and the usage.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "lib/core/sketch.h"
#include "lib/details/causes.h"
#include "tests/core/schema.h"
#include "tests/sink/rig.h"

namespace fanmill {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::IsEmpty;

pb::ReadReply ReadAllEnds(Rig& rig, const pb::Envelope& read = Read(0)) {
  rig.Sent();
  rig.Say(Channel::kFacts, read, 20);
  return rig.Replies().at(0);
}

void Deliver(Rig& rig, const pb::Envelope& results) {
  rig.Say(Channel::kResults, results);
  rig.Sync();
}

void Decide(Rig& rig, const pb::BatchFacts& facts) {
  rig.Say(Channel::kFacts, Facts(facts), 10);
  rig.Sync();
}

LedgerOptions SavingOften() {
  LedgerOptions options;
  options.checkpoints.rows = 1;
  return options;
}

// A large row of another batch makes a checkpoint due. Returns the number of attempts in it.
// REQUIRES: SavingOften.
int SaveAttempts(Rig& rig) {
  pb::Envelope other = Part(rig.rows().size(), 0, std::string(100'000, 'x'));
  other.mutable_output()->set_batch(kBatch + 1);
  Deliver(rig, other);
  EXPECT_EQ(rig.checkpoint.at(0).through, rig.rows().size());
  pb::LedgerCheckpoint saved;
  EXPECT_TRUE(saved.ParseFromString(std::string(rig.checkpoint.at(0).bytes.bytes)));
  return saved.folds(0).attempts_size();
}

// Adds a span of tasks to the chunk.
pb::Envelope Using(pb::Envelope results, uint32_t tasks, uint64_t cpu_us, uint64_t peak_kib) {
  pb::ResultChunk& chunk = *results.mutable_results();
  chunk.add_start_us(chunk.start_us().empty() ? 0 : 100 * *chunk.span_tasks().rbegin());
  chunk.add_slot(1);
  chunk.add_span_tasks(tasks);
  chunk.add_cpu_us(cpu_us);
  chunk.add_peak_kib(peak_kib);
  return results;
}

TEST(FailedTasks, LeaveNoAttemptInMemoryAndKeepTheirOutput) {  // R106
  Rig rig(SavingOften());
  rig.Join();
  Deliver(rig, Part(0, 0, "abc"));
  pb::Envelope large = Failed(0);
  *large.mutable_results()->add_large() = WithLarge(0, 1).results().large(0);
  Deliver(rig, large);
  Deliver(rig, Failed(1, 1));
  pb::Envelope second = Failed(1, 2);
  second.mutable_results()->set_bytes("again");
  Deliver(rig, second);
  EXPECT_EQ(SaveAttempts(rig), 3);
  Decide(rig, Finalise(0));
  Decide(rig, Finalise(1, 2));
  EXPECT_EQ(SaveAttempts(rig), 0);

  const auto all =
      ElementsAre("part 0 abc", "task 0 failed 9 err=alas!", "task 1 failed 9 err=again");
  EXPECT_THAT(Jot(ReadAllEnds(rig)), all);
  rig.Restart();
  EXPECT_THAT(Jot(ReadAllEnds(rig)), all);
  rig.checkpoint.clear();
  rig.Restart();
  EXPECT_THAT(Jot(ReadAllEnds(rig)), all);
  EXPECT_EQ(SaveAttempts(rig), 0);
}

// Older versions write all rows so.
TEST(FailedTasks, KeepTheAttemptIfTheirRowDoesNotPointToIt) {
  Rig rig(SavingOften());
  rig.Join();
  rig.Say(Channel::kResults, Failed(0));
  Decide(rig, Finalise(0));
  EXPECT_EQ(SaveAttempts(rig), 1);
  rig.Restart();
  EXPECT_THAT(Jot(ReadAllEnds(rig)), ElementsAre("task 0 failed 9 err=alas!"));
}

TEST(FailedTasks, LoseOnlyTheirOutputIfTheRowPointsToNoResult) {
  Rig rig;
  rig.Join();
  Deliver(rig, Failed(0));
  Decide(rig, Finalise(0));
  pb::LedgerRecord record;
  ASSERT_TRUE(record.ParseFromString(std::string(rig.rows().back().bytes.bytes)));
  record.mutable_attempt()->set_index(1);
  rig.rows().back().bytes = Frame::Own(record.SerializeAsString());
  EXPECT_THAT(Jot(ReadAllEnds(rig)), ElementsAre("task 0 failed"));
}

TEST(FailedTasks, ReleaseTheRowsOfAllAttemptsOnlyWithTheirEnd) {  // R105
  LedgerOptions options;
  options.journal_lasts = false;
  Rig rig(options);
  rig.Join();
  Deliver(rig, Failed(0, 1));
  Deliver(rig, Failed(0, 2));
  Deliver(rig, Oks(1, 1));
  Decide(rig, Finalise(0, 2));
  const pb::ReadReply first = ReadAllEnds(rig, Releasing(Read(0, 0, 1)));
  EXPECT_THAT(Jot(first), ElementsAre("task 1 ok"));
  const pb::ReadReply second = ReadAllEnds(rig, Releasing(Read(first.next())));
  EXPECT_THAT(Jot(second), ElementsAre("task 0 failed 9 err=alas!"));
  rig.Say(Channel::kFacts, Releasing(Read(second.next())), 20);
  EXPECT_THAT(rig.Sent(), Contains("forget 3 1 2 5"));
}

TEST(CancelledTasks, FailWithTheirOwnCauseAndWithoutTheOutputOfAnAttempt) {  // R154
  Rig rig;
  rig.Join();
  Deliver(rig, Failed(0, 1));
  Decide(rig, Finalise(0, 2, pb::CANCELLED));
  Decide(rig, Finalise(1, 1, pb::CANCELLED));
  Deliver(rig, Oks(1, 1));
  rig.Restart();
  EXPECT_THAT(Jot(ReadAllEnds(rig)), ElementsAre("task 0 cancelled", "task 1 cancelled"));
  EXPECT_EQ(rig.Summary().failed(), 2);

  pb::Envelope ask = Read(0);
  ask.mutable_read_request()->mutable_details()->set_batch(kBatch);
  pb::BatchDetails details;
  ASSERT_TRUE(details.ParseFromString(ReadAllEnds(rig, ask).details()));
  const FailureCause cause = CausesOf(details).at(0);
  EXPECT_EQ(cause.why, "cancelled");
  EXPECT_THAT(cause.line, IsEmpty());
  EXPECT_THAT(cause.tasks, ElementsAre(0, 1));
  EXPECT_EQ(cause.attempt_max, 0);
}

TEST(CancelledTasks, StayOkIfTheirResultCameFirst) {  // R154
  Rig rig;
  rig.Join();
  Deliver(rig, Oks(0, 1));
  rig.Say(Channel::kResults, Oks(1, 1, ChunkId(1, 2)));
  rig.Say(Channel::kFacts, Facts(Finalise(0, 2, pb::CANCELLED)), 10);
  Decide(rig, Finalise(1, 2, pb::CANCELLED));
  EXPECT_THAT(Jot(ReadAllEnds(rig)), ElementsAre("task 0 ok", "task 1 ok"));
  EXPECT_EQ(rig.Count("R63"), 0);
}

TEST(Usage, IsInTheRowOfEachTask) {  // R160
  Rig rig;
  rig.Join();
  Deliver(rig, Using(Using(Using(Oks(0, 4), 2, 70, 500), 1, 80, 500), 1, 80, 0));
  Deliver(rig, Using(Failed(4), 1, 30, 900));
  Decide(rig, Finalise(4));
  const pb::ReadReply reply = ReadAllEnds(rig);
  std::vector<std::vector<uint64_t>> rows;
  for (const pb::TerminalRow& row : reply.rows()) {
    rows.push_back({row.task(), row.more(), row.cpu_us(), row.peak_kib()});
  }
  EXPECT_THAT(rows, ElementsAre(ElementsAre(0, 1, 70, 500), ElementsAre(2, 0, 80, 500),
                                ElementsAre(3, 0, 80, 0), ElementsAre(4, 0, 30, 900)));
}

TEST(Usage, SumsUpTheMeasuredEndsAcrossRestarts) {  // R160
  Rig rig(SavingOften());
  rig.Join();
  Deliver(rig, Oks(0, 10));
  EXPECT_FALSE(rig.Summary().has_peak_kib());
  Deliver(rig, Using(Using(Oks(10, 3), 2, 70, 500), 1, 0, 600));
  Deliver(rig, Using(Oks(10, 1), 1, 9999, 9999));  // This result is late.
  Deliver(rig, Using(Failed(13, 1), 1, 9999, 9999));
  Deliver(rig, Using(Failed(13, 2), 1, 30, 900));
  EXPECT_EQ(SaveAttempts(rig), 2);
  rig.Restart();
  EXPECT_EQ(rig.Summary().largest_peak_task(), 12);
  Decide(rig, Finalise(13, 2));
  EXPECT_EQ(SaveAttempts(rig), 0);
  rig.Restart();

  Sketch peaks;
  for (const uint64_t peak : {500, 500, 600, 900}) peaks.Add(peak);
  const pb::BatchSummary summary = rig.Summary();
  EXPECT_EQ(summary.cpu_us(), 170);
  EXPECT_EQ(summary.cpu_run_us(), 300);
  EXPECT_EQ(TextOf(summary.peak_kib()), TextOf(peaks.Pack()));
  EXPECT_EQ(summary.largest_peak_kib(), 900);
  EXPECT_EQ(summary.largest_peak_task(), 13);
}

}  // namespace
}  // namespace fanmill
