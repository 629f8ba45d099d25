// The controller's part in operating a batch: revisions, halts, owners, and the ends of old
// batches.
#include "controller/batch/past_ends.h"
#include "lib/core/limits.h"
#include "tests/controller/fixture.h"

namespace fanmill {
namespace {

using OperatingTest = ControllerTest;

TEST_F(OperatingTest, RepliesWithTheLowestRevisionOfTheServers) {  // R153
  const auto join = [this](uint64_t peer, pb::Role role, uint32_t revision) {
    pb::Envelope hello = Hello(role, 1);
    hello.mutable_hello()->set_revision(revision);
    Give(peer, hello);
    return Ask(pb::Command::ENDPOINTS).revision();
  };
  EXPECT_EQ(join(1, pb::VENTILATOR, kRevision + 1), kRevision);
  EXPECT_EQ(join(2, pb::SINK, kRevisionMin), kRevisionMin);
  EXPECT_EQ(join(2, pb::SINK, kRevision + 1), kRevision);
}

TEST_F(OperatingTest, RefusesEachPartBelowTheLowestRevision) {  // R153
  for (pb::Envelope hello : {Hello(pb::VENTILATOR, 1), Hello(pb::SINK, 1), WorkerHello(101)}) {
    hello.mutable_hello()->set_revision(kRevisionMin - 1);
    EXPECT_EQ(Give(5, hello), Lines{"5 Refused"});
  }
  EXPECT_TRUE(Ask(pb::Command::STATUS).members().empty());
}

TEST_F(OperatingTest, StartsNoBatchOnOlderWorkersAndNamesBothVersions) {  // R153
  Assemble(1);
  const auto rejoin = [this](uint64_t peer, pb::Envelope hello, const char* version,
                             uint32_t revision) {
    hello.mutable_hello()->set_version(version);
    hello.mutable_hello()->set_revision(revision);
    Give(peer, hello);
  };
  rejoin(1, Hello(pb::VENTILATOR, 1), "2.0", kRevision);
  rejoin(101, WorkerHello(101), "1.0", kRevisionMin);
  pb::BatchProgress progress = Progress(1);
  progress.set_revision(kRevision);
  Tell(progress);
  const pb::CommandReply status = Ask(pb::Command::STATUS, 1);
  EXPECT_EQ(status.states(0).phase(), pb::FORMING);
  for (const char* words : {"too old", "worker 1 (box) has version 1.0",
                            "the ventilator has version 2.0", "fanmill restart"})
    EXPECT_NE(status.batches(0).waiting().find(words), std::string::npos) << words;
}

TEST_F(OperatingTest, CancelsAHaltedBatchWhenAskedAndKeepsTheReasonAndTheOwner) {  // R156
  RunBatch(1);
  pb::BatchProgress progress = told_.at(1);
  progress.set_owner("alice");
  progress.mutable_halted()->set_why("3 tasks failed");
  Tell(progress);
  EXPECT_EQ(Ask(pb::Command::STATUS, 1).states(0).phase(), pb::RUNNING);
  progress.set_wants_cancel(true);
  Tell(progress);
  Tell(progress);
  EXPECT_EQ(Counted("R156"), 1u);
  Give(101, Receipt(101, 1, State().batches(0).generation()));
  pb::BatchSummary summary = Closed(1, 0, 3);
  summary.set_cancelled(true);
  Summary(summary);
  Give(101, Account(101, 1));
  Boot();
  const pb::CommandReply status = Ask(pb::Command::STATUS, 1);
  EXPECT_EQ(status.states(0).phase(), pb::BATCH_CANCELLED);
  EXPECT_EQ(status.batches(0).halted().why(), "3 tasks failed");
  EXPECT_EQ(status.batches(0).owner(), "alice");
}

TEST(PastEnds, KnowsAnEndAfter100000LaterOnesAndThenForgetsTheOldest) {  // R159
  const size_t ranges_max = ControllerOptions().end_ranges_max;
  const auto phase = [](uint32_t batch) { return batch % 2 == 0 ? pb::DONE : pb::BATCH_FAILED; };
  control::PastEnds ends(ranges_max);
  for (uint32_t batch = 1; batch <= 100'001; ++batch) ends.Add(batch, phase(batch));
  EXPECT_EQ(ends.PhaseOf(1), pb::BATCH_FAILED);
  for (uint32_t batch = 100'002; batch <= ranges_max + 1; ++batch) ends.Add(batch, phase(batch));
  pb::BygoneFact fact;
  ends.Save(fact);
  control::PastEnds loaded(ranges_max);
  ASSERT_TRUE(loaded.Load(fact));
  EXPECT_TRUE(loaded.Contains(1));
  EXPECT_EQ(loaded.PhaseOf(1), std::nullopt);
  EXPECT_EQ(loaded.PhaseOf(2), pb::DONE);
  EXPECT_EQ(loaded.highest(), ranges_max + 1);
}

}  // namespace
}  // namespace fanmill
