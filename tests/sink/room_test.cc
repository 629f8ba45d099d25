// How the sink tells that its journal fills up, and how it gets room again.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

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

TEST(Room, IsMadeWhenAResultFindsNone) {  // R68
  Rig rig(WithLimit());
  rig.Join();
  GiveRoom(rig, kAll);
  RunBatch(rig, 1, 5000);
  ReadBatch(rig, 1);
  GiveRoom(rig, 100);
  rig.Sent();
  SayOks(rig, 2, 2);
  EXPECT_THAT(rig.Sent(), ElementsAre("forget 1"));
  EXPECT_EQ(rig.Count("R65"), 0u);
  EXPECT_EQ(rig.rows().back().batch, 2u);
}

TEST(Room, IsNoneWhileALiveBatchFillsTheJournalAndTheNoticeNamesIt) {  // R65
  LedgerOptions options;
  options.folder = "/data/sink";
  Rig rig(options);
  rig.Join();
  GiveRoom(rig, 8 << 20);
  SayOks(rig, 7, 2, 1 << 20);
  rig.Say(Channel::kResults, Opens());
  rig.Sync();
  GiveRoom(rig, 700);  // some, though not for what comes
  rig.Sent();
  SayOks(rig, 8, 2, 500);
  EXPECT_EQ(rig.Count("R65"), 1u);
  EXPECT_EQ(rig.Count("R68"), 0u);
  const std::string full =
      "no space left for results in /data/sink (available: 700 bytes). Batch 7 uses 2 MiB. To free "
      "space: delete other files, or fanmill results 7, or fanmill cancel 7 and prune it. Nothing "
      "is lost: tasks continue when there is space";
  EXPECT_THAT(rig.ledger().TakeNotices(),
              ElementsAre(HasSubstr("results use 2 MiB in /data/sink"),
                          AllOf(StartsWith(full), HasSubstr("workers keep their new results"))));
  rig.Say(Channel::kFacts, Facts(About()), 1);
  EXPECT_THAT(rig.Sent(), ElementsAre(AllOf(Not(HasSubstr("room_bytes")),  // 0 is not printed
                                            HasSubstr("full: \"" + full + "\""))));
  constexpr uint64_t kKept = (8 << 20) / kReserveRoomPart;
  GiveRoom(rig, kKept - 1);
  rig.Say(Channel::kFacts, Facts(About()), 1);
  EXPECT_THAT(rig.Sent(), ElementsAre(AllOf(Not(HasSubstr("room_bytes")), HasSubstr("full"))));
  SayOks(rig, 8, 2, 500);
  EXPECT_EQ(rig.rows().back().batch, 8u) << "what is under way is taken";
  GiveRoom(rig, kKept);
  rig.Say(Channel::kFacts, Facts(About()), 1);
  EXPECT_THAT(rig.Sent(),
              ElementsAre(AllOf(HasSubstr("room_bytes: 524288"), Not(HasSubstr("full")))));
}

TEST(Room, BeyondWhatTheJournalGrantsIsForWhatComesAllTheSame) {  // R65
  Rig rig;
  rig.Join();
  rig.Give({Channel::kJournal}, JournalRoom{kAll, 10'000});
  rig.Give({Channel::kJournal}, JournalRoom{0, 10'000});
  rig.Say(Channel::kResults, Opens());
  SayOks(rig, 8, 2, 4000);
  ASSERT_FALSE(rig.rows().empty());
  EXPECT_EQ(rig.rows().back().batch, 8u);
  rig.Sync();
  rig.Sent();
  rig.Say(Channel::kFacts, Facts(About()), 1);
  EXPECT_THAT(rig.Sent(), ElementsAre(AllOf(Not(HasSubstr("room_bytes")), HasSubstr("full"))));
  const size_t rows = rig.rows().size();
  SayOks(rig, 9, 2, 6000);
  EXPECT_EQ(rig.Count("R65"), 1u);
  EXPECT_THAT(rig.rows(), SizeIs(rows));
}

TEST(Room, IsToldToBeWantingInAsManyWordsAsAStatusShows) {  // R65, at the limit
  constexpr size_t kShown = 400;
  for (const bool ended : {false, true}) {
    LedgerOptions options;
    options.folder = "/" + std::string(4000, 'd');
    Rig rig(options);
    rig.Join();
    GiveRoom(rig, (uint64_t{1} << 40) - 1);
    for (uint32_t i = 0; i < 4; ++i) {
      const uint32_t batch = kPieceRows - 1 - i;
      ended ? RunBatch(rig, batch, 1'000'000) : SayOks(rig, batch, 2, 1'000'000);
    }
    rig.Sync();
    GiveRoom(rig, 1023);
    SayOks(rig, 8, 2, 1000);
    const std::string full = rig.ledger().TakeNotices().at(1);
    EXPECT_THAT(full, HasSubstr("no space left for results"));
    EXPECT_LE(full.find(". Until then"), kShown) << full;
  }
}

TEST(Room, IsSaidToRunOutOnceWhenResultsUseFourFifthsOfIt) {
  LedgerOptions options;
  options.folder = "/data/sink";
  Rig rig(options);
  rig.Join();
  GiveRoom(rig, 64 << 20);
  RunBatch(rig, 1, 1 << 20);
  GiveRoom(rig, (1 << 19) + 1000);
  EXPECT_THAT(rig.ledger().TakeNotices(), IsEmpty());
  GiveRoom(rig, 1 << 19);
  EXPECT_THAT(
      rig.ledger().TakeNotices(),
      ElementsAre(AllOf(HasSubstr("results use 2 MiB in /data/sink (still available: 512 KiB)"),
                        HasSubstr("fanmill prune --keep N"))));
  GiveRoom(rig, 1000);
  EXPECT_THAT(rig.ledger().TakeNotices(), IsEmpty());
}

TEST(Room, IsNotSaidToBeUsedByABatchThatHasNext) {  // R65
  LedgerOptions options;
  options.folder = "/data/sink";
  Rig rig(options);
  rig.Join();
  rig.Say(Channel::kResults, Opens());
  rig.Sync();
  GiveRoom(rig, 0);  // other files fill the disk
  SayOks(rig, kBatch, 2);
  EXPECT_THAT(rig.ledger().TakeNotices(),
              ElementsAre(AllOf(HasSubstr("no space left for results in /data/sink"),
                                HasSubstr("Other files use the space"), Not(HasSubstr("atch 3")),
                                Not(HasSubstr("fanmill cancel")))));
}

TEST(Room, IsSaidToBeFreedByPruneIfAnEndedBatchUsesIt) {  // R65
  LedgerOptions options;
  options.folder = "/data/sink";
  Rig rig(options);
  rig.Join();
  GiveRoom(rig, 64 << 20);
  RunBatch(rig, 1, 1 << 20);
  for (int chunk = 0; chunk < 2; ++chunk) SayOks(rig, 2, 2, 1 << 20);
  rig.Sync();
  GiveRoom(rig, 0);
  SayOks(rig, 2, 1);
  EXPECT_THAT(
      rig.ledger().TakeNotices(),
      Contains(HasSubstr("Batch 2 uses 4 MiB, batch 1 2 MiB. To free space: delete other files, or "
                         "fanmill results 2, or fanmill prune 1.")));
}

TEST(Room, IsMadeForAStartedBatchThoughNothingIsHandedOutThatCouldAskForIt) {  // R65 R68
  Rig rig(WithLimit());
  rig.Join();
  GiveRoom(rig, kAll);
  RunBatch(rig, 1, 5000);
  ReadBatch(rig, 1);
  GiveRoom(rig, 0);
  rig.Sent();
  rig.Say(Channel::kFacts, Facts(About(2)), 1);
  EXPECT_THAT(rig.Sent(), ElementsAre(Not(HasSubstr("room_bytes"))));  // it is not started
  pb::BatchFacts started = About(2);
  started.set_started(true);
  rig.Say(Channel::kFacts, Facts(started), 1);
  rig.Sync();
  EXPECT_THAT(rig.Sent(), ElementsAre("forget 1", HasSubstr("room_bytes: 10")));
}

TEST(Room, IsNotTakenFromACancelledOrHaltedBatch) {  // R68
  for (const bool is_halted : {false, true}) {
    Rig rig(WithLimit());
    rig.Join();
    GiveRoom(rig, kAll);
    SayOks(rig, 7, 2, 10'000);
    GiveRoom(rig, 0);
    CancelBatch(rig, 7, is_halted);
    rig.Sent();
    SayOks(rig, 8, 2);
    EXPECT_THAT(rig.Sent(), Not(Contains("forget 7")));
    EXPECT_TRUE(rig.Summary(7).cancelled());
    EXPECT_EQ(rig.Summary(7).halted(), is_halted);
  }
}

TEST(Room, MayComeFromAnUnreadBatchWithoutAnyOutput) {  // R68
  LedgerOptions options;
  options.checkpoints.rows = 1;
  Rig rig(options);
  rig.Join();
  RunBatch(rig, 1, 0);
  SayOks(rig, 2, 1, 1000);
  rig.Sync();
  rig.Restart();
  RunBatch(rig, 2, 0);
  for (const uint32_t batch : {1u, 2u}) {
    pb::Envelope ends = Read(0, 0, 0, batch);
    ends.mutable_read_request()->set_only_ends(true);
    rig.Replies();
    rig.Say(Channel::kFacts, ends, 20);
    EXPECT_EQ(rig.Replies().at(0).is_read(), batch == 1);
  }
}

TEST(Room, ForAFurtherBatchIsMadeByLettingGoOfTheOldestEndThatIsNotListed) {  // R68, at the limit
  LedgerOptions options;
  options.batches_max = 3;
  Rig rig(options);
  RunThree(rig);  // they ended in the order 2, 1, 3
  rig.state().set_batches_through(3);
  for (const uint32_t batch : {1u, 2u}) rig.state().add_batches()->set_batch(batch);
  rig.Heartbeat();
  rig.SayState();
  rig.Sent();
  SayOks(rig, 4, 2);
  SayOks(rig, 5, 2);
  EXPECT_THAT(rig.Sent(), IsEmpty());
  EXPECT_EQ(rig.Count("stray_batch"), 2u);
  EXPECT_THAT(rig.ledger().TakeNotices(), ElementsAre(HasSubstr("the sink already has 3 batches")));
  rig.state().mutable_batches()->DeleteSubrange(1, 1);  // batch 2
  rig.SayState();
  rig.Say(Channel::kFacts, Facts(Sealed(2, 4)), 1);
  EXPECT_THAT(rig.Sent(), ElementsAre(AllOf(HasSubstr("lack_room: 4"), HasSubstr("fanmill prune"))))
      << "batch 2 is unread";
  ReadBatch(rig, 2);
  rig.Sent();
  SayOks(rig, 4, 2);
  EXPECT_THAT(rig.Sent(), ElementsAre("forget 2", HasSubstr("forget 0 "))) << "its end's row too";
  EXPECT_EQ(rig.Count("ends_let_go"), 1u);
  rig.Sync();
  EXPECT_EQ(rig.Summary(4).ok(), 2u);
  EXPECT_FALSE(rig.Summary(2).known());
  EXPECT_TRUE(rig.Summary(1).closed());
  EXPECT_TRUE(rig.Summary(3).closed());
}

void RunAndUnlist(Rig& rig, uint32_t batch) {
  RunBatch(rig, batch);
  ReadBatch(rig, batch);
  rig.state().set_batches_through(batch);
  rig.Heartbeat();
  rig.SayState();
}

TEST(Room, ARestartAtTheLimitKnowsTheSameBatches) {  // R68, R106
  for (uint64_t rows = 1; rows < 40; ++rows) {
    SCOPED_TRACE(rows);
    LedgerOptions options;
    options.batches_max = 3;
    options.checkpoints.rows = rows;
    Rig rig(options);
    rig.Join();
    for (uint32_t newest = 1; newest <= 12; ++newest) {
      RunAndUnlist(rig, newest);
      if (newest % 4 != 0) continue;
      rig.Restart();
      for (uint32_t batch = 1; batch <= newest; ++batch)
        ASSERT_EQ(rig.Summary(batch).ok(), batch + 3 > newest ? 2u : 0u) << "batch " << batch;
      for (uint32_t batch = newest - 2; batch <= newest; ++batch) ReadBatch(rig, batch);
      for (int beat = 0; beat < 12; ++beat) rig.Heartbeat();  // Readers have time to return.
    }
    const auto has_no_batch = [](const JournalRow& row) {
      return row.batch == 0 && !row.bytes.bytes.empty();
    };
    EXPECT_EQ(std::ranges::count_if(rig.rows(), has_no_batch), 2) << "an epoch, and one list";
  }
}

TEST(Room, ASmallDiskKeepsFewerEndsOnceItIsFull) {  // R68
  LedgerOptions options;
  options.disk_bytes = 1 << 20;
  Rig rig(options);
  rig.Join();
  for (uint32_t batch = 1; batch <= 1100; ++batch) RunAndUnlist(rig, batch);
  EXPECT_TRUE(rig.Summary(1).known());
  GiveRoom(rig, 0);
  RunAndUnlist(rig, 1101);
  EXPECT_THAT(rig.Count("ends_let_go"), AllOf(testing::Ge(100u), testing::Le(110u)));
  EXPECT_EQ(rig.Summary(1101).ok(), 2u);
}

TEST(Room, ComesBackWhenTheControllerHasEndedThatBatchWithoutItsVentilator) {  // R69
  Rig rig(WithLimit());
  rig.Join();
  GiveRoom(rig, kAll);
  SayOks(rig, 7, 2, 10'000);
  rig.Sync();
  rig.Heartbeat();
  GiveRoom(rig, 0);
  rig.state().set_batches_through(7);
  rig.state().add_batches()->set_batch(7);
  rig.SayState();
  rig.Sync();
  EXPECT_FALSE(rig.Summary(7).closed()) << "it is listed";
  rig.state().clear_batches();
  rig.SayState();
  rig.Sync();
  EXPECT_EQ(rig.Count("R69"), 1u);
  EXPECT_TRUE(rig.Summary(7).cancelled());
  EXPECT_EQ(rig.Summary(7).ok(), 2u);
  ReadBatch(rig, 7);
  rig.Sent();
  SayOks(rig, 8, 2);
  EXPECT_THAT(rig.Sent(), ElementsAre("forget 7"));
}

TEST(Room, IsNotMadeOfWhatTheControllerHasNotHeardOfNorOfWhatWasNotBegun) {  // R69
  Rig rig;
  rig.Join();
  rig.Say(Channel::kFacts, Facts(Sealed(2, 6)), 1);  // forming: a new controller hears of it late
  SayOks(rig, 9, 2);
  rig.Sync();
  rig.state().set_batches_through(8);
  rig.SayState();
  rig.Sync();
  EXPECT_EQ(rig.Count("R69"), 0u);
  EXPECT_FALSE(rig.Summary(6).closed());
  EXPECT_FALSE(rig.Summary(9).closed());
}

TEST(Room, IsNotMadeOfABatchThatMayStillRun) {  // R69
  Rig rig;
  rig.Join();
  SayOks(rig, 7, 2);
  rig.Sync();
  rig.Heartbeat();
  RangeSet batches;
  batches.Add(7);
  *rig.state().mutable_may_run() = batches.Pack();
  rig.state().set_batches_through(8);
  rig.SayState();
  rig.Sync();
  EXPECT_FALSE(rig.Summary(7).closed());
  rig.state().clear_may_run();
  rig.SayState();
  rig.Sync();
  EXPECT_TRUE(rig.Summary(7).cancelled());
}

TEST(Room, ComesBackTooAfterARestartAndForResultsThatComeAfterTheEnd) {  // R69
  Rig rig;
  rig.Join();
  rig.Say(Channel::kResults, Opens());
  rig.Sync();
  rig.state().set_batches_through(kBatch);
  rig.Restart();
  rig.Heartbeat();
  rig.Sync();
  EXPECT_TRUE(rig.Summary().cancelled());
  SayOks(rig, 2, 1);  // and when its results come after it
  rig.Sync();
  rig.Heartbeat();
  rig.Sync();
  EXPECT_TRUE(rig.Summary(2).cancelled());
}

// The state may be older than the batch: only what the controller says to a heartbeat that came
// after the batch began can miss it.
TEST(Room, IsNotMadeOfABatchThatBeganAfterTheState) {  // R69
  Rig rig;
  rig.state().set_batches_through(9);
  rig.Join();
  SayOks(rig, 9, 2);
  rig.Sync();
  rig.SayState();  // said to a heartbeat of before
  rig.Sync();
  EXPECT_FALSE(rig.Summary(9).closed());
  rig.state().add_batches()->set_batch(9);
  rig.SayState();
  rig.Heartbeat();
  rig.Sync();
  EXPECT_FALSE(rig.Summary(9).closed());
  EXPECT_EQ(rig.Count("R69"), 0u);
  rig.state().clear_batches();
  rig.SayState();
  rig.Sync();
  EXPECT_TRUE(rig.Summary(9).cancelled());
}

}  // namespace
}  // namespace fanmill
