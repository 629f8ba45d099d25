// Which results the sink deletes, when, and which it never deletes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/core/schema.h"
#include "tests/sink/ended_batches.h"

namespace fanmill {
namespace {

using testing::AllOf;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;
using testing::SizeIs;
using testing::StartsWith;

constexpr uint32_t kWaiting = 9;  // a batch that needs space

// The ventilator asks about a started batch. Returns the batches that are dropped for it, after the
// journal has dropped them too.
std::vector<std::string> DroppedForAStart(Rig& rig) {
  rig.Sent();
  pb::BatchFacts started = About(kWaiting);
  started.set_started(true);
  rig.Say(Channel::kFacts, Facts(started), 1);
  std::vector<std::string> dropped = TakeDropped(rig);
  rig.Sync();
  return dropped;
}

TEST(Dropping, BeginsOnlyWhenNewResultsFindNoSpace) {  // R68
  Rig rig(WithLimit());
  RunThree(rig);
  for (const uint32_t batch : {1u, 2u, 3u}) ReadBatch(rig, batch);
  GiveRoom(rig, kReserve);
  EXPECT_THAT(DroppedForAStart(rig), IsEmpty());
  SayOks(rig, kWaiting, 2, 1000);
  EXPECT_THAT(TakeDropped(rig), IsEmpty());
  GiveRoom(rig, kReserve - 1);
  EXPECT_THAT(TakeDropped(rig), IsEmpty()) << "nothing waits";
  EXPECT_THAT(DroppedForAStart(rig), ElementsAre("forget 1"));
}

TEST(Dropping, TakesTheLargestThatWereReadAndNoMoreThanIsNeeded) {  // R68
  Rig rig;
  RunThree(rig);
  for (const uint32_t batch : {1u, 2u, 3u}) ReadBatch(rig, batch);
  GiveRoom(rig, 0);
  EXPECT_THAT(DroppedForAStart(rig), ElementsAre("forget 1"));
  GiveRoom(rig, 0);
  EXPECT_THAT(DroppedForAStart(rig), ElementsAre("forget 2", "forget 3"));
  EXPECT_EQ(rig.Count("R68"), 3u);
  EXPECT_EQ(rig.Count("forgotten_batches"), 3u);
  EXPECT_GE(rig.Count("forgotten_bytes"), 17'000u);
  EXPECT_THAT(rig.ledger().TakeNotices(),
              ElementsAre(HasSubstr("results of batch 1"), HasSubstr("results of batch 2"),
                          HasSubstr("results of batch 3")));
}

TEST(Dropping, SparesASmallBatchIfALargeOneHasToGoAnyway) {  // R68
  Rig rig(WithLimit());
  rig.Join();
  GiveRoom(rig, kAll);
  RunBatch(rig, 1);
  RunBatch(rig, 2, 4000);
  for (const uint32_t batch : {1u, 2u}) ReadBatch(rig, batch);
  GiveRoom(rig, 0);
  EXPECT_THAT(DroppedForAStart(rig), ElementsAre("forget 2"));
}

TEST(Dropping, WaitsForTheJournalBeforeItDeletesMore) {  // R68
  Rig rig(WithLimit());
  RunThree(rig);
  for (const uint32_t batch : {1u, 2u, 3u}) ReadBatch(rig, batch);
  GiveRoom(rig, 100);
  SayOks(rig, kWaiting, 1, 1000);
  EXPECT_THAT(TakeDropped(rig), ElementsAre("forget 1"));
  GiveRoom(rig, 100);  // the journal has not deleted it yet
  SayOks(rig, kWaiting, 1, 1000);
  EXPECT_THAT(TakeDropped(rig), IsEmpty());
  rig.Sync();
  GiveRoom(rig, 100);
  SayOks(rig, kWaiting, 1, 1000);
  EXPECT_THAT(TakeDropped(rig), ElementsAre("forget 2", "forget 3"));
}

TEST(Dropping, NeverTakesUnreadResults) {  // R68
  Rig rig(WithLimit());
  RunThree(rig);
  ReadBatch(rig, 2);
  GiveRoom(rig, 0);
  SayOks(rig, kWaiting, 2, 3000);
  EXPECT_THAT(TakeDropped(rig), IsEmpty()) << "batch 2 alone is too small to be of use";
  EXPECT_THAT(DroppedForAStart(rig), IsEmpty());
  EXPECT_EQ(rig.Count("R65"), 1u);
  EXPECT_THAT(ReadBatch(rig, 1).at(0).error(), IsEmpty());
  EXPECT_THAT(DroppedForAStart(rig), ElementsAre("forget 1")) << "now a client has read it";
}

TEST(Dropping, TakesACancelledBatchOnlyIfItWasReadAndItsWorkersHaveStopped) {  // R68
  Rig rig;
  rig.Join();
  GiveRoom(rig, kAll);
  SayOks(rig, 2, 2, 4000);
  CancelBatch(rig, 2);
  GiveRoom(rig, 0);
  EXPECT_THAT(DroppedForAStart(rig), IsEmpty());
  pb::BatchState& listed = *rig.state().add_batches();
  listed.set_batch(2);
  listed.set_phase(pb::DRAINING);
  rig.SayState();
  ReadBatch(rig, 2);
  EXPECT_THAT(DroppedForAStart(rig), IsEmpty());
  listed.set_phase(pb::BATCH_CANCELLED);
  rig.SayState();
  EXPECT_THAT(DroppedForAStart(rig), ElementsAre("forget 2"));
}

TEST(Dropping, TakesACancelledBatchWhoseOnlyReaderHasGone) {  // R68, R105
  for (const bool is_halted : {false, true}) {
    Rig rig;
    rig.Join();
    GiveRoom(rig, kAll);
    SayOks(rig, 2, 2, 4000);
    rig.Sync();
    pb::Envelope read = Read(0, 0, 1, 2);
    read.mutable_read_request()->set_release(true);
    rig.Say(Channel::kFacts, read, 21);
    rig.Give({Channel::kNet}, Undeliverable{{Channel::kFacts, 21}, true});
    CancelBatch(rig, 2, is_halted);
    rig.Restart();
    rig.Tick(Seconds(60));
    GiveRoom(rig, 0);
    EXPECT_THAT(DroppedForAStart(rig), SizeIs(is_halted ? 0 : 1));
  }
}

TEST(Dropping, CountsNoReadOfFailuresAlone) {  // R68
  Rig rig;
  RunThree(rig);
  pb::Envelope read = Read(0, 0, 0, 1);
  read.mutable_read_request()->set_failed(true);
  rig.Say(Channel::kFacts, read, 20);
  const std::vector<pb::ReadReply> replies = rig.Replies();
  ASSERT_THAT(replies, SizeIs(1));
  EXPECT_EQ(replies[0].rows_size(), 0);
  EXPECT_EQ(replies[0].closed().ok(), 2u);
  GiveRoom(rig, 0);
  EXPECT_THAT(DroppedForAStart(rig), IsEmpty());
}

TEST(Dropping, KnowsAfterARestartWhatWasRead) {  // R68, R106
  for (const bool has_checkpoint : {false, true}) {
    LedgerOptions options;
    if (has_checkpoint) options.checkpoints.rows = 1;
    Rig rig(options);
    RunThree(rig);
    const size_t rows = rig.rows().size();
    ReadBatch(rig, 1);
    ReadBatch(rig, 1);
    EXPECT_THAT(rig.rows(), SizeIs(rows + 1));
    RunBatch(rig, 4, 1000);  // large enough for a checkpoint
    rig.Restart();
    GiveRoom(rig, kAll);
    GiveRoom(rig, 0);
    EXPECT_THAT(DroppedForAStart(rig), IsEmpty()) << "a client that was reading may come back";
    rig.Tick(Seconds(5));
    EXPECT_THAT(DroppedForAStart(rig), ElementsAre("forget 1"));
  }
}

TEST(Dropping, SparesABatchAsLongAsAClientIsThereThatReadsIt) {  // R68
  constexpr uint64_t kReader = 21;
  Rig rig(WithLimit());
  RunThree(rig);
  for (const uint32_t batch : {1u, 2u, 3u}) ReadBatch(rig, batch);
  const pb::ReadReply first = BeginToRead(rig, 1, kReader);
  GiveRoom(rig, 0);
  EXPECT_THAT(DroppedForAStart(rig), ElementsAre("forget 2", "forget 3"));
  rig.Tick(Seconds(3600));  // it shows the first page to a person
  GiveRoom(rig, 0);
  rig.Replies();
  EXPECT_THAT(DroppedForAStart(rig), IsEmpty());
  rig.Say(Channel::kFacts, Read(first.next(), 0, 0, 1), kReader);
  const std::vector<pb::ReadReply> rest = rig.Replies();
  ASSERT_THAT(rest, SizeIs(1));
  EXPECT_THAT(rest[0].error(), IsEmpty());
  EXPECT_EQ(rest[0].rows_size(), 1);
  EXPECT_TRUE(rest[0].has_closed());
  EXPECT_THAT(DroppedForAStart(rig), ElementsAre("forget 1"));
}

TEST(Dropping, SparesABatchWhoseLastAnswerHasNotWhollyLeft) {  // R68
  constexpr uint64_t kReader = 21;
  Rig rig;
  rig.Join();
  GiveRoom(rig, kAll);
  RunBatch(rig, 1, kWindowBytesFirst);
  pb::Envelope read = Read(0, 0, 0, 1);
  read.set_takes_slices(true);
  rig.Say(Channel::kFacts, read, kReader);
  GiveRoom(rig, 0);
  EXPECT_THAT(DroppedForAStart(rig), IsEmpty());
  rig.Give({Channel::kNet}, Undeliverable{{Channel::kFacts, kReader}, true});
  EXPECT_THAT(DroppedForAStart(rig), IsEmpty()) << "the reader may return";
  ReadBatch(rig, 1);
  EXPECT_THAT(DroppedForAStart(rig), ElementsAre("forget 1"));
}

TEST(Dropping, ChecksWhetherAQuietClientIsStillThere) {  // R68
  constexpr uint64_t kReader = 21;
  Rig rig;
  RunThree(rig);
  ReadBatch(rig, 1);
  const pb::ReadReply first = BeginToRead(rig, 1, kReader);
  GiveRoom(rig, 0);
  rig.Tick(Seconds(10));
  rig.Replies();
  pb::BatchFacts started = About(kWaiting);
  started.set_started(true);
  rig.Say(Channel::kFacts, Facts(started), 1);
  const std::vector<pb::ReadReply> checks = rig.Replies();
  ASSERT_THAT(checks, SizeIs(1)) << "the end of the last answer again";
  EXPECT_EQ(checks[0].next(), first.next());
  EXPECT_EQ(checks[0].request(), first.request());
  EXPECT_EQ(checks[0].rows_size(), 0);
  rig.Give({Channel::kNet}, Undeliverable{{Channel::kFacts, kReader}, false});  // its queue is full
  EXPECT_THAT(DroppedForAStart(rig), IsEmpty());
  rig.Give({Channel::kNet}, Undeliverable{{Channel::kFacts, kReader}, true});
  EXPECT_THAT(DroppedForAStart(rig), ElementsAre("forget 1"));
}

TEST(Dropping, RemembersSoManyClientsAndForgetsTheQuietestFirst) {  // R68, at the limit
  LedgerOptions options;
  options.reads.clients = 2;
  Rig rig(options);
  RunThree(rig);
  for (const uint32_t batch : {1u, 2u, 3u}) ReadBatch(rig, batch);
  for (const uint32_t batch : {1u, 2u, 3u}) {
    BeginToRead(rig, batch, 20 + batch);
    rig.Tick(Seconds(1));
  }
  GiveRoom(rig, 0);
  EXPECT_THAT(DroppedForAStart(rig), ElementsAre("forget 1"));
  GiveRoom(rig, 0);
  EXPECT_THAT(DroppedForAStart(rig), IsEmpty());
}

TEST(Dropping, NeedsOnlyTheRecordOfASweepAfterACrash) {  // R189
  for (const bool was_deleted : {true, false}) {
    Rig rig;
    rig.Join();
    GiveRoom(rig, kAll);
    SayOks(rig, kBatch, 1, 8000);
    rig.Sync();
    const JournalRow first = rig.rows().back();
    const uint64_t used = ReadBatch(rig, kBatch).at(0).next();
    SayOks(rig, kBatch, 1, 10);  // This copy of the result is late.
    rig.Sync();
    pb::Envelope read = Read(used);
    read.mutable_read_request()->set_used(used);
    rig.Say(Channel::kFacts, read, 20);
    GiveRoom(rig, 0);
    DroppedForAStart(rig);
    ASSERT_EQ(rig.Count("R189"), 1u);
    rig.checkpoint.clear();
    if (!was_deleted) rig.rows()[first.sequence - 1] = first;
    rig.Restart();
    EXPECT_THAT(Jot(ReadBatch(rig, kBatch).at(0)), IsEmpty()) << was_deleted;
  }
}

TEST(Dropping, TakesTheUsedOutputsOfALiveBatchThatNoReaderStillNeeds) {  // R189
  Rig rig;
  rig.Join();
  GiveRoom(rig, kAll);
  const auto end_with_output = [&rig](uint64_t task) {
    rig.Say(Channel::kResults, Part(task, 0, std::string(8000, 'x')));
    rig.Say(Channel::kResults, WithLarge(task, 1));
    rig.Sync();
  };
  end_with_output(0);
  rig.Say(Channel::kResults, Failed(1));
  rig.Say(Channel::kFacts, Facts(Finalise(1)), 1);
  rig.Sync();
  const uint64_t used = ReadBatch(rig, kBatch).at(0).next();
  end_with_output(2);
  BeginToRead(rig, kBatch, 21);
  pb::Envelope read = Read(used);
  read.mutable_read_request()->set_used(used);
  rig.Say(Channel::kFacts, read, 20);
  GiveRoom(rig, 0);
  EXPECT_THAT(DroppedForAStart(rig), IsEmpty());
  rig.Give({Channel::kNet}, Undeliverable{{Channel::kFacts, 21}, true});
  DroppedForAStart(rig);
  rig.Restart();
  const pb::ReadReply rest = ReadBatch(rig, kBatch).at(0);
  EXPECT_THAT(Jot(rest),
              ElementsAre(StartsWith("task 1 failed"), StartsWith("part 2 x"), "task 2 ok"));
  EXPECT_TRUE(rest.has_gaps());
  EXPECT_EQ(rig.Summary().ok(), 2u);
}

TEST(Dropping, DiscardsTheOtherUnfinishedOutputsAndTakesThemAgainAfterARestart) {  // R188
  Rig rig;
  rig.Join();
  GiveRoom(rig, kAll);
  const auto send = [&rig](const pb::Envelope& envelope) {
    rig.Say(Channel::kResults, envelope);
    rig.Sync();
  };
  send(Part(1, 0, "discarded"));
  GiveRoom(rig, 0);
  send(Part(0, 0, "refused"));
  GiveRoom(rig, kAll);
  send(Part(1, 0, "early"));
  send(Part(0, 0, "first"));
  send(WithLarge(0, 1));
  rig.Restart();
  send(Part(1, 0, "second"));
  send(WithLarge(1, 1));
  EXPECT_THAT(Jot(ReadBatch(rig, kBatch).at(0)),
              ElementsAre("part 0 first", "task 0 ok", "part 1 second", "task 1 ok"));
}

TEST(Dropping, FreesTheSpaceOfAHugeOutputThatBeganBeforeACheckpoint) {  // R188
  LedgerOptions options;
  options.checkpoints.rows = 1;
  Rig rig(options);
  rig.Join();
  const std::string bytes(1 << 20, 'x');
  for (uint32_t part = 0; part < 9; ++part) rig.Say(Channel::kResults, Part(0, part, bytes));
  rig.Sync();
  rig.Restart();
  GiveRoom(rig, 0);
  pb::Envelope huge = WithLarge(0, 20);
  huge.mutable_results()->mutable_large(0)->set_size(20 << 20);
  for (const pb::Envelope& envelope : {huge, Part(1, 0, bytes), WithLarge(1, 1)}) {
    rig.Say(Channel::kResults, envelope);
    rig.Sync();
  }
  EXPECT_EQ(rig.Summary().ok(), 1u);
}

// ---- What is left, and where it shows -----------------------------------------------------------

TEST(Dropping, KeepsTheSummaryAndTheEndOfTheBatch) {  // R68
  Rig rig;
  RunThree(rig);
  const std::string before = TextOf(rig.Summary(2));
  Prune(rig, 2);
  EXPECT_EQ(TextOf(rig.Summary(2)), before);
  EXPECT_EQ(rig.Summary(2).ok(), 2u);
  rig.Say(Channel::kFacts, Facts(Sealed(2, 2)), 1);
  EXPECT_THAT(rig.Sent(), ElementsAre(HasSubstr("closed { batch: 2 ok: 2 }")));
}

TEST(Dropping, IsTheAnswerToAReadOfTheBatch) {  // R68
  Rig rig;
  RunThree(rig);
  ASSERT_THAT(ReadBatch(rig, 2), SizeIs(1));
  Prune(rig, 2);
  const std::vector<pb::ReadReply> replies = ReadBatch(rig, 2);
  ASSERT_THAT(replies, SizeIs(1));
  EXPECT_THAT(
      replies[0].error(),
      HasSubstr("the results of batch 2 were deleted (disk space, --keep, or fanmill prune)"));
  EXPECT_EQ(replies[0].rows_size(), 0);
  EXPECT_THAT(ReadBatch(rig, 1).at(0).error(), IsEmpty());
}

TEST(Dropping, IsNamedInTheNextHeartbeat) {  // R68
  Rig rig;
  RunThree(rig);
  rig.Tick(Seconds(1));
  EXPECT_THAT(rig.Sent(), Not(Contains(HasSubstr("dropped"))));
  Prune(rig, 2);
  rig.Tick(Duration{0});
  EXPECT_THAT(rig.Sent(), ElementsAre(AllOf(StartsWith("control heartbeat"),
                                            HasSubstr("dropped { step: 2 step: 1 }"))));
}

TEST(Dropping, LetsNoMoreResultsOfTheBatchIn) {  // R68
  Rig rig;
  RunThree(rig);
  SayOks(rig, 2, 1);  // late, and not durable when the batch is dropped
  Prune(rig, 2);
  const uint64_t rows = rig.rows().size();
  SayOks(rig, 2, 2);
  pb::Envelope part = Part(0, 0, "late");
  part.mutable_output()->set_batch(2);
  rig.Say(Channel::kResults, part);
  EXPECT_EQ(rig.rows().size(), rows);
  rig.Sync();
  EXPECT_EQ(rig.Summary(2).ok(), 2u);
}

}  // namespace
}  // namespace fanmill
