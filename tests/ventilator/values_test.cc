// Input values: how clients read them, and how long they stay.
#include "tests/ventilator/rig.h"

namespace fanmill {
namespace {

using BatchIds = std::vector<uint32_t>;

void AskValues(Rig& rig, uint32_t batch, uint64_t cursor = 0, uint64_t client = 9) {
  rig.Say(PeerId{Channel::kIntake, client}, pb::CLIENT, 1, [&](pb::Envelope& e) {
    e.mutable_values_request()->set_batch(batch);
    e.mutable_values_request()->set_cursor(cursor);
  });
}

// Reads as far as there is something, and returns it as text.
std::string ValuesText(Rig& rig, uint32_t batch) {
  std::string text;
  for (uint64_t cursor = 0;;) {
    AskValues(rig, batch, cursor);
    const pb::ValuesReply reply = rig.Sent(pb::Envelope::kValuesReply).at(0).values_reply();
    if (!reply.error().empty()) return pb::ReadError_Name(reply.error_kind());
    text += reply.spec().handler();
    for (const pb::AppendTasks& append : reply.tasks()) text += " " + append.payloads();
    if (reply.last()) return text + ".";
    if (std::exchange(cursor, reply.next()) == reply.next()) return text;
  }
}

void EndAndReport(Rig& rig, uint32_t batch, const std::string& value) {
  rig.AppendPayloads(batch, 0, {value});
  rig.Seal(batch, 1);
  rig.Close(batch, false, 1);
  rig.state.set_batches_through(std::max(batch, rig.state.batches_through()));
  rig.Tell();
}

BatchIds DeletedBatches(const Rig& rig) {
  BatchIds batches;
  for (const Outgoing& outgoing : rig.sent) {
    const auto* forget = std::get_if<JournalForget>(&outgoing.message);
    if (forget != nullptr && forget->batch != 0) batches.push_back(forget->batch);
  }
  return batches;
}

void HearResultsDeleted(Rig& rig, uint64_t first, uint64_t count) {
  rig.Say(PeerId{Channel::kFacts}, pb::SINK, 1, [&](pb::Envelope& e) {
    for (const uint64_t step : {first, count})
      e.mutable_facts_reply()->mutable_deleted()->add_step(step);
  });
}

TEST(Values, AreReadInOrderWhileTheBatchGrows) {  // R134
  Rig rig;
  const uint32_t batch = rig.Open();
  rig.AppendPayloads(batch, 0, {"a", "b"});
  EndAndReport(rig, rig.Open(), "other");
  rig.AppendPayloads(batch, 1, {"b", "c"});
  EXPECT_EQ(ValuesText(rig, batch), "noop ab c");
  rig.Seal(batch, 3);
  EXPECT_EQ(ValuesText(rig, batch), "noop ab c.");
  rig.journal[1].bytes = {};
  EXPECT_EQ(ValuesText(rig, batch), "noop c.") << "a damaged row leaves a gap";
  EXPECT_EQ(ValuesText(rig, 0), "UNKNOWN_BATCH");
  EXPECT_EQ(ValuesText(rig, 3), "UNKNOWN_BATCH");
}

TEST(Values, AreReadForALimitedNumberOfClientsAtATime) {  // R134
  Rig rig;
  const uint32_t batch = rig.Open();
  rig.reads_at_once = false;
  AskValues(rig, batch, 0, 0);
  AskValues(rig, batch, 0, 0);
  EXPECT_EQ(rig.reads.size(), 1u);
  for (uint64_t client = 1; client <= ventilator::kValueReadsMax; ++client)
    AskValues(rig, batch, 0, client);
  rig.AnswerReads();
  EXPECT_EQ(rig.Sent(pb::Envelope::kValuesReply).size(), ventilator::kValueReadsMax);
}

TEST(Values, StayThroughARestartUntilTheResultsAreDeleted) {  // R135
  Rig first;
  for (const char* value : {"a", "b"}) EndAndReport(first, first.Open(), value);
  first.Open();
  Rig rig(RigOptions(), first.journal);
  rig.state = first.state;
  rig.Tell();
  rig.Pass(Millis(0));
  EXPECT_EQ(rig.journal.size(), first.journal.size()) << "nothing is settled twice";
  pb::Ranges asked;
  for (const pb::Envelope& sent : rig.Sent(pb::Envelope::kFactsRequest)) {
    asked.MergeFrom(sent.facts_request().ended());
  }
  EXPECT_EQ(BatchIds(asked.step().begin(), asked.step().end()), (BatchIds{1, 2}));
  HearResultsDeleted(rig, 2, 2);
  HearResultsDeleted(rig, 2, 2);
  EXPECT_EQ(DeletedBatches(rig), BatchIds{2}) << "batch 3 is live";
  EXPECT_EQ(ValuesText(rig, 1), "noop a.");
  EXPECT_EQ(ValuesText(rig, 2), "DELETED");
}

TEST(Values, StayWhileAnUnfinishedBatchFollowsTheirTasks) {  // R135, R170
  Rig rig;
  EndAndReport(rig, rig.Open(), "a");
  pb::Spec spec;
  spec.set_handler("noop");
  spec.mutable_order()->set_after_each(1);
  const uint32_t follower = rig.Open(spec);
  HearResultsDeleted(rig, 1, 1);
  EXPECT_EQ(DeletedBatches(rig), BatchIds{});
  EndAndReport(rig, follower, "b");
  HearResultsDeleted(rig, 1, 1);
  EXPECT_EQ(DeletedBatches(rig), BatchIds{1});
}

TEST(Values, OfTheLargestBatchesMakeRoomOnAFullDisk) {  // R135
  Rig rig;
  for (const size_t bytes : {10, 800'000, 1'000'000, 900'000})
    EndAndReport(rig, rig.Open(), std::string(bytes, 'x'));
  const auto deleted_with = [&rig](uint64_t room) {
    rig.Handle(PeerId{Channel::kJournal}, JournalRoom{room});
    rig.TickAt(rig.now + RigOptions().values_every);
    return DeletedBatches(rig);
  };
  EXPECT_EQ(deleted_with(3'000'000), BatchIds{});
  EXPECT_EQ(deleted_with(1'000'000), BatchIds{3});
  EXPECT_EQ(deleted_with(0), (BatchIds{3, 4}));
  EXPECT_EQ(deleted_with(0), (BatchIds{3, 4}));
}

TEST(Values, BeforeTheOldestLiveBatchAreNotReadAtARestart) {  // R80, R135
  DispatcherOptions options = RigOptions();
  options.checkpoint_bytes = 1;
  Rig first(options);
  EndAndReport(first, first.Open(), "a");
  const uint32_t overlapping = first.Open();
  const uint64_t before_live = first.journal.size();
  first.AppendPayloads(first.Open(), 0, {"live"});
  EndAndReport(first, overlapping, "b");
  JournalCheckpoint newest{};
  for (const Outgoing& outgoing : first.sent) {
    if (const auto* piece = std::get_if<JournalCheckpoint>(&outgoing.message)) newest = *piece;
  }
  ASSERT_EQ(newest.through, before_live);

  Rig rig(options, first.journal, false, &newest);
  rig.Tell();
  EXPECT_EQ(rig.Counted("bad_row"), 0u);
  EXPECT_EQ(ValuesText(rig, 1), "noop a.");
  EXPECT_EQ(ValuesText(rig, 2), "noop b.");
  EXPECT_EQ(rig.Progress(3).tasks(), 1u);
  for (uint32_t batch = 1; batch <= 4; ++batch) EXPECT_EQ(rig.Open(), batch) << "by its token";
}

TEST(Values, AreAllReadAgainIfTheCheckpointIsUnreadable) {  // R111
  const JournalCheckpoint garbage{0, 0, 1, Frame::Own("\xff")};
  const Rig rig(RigOptions(), {}, false, &garbage);
  EXPECT_TRUE(rig.dispatcher->Done());
  EXPECT_EQ(rig.dispatcher->ExitCode(), kBeginAgain);
}

}  // namespace
}  // namespace fanmill
