// A reader continues at its place only if the ledger still has what it has read. R110
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sink/rig.h"

namespace fanmill {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

class LostPlaces : public testing::Test {
 protected:
  LostPlaces() { rig_.Join(); }

  void StoreOutput(uint64_t task, uint64_t chunk) {
    rig_.Say(Channel::kResults, Part(task, 0, "hello ", chunk));
    rig_.Say(Channel::kResults, Part(task, 1, "world", chunk));
    rig_.Say(Channel::kResults, WithLarge(task, 2, chunk));
    rig_.Sync();
  }

  pb::ReadReply Answer(const pb::Envelope& read) {
    rig_.Say(Channel::kFacts, read, 20);
    const std::vector<pb::ReadReply> replies = rig_.Replies();
    EXPECT_THAT(replies, SizeIs(1));
    return replies.empty() ? pb::ReadReply() : replies[0];
  }

  // Reads one page, and returns the request for the next one, as if an earlier sink had answered.
  pb::Envelope RequestAfterPage(uint64_t max_bytes) {
    const pb::ReadReply page = Answer(Read(0, 0, max_bytes));
    pb::Envelope read = Read(page.next());
    read.mutable_read_request()->set_epoch(1);
    read.mutable_read_request()->set_mark(page.mark());
    return read;
  }

  void ExpectLoss(const pb::Envelope& read) {
    const pb::ReadReply reply = Answer(read);
    EXPECT_EQ(reply.error_kind(), pb::CURSOR_LOST);
    EXPECT_THAT(reply.error(), HasSubstr("read the results from the start"));
    EXPECT_THAT(reply.rows(), IsEmpty());
  }

  Rig rig_;
};

TEST_F(LostPlaces, APlaceBeyondTheRecoveredRowsIsLost) {
  rig_.Say(Channel::kResults, Oks(0, 2));
  rig_.Sync();
  const pb::Envelope read = RequestAfterPage(0);
  rig_.RestartWithoutRows();
  rig_.Say(Channel::kResults, Oks(1, 1, ChunkId(2, 1)));
  rig_.Say(Channel::kResults, Oks(0, 1, ChunkId(2, 2)));
  rig_.Sync();
  ExpectLoss(read);
}

TEST_F(LostPlaces, AnOutputContinuesAfterTwoRestartsWithoutLoss) {
  StoreOutput(4, kChunk);
  const pb::Envelope read = RequestAfterPage(1);
  rig_.Restart();
  rig_.Restart();
  EXPECT_THAT(Jot(Answer(read)), ElementsAre("part 4 world", "task 4 ok"));
}

TEST_F(LostPlaces, AnOutputDoesNotContinueWithAnotherAttempt) {
  StoreOutput(4, kChunk);
  const pb::Envelope read = RequestAfterPage(1);
  rig_.RestartWithoutRows();
  StoreOutput(4, ChunkId(1, 2));
  rig_.Restart();
  ExpectLoss(read);
}

TEST_F(LostPlaces, AnOutputDoesNotContinueWithAnotherTask) {
  StoreOutput(4, kChunk);
  const pb::Envelope read = RequestAfterPage(1);
  rig_.RestartWithoutRows();
  StoreOutput(5, kChunk);
  rig_.Restart();
  ExpectLoss(read);
}

TEST_F(LostPlaces, AnOutputDoesNotContinueInALaterRow) {
  StoreOutput(4, kChunk);
  const pb::Envelope read = RequestAfterPage(1);
  rig_.RestartWithoutRows();
  rig_.Say(Channel::kResults, Oks(0, 1, ChunkId(1, 2)));
  StoreOutput(4, ChunkId(1, 3));
  rig_.Restart();
  ExpectLoss(read);
}

}  // namespace
}  // namespace fanmill
