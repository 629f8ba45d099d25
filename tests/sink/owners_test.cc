// The owners of batches in the sink: their rights, their reads, and the space that they leave.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sink/ended_batches.h"

namespace fanmill {
namespace {

using testing::Contains;
using testing::HasSubstr;
using testing::Not;

class Owners : public testing::Test {
 protected:
  // A name in capitals has the cluster's key, "lab" a worker's ticket, and any other a person's.
  void Send(const std::string& name, pb::Envelope envelope) {
    const bool has_ticket = !name.empty() && name[0] >= 'a';
    envelope.set_sender(has_ticket ? "ann" : name);  // A ticket overrides the claim.
    if (name == "lab") envelope.set_role(pb::WORKER);
    Wire wire{std::make_shared<const pb::Envelope>(std::move(envelope)), {}};
    const KeyRole role = name == "lab" ? KeyRole::kWorker : KeyRole::kPerson;
    if (has_ticket) wire.bearer = std::make_shared<const Bearer>(Bearer{name, role});
    rig_.Sent();
    rig_.Give({Channel::kFacts, name == "ann" ? 20u : 21u}, wire);
  }

  void SetUp() override {
    rig_.Join();
    GiveRoom(rig_, kAll);
  }

  // Returns the sink's reply to the ventilator.
  std::string Start(uint32_t batch, const std::string& owner) {
    pb::BatchFacts facts = About(batch);
    facts.set_started(true);
    facts.set_owner(owner);
    pb::Envelope request = Facts(facts);
    *request.mutable_facts_request()->mutable_shared() = shared_.Pack();
    rig_.Say(Channel::kFacts, request, 1);
    rig_.Sync();
    return rig_.Sent().back();
  }

  void Finish(uint32_t batch, const std::string& owner, size_t value_bytes = 10) {
    Start(batch, owner);
    RunBatch(rig_, batch, value_bytes);
  }

  std::string Prune(const std::string& name, uint32_t batch) {
    pb::Envelope envelope = FromClient();
    envelope.mutable_prune_request()->set_batch(batch);
    Send(name, envelope);
    std::string reply = rig_.Sent().back();
    rig_.Sync();
    return reply;
  }

  pb::ReadReply Reply(const std::string& name, const pb::Envelope& read = Read(0)) {
    Send(name, read);
    return rig_.Replies().at(0);
  }

  bool IsRead() {
    pb::Envelope read = Read(0);
    read.mutable_read_request()->set_only_ends(true);
    return Reply("", read).is_read();
  }

  pb::StoreReply AskStore(const std::string& name, const pb::StoreRequest& request,
                          uint32_t batch = kBatch) {
    pb::Envelope envelope = FromClient();
    *envelope.mutable_store_request() = request;
    envelope.mutable_store_request()->set_batch(batch);
    rig_.store_replies.clear();
    Send(name, envelope);
    rig_.Sync();
    return rig_.store_replies.at(0);
  }

  pb::StoreReply Upload(const std::string& name, pb::Hold::Kind kind, uint32_t batch = kBatch) {
    pb::StoreRequest request;
    request.add_holds()->set_kind(kind);
    request.mutable_holds(0)->set_names(piece_);
    request.mutable_holds(0)->set_is_task_known(true);
    AskStore(name, request, batch);
    request.Clear();
    request.add_put()->set_name(piece_);
    request.mutable_put(0)->set_bytes("bytes");
    request.mutable_unsent()->set_kind(kind);
    return AskStore(name, request, batch);
  }

  bool HasPiece(const std::string& name = "ROOT", uint32_t batch = kBatch) {
    pb::StoreRequest request;
    request.set_get(piece_);
    const pb::StoreReply reply = AskStore(name, request, batch);
    return !reply.pieces().empty() && reply.pieces(0).bytes() == "bytes";
  }

  // Returns true if the sink asks for the piece.
  bool HoldMisses(const std::string& name, uint32_t batch) {
    pb::StoreRequest request;
    request.add_holds()->set_names(piece_);
    request.mutable_holds(0)->set_is_task_known(true);
    return AskStore(name, request, batch).missing() == piece_;
  }

  void SendShared(uint64_t sequence) {
    pb::Envelope request = Facts(About());
    request.mutable_facts_request()->clear_batches();
    request.mutable_facts_request()->set_sequence(sequence);
    *request.mutable_facts_request()->mutable_shared() = shared_.Pack();
    rig_.Say(Channel::kFacts, request, 1);
    rig_.Sync();
  }

  bool Takes(uint32_t batch, size_t bytes) {
    const size_t rows = rig_.rows().size();
    SayOks(rig_, batch, 1, bytes);
    rig_.Sync();
    return rig_.rows().size() > rows;
  }

  Rig rig_;
  RangeSet shared_;  // as the ventilator reports them
  const std::string piece_ = std::string(kPieceNameBytes, 'p');
};

TEST_F(Owners, OnlyTheOwnerOrTheClusterKeyPrunes) {  // R230
  Finish(1, "ann");
  Finish(2, "ann");
  rig_.Restart();
  EXPECT_THAT(Prune("bob", 1), HasSubstr("batch 1 belongs to ann"));
  EXPECT_THAT(Prune("ann", 1), HasSubstr("bytes"));
  EXPECT_THAT(Prune("ROOT", 2), HasSubstr("bytes"));
  EXPECT_THAT(rig_.ledger().TakeNotices(),
              Contains("ROOT prunes the results of batch 2 (owner: ann)"));
  Prune("ann", 2);
  rig_.Restart();
  const pb::ReadReply reply = Reply("ann", Read(0, 0, 0, 2));
  EXPECT_THAT(reply.error(), HasSubstr("were deleted by ROOT (fanmill prune)"));
  EXPECT_EQ(reply.pruned_by(), "ROOT");
}

TEST_F(Owners, ACheckpointKeepsTheOwnerOfABatchThatNeverStarted) {  // R230
  LedgerOptions options;
  options.checkpoints.rows = 1;
  rig_ = Rig(options);
  rig_.Join();
  pb::BatchFacts facts = About();
  facts.set_cancelled(true);
  facts.set_owner("ann");
  rig_.Say(Channel::kFacts, Facts(facts), 1);
  rig_.Sync();
  ASSERT_FALSE(rig_.checkpoint.empty());
  rig_.Restart();
  EXPECT_THAT(Prune("ann", kBatch), HasSubstr("bytes"));
}

TEST_F(Owners, TheControllerNamesThoseOfOlderBatches) {  // R230, at the limit
  for (uint32_t batch = 1; batch <= kOwnersAskedMax + 1; ++batch) RunBatch(rig_, batch);
  rig_.Restart();
  EXPECT_THAT(Prune("ann", 2), HasSubstr("an unknown owner"));
  pb::Envelope envelope = NewEnvelope({pb::CONTROLLER, 1, kCluster});
  envelope.mutable_heartbeat_reply()->set_revision(kRevision);
  rig_.Say(Channel::kControl, envelope);
  rig_.Tick(Seconds(1));
  EXPECT_THAT(rig_.Sent(), Contains(HasSubstr("ownerless { step: 2 step: 1000 }")));
  pb::NamedBatches& owned = *envelope.mutable_heartbeat_reply()->add_owners();
  owned.set_name("ann");
  owned.mutable_batches()->add_step(2);
  owned.mutable_batches()->add_step(kOwnersAskedMax);
  rig_.Say(Channel::kControl, envelope);
  rig_.Tick(Seconds(1));
  EXPECT_THAT(rig_.Sent(), Contains(HasSubstr("ownerless { step: 1 step: 1 }")));
  EXPECT_THAT(Prune("ann", 2), HasSubstr("bytes"));
}

TEST_F(Owners, TheSinkListsTheEndedBatchesWithResults) {  // R233
  Finish(1, "ann");
  Finish(2, "ann");
  Start(3, "ann");
  Prune("ann", 1);
  pb::Envelope read = Read(0, 0, 0, UINT32_MAX);
  read.mutable_read_request()->set_wants_stored(true);
  EXPECT_THAT(Reply("bob", read).stored().step(), testing::ElementsAre(2, 1));
}

TEST_F(Owners, OnlyTheReadOfTheOwnerOrOfAnOlderClientCounts) {  // R230
  shared_.Add(kBatch);
  for (const char* reader : {"ann", ""}) {
    rig_.RestartWithoutRows();
    Finish(kBatch, "ann");
    EXPECT_TRUE(Reply("bob").has_closed());
    EXPECT_TRUE(Reply("ROOT").has_closed());
    EXPECT_FALSE(IsRead());
    Reply(reader);
    EXPECT_TRUE(IsRead());
  }
}

TEST_F(Owners, AnotherReaderNeitherFreesNorKeepsUsedOutputs) {  // R230
  shared_.Add(kBatch);
  Start(kBatch, "ann");
  Takes(kBatch, 50'000);
  GiveRoom(rig_, 100);
  pb::Envelope used = Read(Reply("bob", Releasing(Read(0))).next());
  used.mutable_read_request()->set_used(used.read_request().cursor());
  used.mutable_read_request()->set_awaits_below(2);
  Reply("bob", Releasing(used));
  Reply("ROOT", used);
  EXPECT_THAT(Start(kBatch, "ann"), Not(HasSubstr("awaits_below")));
  EXPECT_EQ(Reply("bob").rows_size(), 1);
  Reply("ann", used);
  Start(kBatch, "ann");
  EXPECT_TRUE(Reply("bob").has_gaps());
}

TEST_F(Owners, TheOwnerReleasesRowsThatItAskedForBeforeTheStart) {  // R230
  Send("ann", Releasing(Read(0, 1'000'000)));
  Start(kBatch, "ann");
  Takes(kBatch, 10);
  Reply("ann", Releasing(Read(rig_.Replies().at(0).next())));
  EXPECT_EQ(rig_.Count("released_rows"), 2u);
}

TEST_F(Owners, BeforeTheStartAPersonDropsOnlyOwnInputs) {  // R230
  EXPECT_EQ(Upload("ann", pb::Hold::COMMON).error(), "");
  EXPECT_NE(Upload("bob", pb::Hold::RETURNED).error(), "");
  pb::StoreRequest drop;
  drop.add_dropped();
  AskStore("bob", drop);
  AskStore("lab", drop);
  EXPECT_TRUE(HasPiece());
  AskStore("ann", drop);
  EXPECT_FALSE(HasPiece());
  Start(kBatch, "ann");
  EXPECT_THAT(Upload("bob", pb::Hold::COMMON).error(), HasSubstr("belongs to ann"));
  EXPECT_FALSE(HasPiece());
}

TEST_F(Owners, OnlyTheOwnerMarksFilesAsDelivered) {  // R230
  Start(kBatch, "ann");
  Upload("lab", pb::Hold::RETURNED);
  RunBatch(rig_, kBatch);
  Reply("ann");
  pb::StoreRequest all;
  all.set_is_delivered(true);
  pb::StoreRequest task;
  task.add_holds()->set_kind(pb::Hold::RETURNED);
  task.mutable_holds(0)->set_is_delivered(true);
  const size_t rows = rig_.rows().size();
  for (const char* name : {"ROOT", "bob", "lab"}) {
    EXPECT_FALSE(AskStore(name, all).has_ended());
    EXPECT_FALSE(AskStore(name, task).has_ended());
    task.set_release(true);  // The cluster's key could do that.
  }
  EXPECT_EQ(rig_.rows().size(), rows);
  EXPECT_FALSE(IsRead());
  AskStore("ann", all);
  EXPECT_TRUE(IsRead());
  AskStore("ann", task);
  EXPECT_FALSE(HasPiece());
}

TEST_F(Owners, AnotherPersonReadsOnlyWhileTheNewestListSharesTheBatch) {  // R296, R297
  Finish(kBatch, "ann");
  EXPECT_EQ(Reply("bob").error_kind(), pb::NOT_SHARED);
  EXPECT_THAT(Reply("bob").error(), HasSubstr("ask ann to run: fanmill share"));
  EXPECT_EQ(Reply("ROOT").rows_size(), 2);
  shared_.Add(kBatch);
  SendShared(100);
  EXPECT_EQ(Reply("bob").rows_size(), 2);
  shared_.Clear();
  SendShared(102);
  shared_.Add(kBatch);
  SendShared(101);
  EXPECT_EQ(Reply("bob").error_kind(), pb::NOT_SHARED);

  rig_.Restart();
  Send("bob", Read(0));
  EXPECT_TRUE(rig_.Replies().empty()) << "only the ventilator knows whether the batch is shared";
  EXPECT_EQ(Reply("ann").rows_size(), 2);
  SendShared(103);
  EXPECT_EQ(Reply("bob").rows_size(), 2);
}

TEST_F(Owners, AWaitingReaderGetsNoRowAfterTheBatchIsPrivateAgain) {  // R297
  shared_.Add(kBatch);
  Start(kBatch, "ann");
  Send("bob", Read(0, 1'000'000));
  shared_.Clear();
  SendShared(100);
  Takes(kBatch, 10);
  const pb::ReadReply reply = rig_.Replies().at(0);
  EXPECT_EQ(reply.error_kind(), pb::NOT_SHARED);
  EXPECT_EQ(reply.rows_size(), 0);
}

TEST_F(Owners, TheNameOfAPieceGivesAnotherPersonNothing) {  // R298
  constexpr uint32_t kOfBob = kBatch + 1;
  Start(kOfBob, "bob");
  EXPECT_TRUE(HoldMisses("bob", kOfBob));
  Start(kBatch, "ann");
  Upload("lab", pb::Hold::RETURNED);
  for (int start = 0; start < 2; ++start) {
    EXPECT_TRUE(HasPiece("ann") && HasPiece("lab"));
    EXPECT_FALSE(HoldMisses("ann", kOfBob + 1));
    EXPECT_TRUE(HoldMisses("bob", kOfBob));
    EXPECT_FALSE(HasPiece("bob") || HasPiece("bob", kOfBob) || HasPiece("bob", kOfBob + 1));
    EXPECT_FALSE(HasPiece("lab", kOfBob)) << "nor does a task of bob get it";
    rig_.Restart();
    SendShared(100);
  }
  shared_.Add(kBatch);
  SendShared(101);
  EXPECT_TRUE(HasPiece("bob"));
}

TEST_F(Owners, OnlyTheRightBytesProveThatAPersonHasAPiece) {  // R298
  LedgerOptions options;
  options.has_own_name = [](const pb::Piece& piece) { return piece.bytes() == "bytes"; };
  rig_ = Rig(options);
  rig_.Join();
  GiveRoom(rig_, kAll);
  constexpr uint32_t kOfBob = kBatch + 1;
  Start(kOfBob, "bob");
  pb::StoreRequest forged;
  forged.add_put()->set_name(piece_);
  forged.mutable_put(0)->set_bytes("wrong");
  for (const bool is_stored : {false, true}) {
    if (is_stored) Upload("ann", pb::Hold::COMMON);
    HoldMisses("bob", kOfBob);
    AskStore("bob", forged, kOfBob);
    EXPECT_TRUE(HoldMisses("bob", kOfBob));
  }
  Upload("bob", pb::Hold::COMMON, kOfBob);
  EXPECT_FALSE(HoldMisses("bob", kOfBob));
  rig_.Restart();
  EXPECT_TRUE(HasPiece("bob", kOfBob) && HasPiece("lab", kOfBob));
}

TEST_F(Owners, ALargeBatchLeavesTheLastTwentiethToOthers) {  // R231
  Finish(1, "bob");
  Start(2, "ann");
  Takes(2, 94'000);
  GiveRoom(rig_, 5'900);
  EXPECT_THAT(Start(2, "ann"),
              testing::AllOf(HasSubstr("lack_room: 2 yielding: 2"), HasSubstr("room_bytes: 5900"),
                             HasSubstr("kept for other owners")));
  EXPECT_TRUE(Takes(2, 10)) << "a result on its way still fits above the twentieth";
  EXPECT_THAT(rig_.Sent(), Contains(HasSubstr("yielding: 2")));
  EXPECT_FALSE(Takes(2, 1000));
  EXPECT_NE(Upload("lab", pb::Hold::RETURNED, 2).no_room(), "");
  EXPECT_THAT(Start(3, "ann"), HasSubstr("yielding: 3")) << "many small batches are a large one";
  GiveRoom(rig_, 4'000);
  EXPECT_THAT(Start(4, "bob"), Not(HasSubstr("lack_room")));
  EXPECT_TRUE(Takes(4, 100));
  EXPECT_EQ(Upload("lab", pb::Hold::RETURNED, 4).no_room(), "");
  EXPECT_FALSE(Takes(4, 2000));
  EXPECT_THAT(Start(4, "bob"), HasSubstr("yielding: 4"));
}

TEST_F(Owners, TheLastOneMayUseAllSpace) {  // R231
  Finish(1, "bob");
  Start(2, "ann");
  Takes(2, 90'000);
  GiveRoom(rig_, 9'000);
  EXPECT_FALSE(Takes(2, 8000));
  Prune("bob", 1);
  EXPECT_THAT(Start(2, "ann"), Not(HasSubstr("lack_room")));
  EXPECT_TRUE(Takes(2, 8000));
}

TEST_F(Owners, DisplacingTheResultsOfOthersDoesNotFreeTheirShare) {  // R231
  Finish(kBatch, "bob", 2000);
  Reply("bob");
  Start(4, "ann");
  Takes(4, 90'000);
  GiveRoom(rig_, 5'500);
  Start(4, "ann");
  EXPECT_EQ(Reply("bob").error_kind(), pb::DELETED);
  GiveRoom(rig_, 5'500);
  EXPECT_THAT(Start(4, "ann"), HasSubstr("yielding: 4"));
}

}  // namespace
}  // namespace fanmill
