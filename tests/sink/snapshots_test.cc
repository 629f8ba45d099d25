// The snapshots of attempts in the store: which ones it lists, and which ones it deletes.
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "tests/sink/ended_batches.h"

namespace fanmill {
namespace {

// A letter stands for a piece, and a snapshot has its letters as the name of its list.
class SnapshotsTest : public testing::Test {
 protected:
  struct Name {
    uint64_t chunk;
    uint64_t sequence;
    pb::Snapshot::Kind kind = pb::Snapshot::CHECKPOINT;
    uint32_t batch = 1;
    uint64_t task = 0;
  };

  SnapshotsTest() {
    rig_.Join();
    GiveRoom(rig_, kAll);
  }

  pb::StoreReply Ask(uint32_t batch, pb::StoreRequest request) {
    pb::Envelope envelope = FromWorker();
    request.set_batch(batch);
    *envelope.mutable_store_request() = std::move(request);
    rig_.store_replies.clear();
    rig_.Say(Channel::kFacts, envelope, 9);
    rig_.Sync();
    return rig_.store_replies.at(0);
  }

  static pb::StoreRequest HoldOf(const Name& name) {
    pb::StoreRequest request;
    pb::Hold& hold = *request.add_holds();
    hold.set_kind(pb::Hold::RETURNED);
    hold.set_task(name.task);
    hold.mutable_snapshot()->set_kind(name.kind);
    hold.mutable_snapshot()->set_chunk(name.chunk);
    hold.mutable_snapshot()->set_sequence(name.sequence);
    if (name.kind == pb::Snapshot::CHECKPOINT)
      hold.mutable_snapshot()->set_lineage(std::string(kPieceNameBytes, 'l'));
    return request;
  }

  void Upload(const Name& name, std::string_view letters) {
    for (size_t i = 0; i < letters.size(); ++i) {
      pb::StoreRequest hold = HoldOf(name);
      hold.mutable_holds(0)->set_first_piece(i);
      hold.mutable_holds(0)->set_names(std::string(kPieceNameBytes, letters[i]));
      pb::StoreRequest put;
      put.add_put()->set_name(Ask(name.batch, hold).missing());
      put.mutable_put(0)->set_bytes(std::string(5000, letters[i]));
      put.mutable_unsent()->set_kind(pb::Hold::RETURNED);
      put.mutable_unsent()->set_task(name.task);
      if (!put.put(0).name().empty()) Ask(name.batch, put);
    }
  }

  pb::StoreReply Complete(const Name& name, const std::string& letters) {
    pb::StoreRequest request = HoldOf(name);
    request.mutable_holds(0)->set_completes(true);
    pb::Snapshot& snapshot = *request.mutable_holds(0)->mutable_snapshot();
    snapshot.set_pieces(letters.size());
    if (!letters.empty()) snapshot.mutable_files()->set_name(letters);
    return Ask(name.batch, request);
  }

  pb::StoreReply Save(const Name& name, const std::string& letters) {
    Upload(name, letters);
    return Complete(name, letters);
  }

  std::string Listed(uint32_t batch = 1, bool fetches = false) {
    pb::StoreRequest request;
    request.mutable_snapshots()->set_fetches(fetches);
    const pb::StoreReply reply = Ask(batch, request);
    std::string text;
    for (const pb::Snapshot& each : reply.snapshots()) text += each.files().name() + " ";
    return text;
  }

  std::string Stored() {
    pb::StoreRequest request;
    for (const char letter : std::string("abcdef"))
      request.mutable_get()->append(kPieceNameBytes, letter);
    const pb::StoreReply reply = Ask(99, request);
    std::string letters;
    for (const pb::Piece& piece : reply.pieces()) letters += piece.bytes().substr(0, 1);
    return letters;
  }

  Rig rig_;
};

TEST_F(SnapshotsTest, ACheckpointCountsOnlyWhenItIsWhole) {  // R292
  Save({5, 1}, "ab");
  Upload({5, 2}, "ac");
  EXPECT_TRUE(Complete({5, 2}, "acd").is_incomplete());
  rig_.Restart();
  EXPECT_EQ(Listed(), "ab ");
  EXPECT_FALSE(Save({5, 2}, "acd").is_incomplete());
  EXPECT_EQ(Listed(), "acd ");
  EXPECT_EQ(Stored(), "acd");
}

TEST_F(SnapshotsTest, AnOldCopyCannotReplaceTheCheckpointOfALaterAttempt) {  // R292
  Upload({5, 9}, "a");
  Save({6, 1}, "b");
  rig_.Restart();
  EXPECT_TRUE(Complete({5, 9}, "a").is_outdated());
  EXPECT_TRUE(Save({5, 10}, "c").is_outdated());
  EXPECT_EQ(Listed(), "b ");
  EXPECT_EQ(Stored(), "b");
}

TEST_F(SnapshotsTest, ARetryTakesTheCheckpointOverAndItsSuccessEndsIt) {  // R293
  Save({5, 1}, "ab");
  CancelBatch(rig_, 1);
  Save({5, 2}, "ac");
  Save({5, 2, pb::Snapshot::CHECKPOINT, 2}, "ac");
  EXPECT_EQ(Listed(1) + "/ " + Listed(2), "/ ac ");
  RunBatch(rig_, 2);
  EXPECT_EQ(Listed(2) + Stored(), "");
}

TEST_F(SnapshotsTest, TakesAStoppedAttemptOnlyIfItsResultHasNotCounted) {  // R292
  const auto takes = [this](uint64_t task) {
    pb::StoreRequest request = HoldOf({5, UINT64_MAX, pb::Snapshot::OUTPUT, 1, task});
    request.mutable_holds(0)->set_completes(true);
    request.mutable_holds(0)->mutable_snapshot()->set_is_stopped(true);
    request.mutable_holds(0)->mutable_snapshot()->mutable_files()->set_name("x");
    return !Ask(1, request).is_outdated();
  };
  EXPECT_TRUE(takes(0));
  SayOks(rig_, 1, 2);
  rig_.Sync();
  CancelBatch(rig_, 1);
  SayOks(rig_, 1, 3);  // It is late.
  rig_.Sync();
  EXPECT_FALSE(takes(1));
  EXPECT_TRUE(takes(2));
  rig_.Restart();
  EXPECT_EQ(Listed(), "x x ");
}

TEST_F(SnapshotsTest, KeepsTheSetThatAReaderIsFetching) {  // R293
  Save({5, 1}, "a");
  Listed(1, /*fetches=*/true);
  Save({5, 2}, "b");
  Save({5, 3}, "c");
  EXPECT_EQ(Listed() + Stored(), "c ac");
  rig_.Tick(kReaderAsksWithin);
  Save({5, 4}, "d");
  EXPECT_EQ(Stored(), "d");
}

TEST_F(SnapshotsTest, KeepsTheLastOutputOfEachOfTheNewestAttempts) {  // R292
  Save({5, 1, pb::Snapshot::OUTPUT}, "a");
  Save({6, 1, pb::Snapshot::OUTPUT}, "b");
  Save({5, 3, pb::Snapshot::OUTPUT}, "c");
  EXPECT_TRUE(Save({5, 2, pb::Snapshot::OUTPUT}, "d").is_outdated());
  EXPECT_EQ(Listed(), "c b ");
  Save({6, 2, pb::Snapshot::OUTPUT}, "");
  EXPECT_EQ(Listed() + Stored(), "c c");
  for (uint64_t i = 0; i < kSavedOutputsPerTaskMax; ++i)
    Save({7 + i, 1, pb::Snapshot::OUTPUT}, "e");
  EXPECT_EQ(Stored(), "e");
}

TEST_F(SnapshotsTest, ListsManyTasksInPages) {  // R293
  for (uint64_t task = 0; task <= kSnapshotsPerReplyMax; ++task)
    Save({5, 1, pb::Snapshot::OUTPUT, 1, task}, "a");
  pb::StoreRequest request;
  request.mutable_snapshots();
  const pb::StoreReply reply = Ask(1, request);
  EXPECT_EQ(reply.snapshots_size(), kSnapshotsPerReplyMax);
  EXPECT_EQ(reply.next_task(), uint64_t{kSnapshotsPerReplyMax});
}

TEST_F(SnapshotsTest, AFullSinkDeletesOnlyTheUploadsOfDeadWorkers) {  // R292
  Save({5, 1}, "a");
  Upload({5, 2}, "b");
  CancelBatch(rig_, 1);
  ReadBatch(rig_, 1);
  rig_.Tick(Seconds(60));
  GiveRoom(rig_, 100);
  SayOks(rig_, 50, 1);
  rig_.Sync();
  EXPECT_EQ(Listed() + Stored(), "a a");
}

}  // namespace
}  // namespace fanmill
