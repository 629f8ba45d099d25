// The store by its messages: what it keeps, when it replies, and what it deletes for space.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lib/files/content.h"
#include "tests/sink/ended_batches.h"

namespace fanmill {
namespace {

// A letter stands for a piece: its name and its bytes repeat that letter.
class StoreTest : public testing::Test {
 protected:
  static constexpr size_t kBytes = 10'000;

  explicit StoreTest(LedgerOptions options = {}) : rig_(std::move(options)) {
    rig_.Join();
    GiveRoom(rig_, kAll);
  }

  static std::string Names(std::string_view letters) {
    std::string names;
    for (const char letter : letters) names.append(kPieceNameBytes, letter);
    return names;
  }

  // Returns the reply, if it comes at once.
  std::optional<pb::StoreReply> Ask(uint32_t batch, pb::StoreRequest request) {
    pb::Envelope envelope = FromClient();
    request.set_batch(batch);
    *envelope.mutable_store_request() = std::move(request);
    rig_.store_replies.clear();
    rig_.Say(Channel::kFacts, envelope, 9);
    if (rig_.store_replies.empty()) return std::nullopt;
    return rig_.store_replies.back();
  }

  std::optional<pb::StoreReply> Hold(uint32_t batch, pb::Hold::Kind kind, std::string_view letters,
                                     uint64_t task = 0) {
    pb::StoreRequest request;
    pb::Hold& hold = *request.add_holds();
    hold.set_kind(kind);
    hold.set_task(task);
    hold.set_names(Names(letters));
    hold.set_is_task_known(is_task_known_);
    return Ask(batch, request);
  }

  pb::StoreReply Put(uint32_t batch, std::string_view letters,
                     const std::optional<pb::Unsent>& unsent = {}) {
    pb::StoreRequest request;
    if (unsent.has_value()) *request.mutable_unsent() = *unsent;
    for (const char letter : letters) {
      pb::Piece& piece = *request.add_put();
      piece.set_name(std::string(kPieceNameBytes, letter));
      piece.set_bytes(std::string(kBytes, letter));
    }
    return Ask(batch, request).value();
  }

  void Keep(uint32_t batch, pb::Hold::Kind kind, std::string_view letters, uint64_t task = 0) {
    Hold(batch, kind, letters, task);
    EXPECT_EQ(Put(batch, letters).no_room(), "");
    rig_.Sync();
  }

  // Returns the letters of the pieces that the store returns whole.
  std::string Stored() {
    pb::StoreRequest request;
    request.set_get(Names("abcdefgh"));
    const pb::StoreReply reply = Ask(99, request).value();
    std::string letters;
    for (const pb::Piece& piece : reply.pieces()) {
      if (piece.bytes() == std::string(kBytes, piece.name()[0])) letters += piece.name()[0];
    }
    return letters;
  }

  std::vector<uint64_t> RowsOf(uint32_t batch) {
    std::vector<uint64_t> rows;
    for (const JournalRow& row : rig_.rows()) {
      if (row.batch == batch) rows.push_back(row.sequence);
    }
    return rows;
  }

  uint64_t Prune(uint32_t batch) {
    pb::Envelope envelope = FromClient();
    envelope.mutable_prune_request()->set_batch(batch);
    rig_.Sent();
    rig_.Say(Channel::kFacts, envelope, 9);
    rig_.Sync();
    return rig_.Count("forgotten_batches");
  }

  // Task 0 succeeds, and task 1 fails for good.
  void RunWithFailure(uint32_t batch) {
    SayOks(rig_, batch, 1);
    pb::BatchFacts facts = Sealed(2, batch);
    *facts.mutable_finalise() = Finalise(1).finalise();
    facts.mutable_finalise(0)->set_batch(batch);
    rig_.Say(Channel::kFacts, Facts(facts), 1);
    rig_.Sync();
    rig_.Sync();
  }

  // A result of another batch finds the journal full.
  void NeedRoom() {
    rig_.Sync();
    rig_.Tick(Seconds(60));
    GiveRoom(rig_, 100);
    SayOks(rig_, 50, 1);
    rig_.Sync();
  }

  void Deliver(uint32_t batch) {
    pb::StoreRequest request;
    request.set_is_delivered(true);
    EXPECT_TRUE(Ask(batch, request).has_value());
  }

  void DeliverTask(uint32_t batch, uint64_t task, std::string_view list = "",
                   bool release = false) {
    pb::StoreRequest request;
    request.set_release(release);
    pb::Hold& hold = *request.add_holds();
    hold.set_kind(pb::Hold::RETURNED);
    hold.set_task(task);
    hold.set_names(Names(list));
    hold.set_is_delivered(true);
    rig_.Sync();
    Ask(batch, request);
    rig_.Sync();
  }

  void Drop(uint32_t batch, pb::Hold::Kind kind, uint64_t task) {
    pb::StoreRequest request;
    request.add_dropped()->set_kind(kind);
    request.mutable_dropped(0)->set_task(task);
    EXPECT_TRUE(Ask(batch, request).has_value());
  }

  static pb::Unsent Rest(pb::Hold::Kind kind, uint64_t task, uint64_t bytes) {
    pb::Unsent unsent;
    unsent.set_kind(kind);
    unsent.set_task(task);
    unsent.set_bytes(bytes);
    unsent.set_is_exact(true);
    unsent.set_waited_us(kUploadWaitsAfterUs);
    return unsent;
  }

  Rig rig_;
  bool is_task_known_ = true;
};

class LimitedStoreTest : public StoreTest {
 protected:
  LimitedStoreTest() : StoreTest(Options()) {}

  static LedgerOptions Options() {
    LedgerOptions options;
    options.disk_bytes = kAll;
    options.checkpoints.rows = 1;
    return options;
  }
};

TEST_F(StoreTest, ReportsNothingMissingOnlyWhenAllIsDurable) {  // R178
  EXPECT_EQ(Hold(1, pb::Hold::COMMON, "ab").value().missing(), Names("ab"));
  Put(1, "a");
  EXPECT_EQ(Hold(1, pb::Hold::COMMON, "ab").value().missing(), Names("b"));
  Put(1, "b");
  EXPECT_FALSE(Hold(1, pb::Hold::COMMON, "ab").has_value());
  rig_.Sync();
  ASSERT_EQ(rig_.store_replies.size(), 1u);
  EXPECT_EQ(rig_.store_replies[0].missing(), "");
  EXPECT_FALSE(Hold(2, pb::Hold::COMMON, "a").has_value()) << "the new hold is not durable";
}

TEST_F(StoreTest, WritesNothingForARepeatedRequestOrAPieceWithoutAHold) {  // R178, R179
  Keep(1, pb::Hold::OF_TASK, "ab");
  const size_t rows = rig_.rows().size();
  Keep(1, pb::Hold::OF_TASK, "ab");
  Put(1, "c");
  EXPECT_EQ(rig_.rows().size(), rows);
  EXPECT_EQ(Stored(), "ab");
}

TEST_F(StoreTest, KeepsItsHoldsAndDurablePiecesThroughARestart) {  // R178
  Keep(1, pb::Hold::COMMON, "a");
  Hold(1, pb::Hold::OF_TASK, "b");
  rig_.Sync();
  Put(1, "b");
  rig_.Restart();
  EXPECT_EQ(Stored(), "a");
  Put(1, "b");
  rig_.Sync();
  EXPECT_EQ(Stored(), "ab");
}

TEST_F(LimitedStoreTest, FindsPiecesThatACheckpointCovers) {  // R106, R178
  Keep(1, pb::Hold::RETURNED, "ab");
  RunBatch(rig_, 1);
  ASSERT_FALSE(rig_.checkpoint.empty());
  ASSERT_GT(rig_.checkpoint[0].through, RowsOf(kPieceRows).front());
  rig_.Restart();
  EXPECT_EQ(Stored(), "ab");
  EXPECT_EQ(Prune(1), 1u);
  EXPECT_EQ(Stored(), "");
}

TEST_F(StoreTest, TakesNothingForAnEndedBatchAndDeletesNothingForIt) {  // R178
  Keep(1, pb::Hold::COMMON, "a");
  Hold(1, pb::Hold::RETURNED, "b");
  RunBatch(rig_, 1);
  GiveRoom(rig_, 100);
  EXPECT_TRUE(Hold(1, pb::Hold::COMMON, "c").value().has_ended());
  EXPECT_TRUE(Put(1, "b").has_ended());
  EXPECT_EQ(Stored(), "a");
}

TEST_F(StoreTest, AsksForADamagedPieceAgain) {  // R179
  Keep(1, pb::Hold::COMMON, "ab");
  rig_.Damage(RowsOf(kPieceRows).front());
  EXPECT_EQ(Stored(), "b");
  EXPECT_THAT(rig_.ledger().TakeNotices(), testing::Contains(testing::HasSubstr("lost a piece")));
  EXPECT_EQ(Hold(1, pb::Hold::COMMON, "ab").value().missing(), Names("a"));
  Keep(1, pb::Hold::COMMON, "ab");
  rig_.Restart();
  EXPECT_EQ(Stored(), "ab");
}

TEST_F(StoreTest, DeletesPiecesWhoseHoldIsGoneAtTheNextStart) {  // R180
  Keep(1, pb::Hold::COMMON, "a");
  Keep(2, pb::Hold::COMMON, "b");
  rig_.Damage(RowsOf(kStoreRecordRows).front());
  rig_.Restart();
  EXPECT_EQ(Stored(), "b");
  EXPECT_EQ(RowsOf(kPieceRows).size(), 1u);
  EXPECT_EQ(RowsOf(kStoreRecordRows).size(), 2u);
}

TEST_F(LimitedStoreTest, DeletesTheCacheThenTheFilesForARetryThenResults) {  // R180
  Keep(2, pb::Hold::COMMON, "a");
  Keep(1, pb::Hold::RETURNED, "b");
  Keep(1, pb::Hold::OF_TASK, "c", 1);
  Keep(1, pb::Hold::OF_TASK, "d", 0);
  RunWithFailure(1);
  ReadBatch(rig_, 1);
  Deliver(1);
  for (const char* left : {"abc", "ab", "a", "a"}) {
    EXPECT_EQ(rig_.Count("R68"), Stored() == "a" ? 1u : 0u);
    NeedRoom();
    EXPECT_EQ(Stored(), left);
  }
}

TEST_F(StoreTest, GivesInputsHalfOfTheSpaceUntilTheirTasksSucceed) {  // R180
  uint64_t room = kAll;
  for (const char* letter : {"a", "b", "c", "d"}) {
    Keep(1, pb::Hold::OF_TASK, letter, *letter - 'a');
    GiveRoom(rig_, room -= kBytes);
  }
  EXPECT_NEAR(Hold(1, pb::Hold::OF_TASK, "e", 4).value().input_bytes_max(), kAll / 2.0, 200);
  EXPECT_THAT(Put(1, "e").no_room(), testing::HasSubstr("half of the sink's space"));
  Keep(1, pb::Hold::RETURNED, "f");
  GiveRoom(rig_, room - kBytes);
  SayOks(rig_, 1, 1);
  rig_.Sync();
  rig_.Tick(Seconds(1));
  Keep(1, pb::Hold::OF_TASK, "e", 4);
  EXPECT_EQ(Stored(), "bcdef");
}

TEST_F(StoreTest, KeepsReturnedFilesUntilAReaderHasWrittenThem) {  // R180
  Keep(1, pb::Hold::RETURNED, "a");
  Deliver(1);  // This is too early.
  RunBatch(rig_, 1);
  ASSERT_TRUE(ReadBatch(rig_, 1).back().has_closed());
  NeedRoom();
  EXPECT_EQ(Stored(), "a");
  Deliver(1);
  rig_.Sync();
  rig_.Restart();
  NeedRoom();
  EXPECT_EQ(Stored(), "");
}

TEST_F(StoreTest, PrunesThePiecesThatNoOtherBatchHolds) {  // R109, R180
  Keep(1, pb::Hold::RETURNED, "ab");
  Keep(1, pb::Hold::COMMON, "c");
  Keep(2, pb::Hold::COMMON, "b");
  RunBatch(rig_, 1);
  EXPECT_EQ(Prune(1), 1u);
  // A crash between two deletions must not leave results without their files.
  EXPECT_EQ(rig_.Sent().front(), "forget 1");
  EXPECT_EQ(Stored(), "b");
  rig_.Restart();
  EXPECT_EQ(Stored(), "b");
  EXPECT_EQ(RowsOf(kPieceRows).size(), 1u);
}

TEST_F(LimitedStoreTest, CountsSharedFilesForTheBatchThatIsLeft) {  // R180
  for (const uint32_t batch : {1u, 2u}) {
    Keep(batch, pb::Hold::RETURNED, "ab");
    RunBatch(rig_, batch);
  }
  EXPECT_EQ(Prune(2), 1u);
  ReadBatch(rig_, 1);
  Deliver(1);
  NeedRoom();
  EXPECT_EQ(Stored(), "");
  EXPECT_EQ(rig_.Count("R65"), 0u);
}

TEST_F(LimitedStoreTest, KeepsACancelledBatchThatWasReadWhileItHasASnapshot) {  // R68
  SayOks(rig_, 1, 1, 5000);
  CancelBatch(rig_, 1);
  ReadBatch(rig_, 1);
  pb::StoreRequest request;
  pb::Hold& hold = *request.add_holds();
  hold.set_kind(pb::Hold::RETURNED);
  hold.set_task(1);
  hold.set_completes(true);
  hold.mutable_snapshot()->set_kind(pb::Snapshot::OUTPUT);
  hold.mutable_snapshot()->set_chunk(kChunk);
  hold.mutable_snapshot()->set_is_stopped(true);
  hold.mutable_snapshot()->mutable_out()->add_parts();
  Ask(1, request);
  NeedRoom();
  EXPECT_EQ(rig_.Count("forgotten_batches"), 0u);
}

TEST_F(StoreTest, DeletesDeliveredFilesOfALiveBatchForSpaceButKeepsTheirList) {  // R187
  Keep(1, pb::Hold::RETURNED, "ab", 0);
  Keep(1, pb::Hold::RETURNED, "c", 1);
  DeliverTask(1, 1);  // This is too early.
  SayOks(rig_, 1, 2);
  DeliverTask(1, 0, "b");
  rig_.Restart();
  EXPECT_EQ(Stored(), "abc");
  NeedRoom();
  NeedRoom();
  EXPECT_EQ(Stored(), "bc");
  DeliverTask(1, 1, "", true);
  EXPECT_EQ(Stored(), "b");
}

TEST_F(StoreTest, KeepsTheValuesThatAnOlderWorkerHoldsForTaskZero) {  // R187
  is_task_known_ = false;
  Keep(1, pb::Hold::RETURNED, "a");
  SayOks(rig_, 1, 2);
  DeliverTask(1, 0, "", true);
  NeedRoom();
  EXPECT_EQ(Stored(), "a");
}

TEST_F(StoreTest, DeletesDeliveredFilesBeforeAnythingThatARetryNeeds) {  // R187
  Keep(1, pb::Hold::OF_TASK, "a", 1);
  Keep(1, pb::Hold::RETURNED, "b", 0);
  RunWithFailure(1);
  ReadBatch(rig_, 1);
  DeliverTask(1, 0);
  Deliver(1);
  NeedRoom();
  EXPECT_EQ(Stored(), "a");
}

TEST_F(StoreTest, TakesAPutOnlyIfTheRestOfItsUploadFitsAndReportsTheWait) {  // R188
  rig_.Say(Channel::kResults, Opens(1));
  Keep(1, pb::Hold::RETURNED, "abc", 0);
  Hold(1, pb::Hold::RETURNED, "d", 1);
  EXPECT_NE(Put(1, "d", Rest(pb::Hold::RETURNED, 1, 65'000)).no_room(), "");
  rig_.Say(Channel::kFacts, Facts(About(1)), 1);
  EXPECT_THAT(rig_.Sent().back(), testing::ContainsRegex("room_bytes: .*full: .*lack_room: 1"));
  EXPECT_TRUE(ReadBatch(rig_, 1).at(0).lacks_room());
  EXPECT_EQ(Put(1, "d", Rest(pb::Hold::RETURNED, 1, 55'000)).no_room(), "");
}

TEST_F(StoreTest, GivesTheSpaceOfASilentUploadToTheNextAttempt) {  // R188
  const pb::Unsent rest = Rest(pb::Hold::RETURNED, 0, 70'000);
  Hold(1, pb::Hold::RETURNED, "abcd");
  EXPECT_EQ(Put(1, "abc", rest).no_room(), "");
  Hold(1, pb::Hold::RETURNED, "ef");
  EXPECT_NE(Put(1, "e", rest).no_room(), "");
  rig_.Tick(Seconds(10));
  EXPECT_EQ(Put(1, "e", rest).no_room(), "");
  rig_.Sync();
  EXPECT_EQ(Stored(), "e");
}

TEST_F(StoreTest, RefusesAnUploadThatWaitsForItsSendersUnreadResults) {  // R188
  RunBatch(rig_, 1, 7'500);
  RunBatch(rig_, 2, 25'000);
  GiveRoom(rig_, 35'000);
  Hold(3, pb::Hold::COMMON, "a");
  pb::Unsent rest = Rest(pb::Hold::COMMON, 0, 35'000);
  rest.add_unread(1);
  EXPECT_EQ(Put(3, "a", rest).shortage(), pb::StoreReply::FOR_NOW) << "a reader may still come";
  rest.set_waited_us(10'000'000);
  EXPECT_EQ(Put(3, "a", rest).shortage(), pb::StoreReply::UNREAD);
  rest.set_bytes(49'000);
  const pb::StoreReply behind_another = Put(3, "a", rest);
  EXPECT_NE(behind_another.no_room(), "");
  EXPECT_EQ(behind_another.shortage(), pb::StoreReply::FOR_NOW);
}

TEST_F(StoreTest, RefusesInputsForGoodOnlyIfNoEndOfATaskCanHelp) {  // R188
  Keep(1, pb::Hold::COMMON, "ab");
  Keep(1, pb::Hold::OF_TASK, "ac", 0);
  Hold(1, pb::Hold::OF_TASK, "d", 1);
  EXPECT_EQ(Put(1, "d", Rest(pb::Hold::OF_TASK, 1, 31'000)).shortage(), pb::StoreReply::TOO_LARGE);
  pb::Unsent rest = Rest(pb::Hold::OF_TASK, 1, 25'000);
  EXPECT_EQ(Put(1, "d", rest).shortage(), pb::StoreReply::FOR_NOW);
  rest.set_is_held(true);
  EXPECT_EQ(Put(1, "d", rest).shortage(), pb::StoreReply::HELD);
  EXPECT_THAT(Put(2, "d", rest).no_room(), testing::EndsWith("fanmill cancel 1"));
}

TEST_F(StoreTest, LeavesRoomForTheListOfFilesThatJustFit) {  // R188
  Keep(1, pb::Hold::COMMON, "abcd");
  GiveRoom(rig_, 4 * kBytes);
  Hold(1, pb::Hold::COMMON, "e", 1);
  Hold(1, pb::Hold::OF_TASK, "f");
  EXPECT_EQ(Put(1, "e", Rest(pb::Hold::COMMON, 1, 500)).shortage(), pb::StoreReply::TOO_LARGE);
  EXPECT_EQ(Put(1, "f", Rest(pb::Hold::OF_TASK, 0, 1000)).shortage(), pb::StoreReply::TOO_LARGE);
  EXPECT_EQ(Put(1, "f", Rest(pb::Hold::OF_TASK, 0, 500)).no_room(), "");
}

TEST_F(StoreTest, DropsTheHoldsOfOneKindAndTask) {  // R205
  Keep(1, pb::Hold::COMMON, "a");
  Keep(1, pb::Hold::COMMON, "b", 7);
  Keep(1, pb::Hold::COMMON, "c", 7);
  Keep(1, pb::Hold::OF_TASK, "e", 7);
  Keep(1, pb::Hold::RETURNED, "f", 7);
  Keep(2, pb::Hold::COMMON, "c", 7);
  for (int repeats = 0; repeats < 2; ++repeats) {
    Drop(1, pb::Hold::COMMON, 7);
    EXPECT_EQ(Stored(), "acef");
  }
  Drop(3, pb::Hold::COMMON, 7);
  RunWithFailure(1);
  Drop(1, pb::Hold::OF_TASK, 7);
  rig_.Sync();
  EXPECT_EQ(Stored(), "acf");
  EXPECT_EQ(RowsOf(kPieceRows).size(), 3u);
  EXPECT_EQ(RowsOf(kStoreRecordRows).size(), 6u);
}

TEST_F(StoreTest, UsesTheRoomOfDroppedHoldsAtOnce) {  // R205
  Keep(1, pb::Hold::COMMON, "abc", 1);
  GiveRoom(rig_, 50'000);
  Hold(1, pb::Hold::COMMON, "def", 2);
  const pb::Unsent rest = Rest(pb::Hold::COMMON, 2, 31'000);
  EXPECT_EQ(Put(1, "d", rest).shortage(), pb::StoreReply::TOO_LARGE);
  Keep(2, pb::Hold::COMMON, "c");
  Drop(1, pb::Hold::COMMON, 1);
  const pb::StoreReply reply = Put(1, "d", rest);
  EXPECT_NE(reply.no_room(), "");
  EXPECT_EQ(reply.shortage(), pb::StoreReply::FOR_NOW);
  Drop(2, pb::Hold::COMMON, 0);
  EXPECT_EQ(Put(1, "def", rest).no_room(), "");
}

TEST_F(StoreTest, KeepsTheLimitForInputsIfAReportOvertakesADeletion) {  // R188
  RunBatch(rig_, 1, 30'000);
  GiveRoom(rig_, 40'000);
  Prune(1);
  GiveRoom(rig_, 40'000);
  EXPECT_GE(Hold(2, pb::Hold::COMMON, "a").value().input_bytes_max(), kAll / 2);
}

TEST_F(StoreTest, LetsReturnedFilesWaitWhileOtherFilesFillTheDisk) {  // R188
  GiveRoom(rig_, 64 << 20);
  GiveRoom(rig_, 1 << 20);
  Hold(1, pb::Hold::RETURNED, "a");
  EXPECT_EQ(Put(1, "a", Rest(pb::Hold::RETURNED, 0, 50 << 20)).shortage(), pb::StoreReply::FOR_NOW);
  EXPECT_THAT(Put(1, "a", Rest(pb::Hold::RETURNED, 0, 60 << 20)).no_room(),
              testing::HasSubstr("need 60 MiB, but the sink has only 56 MiB"));
}

}  // namespace
}  // namespace fanmill
