// What clients bring in.
#include "lib/core/limits.h"
#include "tests/ventilator/rig.h"

namespace fanmill {
namespace {

pb::Appended Answer(Rig& rig) {
  const auto answers = rig.Sent(pb::Envelope::kAppended);
  return answers.empty() ? pb::Appended() : answers.back().appended();
}

TEST(Intake, GivesTheSameBatchForTheSameToken) {  // R80
  Rig rig;
  pb::Spec spec;
  spec.set_handler("noop");
  const uint32_t first = rig.Open(spec, 11);
  EXPECT_EQ(first, 1u);
  EXPECT_EQ(rig.Open(spec, 12), 2u);
  EXPECT_EQ(rig.Open(spec, 11), first);
}

TEST(Intake, AnswersOpenBatchOnlyOnceItIsDurable) {  // R80
  Rig rig;
  rig.durable_at_once = false;
  EXPECT_EQ(rig.Open(), 0u);
  rig.MakeDurable();
  EXPECT_EQ(rig.Sent(pb::Envelope::kBatchOpened).size(), 1u);
}

TEST(Intake, RefusesASpecThatCannotRunAndSaysWhy) {
  Rig rig;
  pb::Spec spec;
  EXPECT_EQ(rig.Open(spec, 1), 0u);
  spec.set_handler("noop");
  spec.set_retries(1001);
  rig.Say(rig.client, pb::CLIENT, 1, [&](pb::Envelope& e) {
    e.mutable_open_batch()->set_token_low(2);
    *e.mutable_open_batch()->mutable_spec() = spec;
  });
  const auto answers = rig.Sent(pb::Envelope::kBatchOpened);
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(answers[0].batch_opened().batch(), 0u);
  EXPECT_NE(answers[0].batch_opened().error().find("at most 1000 times"), std::string::npos);
  EXPECT_TRUE(rig.journal.empty());
}

std::string WhyRefused(Rig& rig, const pb::Spec& spec) {
  rig.Say(rig.client, pb::CLIENT, 1, [&](pb::Envelope& e) {
    e.mutable_open_batch()->set_token_low(3);
    *e.mutable_open_batch()->mutable_spec() = spec;
  });
  const auto answers = rig.Sent(pb::Envelope::kBatchOpened);
  return answers.empty() ? "" : answers.back().batch_opened().error();
}

TEST(Intake, RefusesNamesAndSpecsThatAreTooLongAndSaysSo) {
  Rig rig;
  pb::Spec fine;
  fine.set_handler(std::string(kNameBytesMax, 'h'));
  fine.set_name(std::string(kNameBytesMax, 'n'));
  fine.add_argv();
  while (fine.ByteSizeLong() < kSpecBytesMax) {
    fine.mutable_argv(0)->append(kSpecBytesMax - fine.ByteSizeLong(), 'x');
    if (fine.ByteSizeLong() > kSpecBytesMax) fine.mutable_argv(0)->resize(kSpecBytesMax - 600);
  }
  ASSERT_EQ(fine.ByteSizeLong(), kSpecBytesMax);
  pb::Spec spec = fine;
  spec.mutable_argv(0)->append("x");
  EXPECT_EQ(WhyRefused(rig, spec),
            "the batch was rejected: its command with the environment has 1048577 bytes (maximum "
            "1048576); put long content into a file that every worker can read");
  spec = fine;
  spec.mutable_name()->append("n");
  EXPECT_EQ(WhyRefused(rig, spec),
            "the batch was rejected: its name has 256 bytes (maximum 255); use a shorter one");
  spec = fine;
  spec.mutable_handler()->append("h");
  EXPECT_NE(WhyRefused(rig, spec).find("the name of its handler has 256 bytes"), std::string::npos);
  EXPECT_TRUE(rig.journal.empty());
  EXPECT_EQ(rig.Open(fine), 1u);
}

TEST(Intake, RefusesABatchOfAClusterThatIsShuttingDown) {
  Rig rig;
  rig.state.set_wish(pb::DRAIN);
  rig.Tell();
  pb::Spec spec;
  spec.set_handler("noop");
  EXPECT_EQ(WhyRefused(rig, spec), "the batch was rejected: the cluster is shutting down");
}

TEST(Intake, RefusesABatchAboveTheLimitOfLiveOnes) {
  DispatcherOptions options = RigOptions();
  options.batches_live_max = 2;
  Rig rig(options);
  rig.Tell();
  EXPECT_EQ(rig.Open(), 1u);
  EXPECT_EQ(rig.Open(), 2u);
  EXPECT_EQ(rig.Open(), 0u);
  rig.Close(1, true, 0);
  EXPECT_EQ(rig.Open(), 3u);
}

TEST(Intake, CountsATaskOnlyOnceItIsDurable) {  // R81
  Rig rig;
  const uint32_t batch = rig.Open();
  rig.durable_at_once = false;
  rig.Append(batch, 0, 10);
  rig.Append(batch, 0, 10);
  EXPECT_TRUE(rig.Sent(pb::Envelope::kAppended).empty());
  rig.MakeDurable();
  const auto answers = rig.Sent(pb::Envelope::kAppended);
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(answers[0].appended().tasks(), 10u);
}

// A started batch with a ready worker, and a task of it that the disk does not have yet.
uint32_t AppendOneUnwritten(Rig& rig) {
  rig.Tell();
  rig.Ready(1);
  const uint32_t batch = rig.Open();
  rig.StartBatch(batch);
  rig.Append(batch, 0, 1);
  EXPECT_EQ(rig.Chunks().size(), 1u);
  Answer(rig);
  rig.durable_at_once = false;
  rig.Append(batch, 1, 1);
  return batch;
}

TEST(Intake, HandsATaskOutBeforeItIsDurable) {  // R113
  Rig rig;
  const uint32_t batch = AppendOneUnwritten(rig);
  const std::vector<pb::TaskChunk> chunks = rig.Chunks();
  EXPECT_EQ(Rig::Tasks(chunks), std::vector<uint64_t>{1});
  EXPECT_TRUE(rig.Sent(pb::Envelope::kAppended).empty());
  rig.AckWhole({chunks.at(0).chunk()});
  EXPECT_EQ(rig.Progress(batch).ok(), 1u);
  EXPECT_EQ(rig.Progress(batch).tasks(), 2u);
  rig.MakeDurable();
  EXPECT_EQ(Answer(rig).tasks(), 2u);
  EXPECT_TRUE(rig.Chunks().empty());
}

TEST(Intake, StoresItsTasksBeforeAStopAndTakesNoMore) {  // R113
  Rig rig;
  const uint32_t batch = AppendOneUnwritten(rig);
  EXPECT_EQ(Rig::Tasks(rig.Chunks()), std::vector<uint64_t>{1});
  rig.Handle(PeerId{Channel::kPerson}, StopAsked{1});
  rig.Append(batch, 2, 1);
  EXPECT_TRUE(rig.Chunks().empty());
  rig.Pass(Seconds(60));
  EXPECT_FALSE(rig.dispatcher->Done());
  rig.MakeDurable();
  EXPECT_EQ(Answer(rig).tasks(), 2u);
  EXPECT_TRUE(rig.dispatcher->Done());
}

TEST(Intake, StopsWithoutItsTasksOnAFullDiskOrAfterASecondSignal) {  // R113
  for (const bool is_full : {false, true}) {
    Rig rig;
    AppendOneUnwritten(rig);
    rig.Handle(PeerId{Channel::kPerson}, StopAsked{1});
    EXPECT_FALSE(rig.dispatcher->Done());
    is_full ? rig.Handle(PeerId{Channel::kJournal}, JournalRoom{0})
            : rig.Handle(PeerId{Channel::kPerson}, StopAsked{2});
    EXPECT_TRUE(rig.dispatcher->Done());
  }
}

TEST(Intake, HandsOutOnlyWhatIsDurableWhereValuesMayChange) {  // R113
  DispatcherOptions options = RigOptions();
  options.values_may_change = true;
  Rig rig(options);
  AppendOneUnwritten(rig);
  EXPECT_TRUE(rig.Chunks().empty());
  rig.MakeDurable();
  EXPECT_EQ(Rig::Tasks(rig.Chunks()), std::vector<uint64_t>{1});
}

TEST(Intake, AnswersAnotherOffsetWithTheDurableCountAndChangesNothing) {  // R81
  Rig rig;
  const uint32_t batch = rig.Open();
  rig.Append(batch, 0, 10);
  const size_t rows = rig.journal.size();
  rig.Append(batch, 11, 5);
  EXPECT_EQ(Answer(rig).tasks(), 10u);
  rig.Append(batch, 0, 10);
  EXPECT_EQ(Answer(rig).tasks(), 10u);
  EXPECT_EQ(rig.journal.size(), rows);
}

TEST(Intake, CutsAnOverlap) {  // R81
  Rig rig;
  rig.Tell();
  const uint32_t batch = rig.Open("exec");
  rig.AppendPayloads(batch, 0, {"a", "bb"});
  rig.AppendPayloads(batch, 1, {"other", "ccc"});
  EXPECT_EQ(Answer(rig).tasks(), 3u);
  rig.Ready(1, 3);
  rig.StartBatch(batch);
  std::string payloads;
  for (const pb::TaskChunk& chunk : rig.Chunks()) payloads += chunk.payloads() + ",";
  EXPECT_EQ(payloads, "a,bb,ccc,");
}

TEST(Intake, SealsOnlyAtTheDurableCountAndAcceptsNothingAfter) {  // R83
  Rig rig;
  const uint32_t batch = rig.Open();
  rig.Append(batch, 0, 10);
  Answer(rig);
  rig.Seal(batch, 9);
  EXPECT_FALSE(Answer(rig).sealed());
  rig.durable_at_once = false;
  rig.Seal(batch, 10);
  rig.Append(batch, 10, 1);  // while the seal is on its way to the disk
  EXPECT_EQ(Answer(rig).tasks(), 10u);
  rig.Seal(batch, 10);  // is answered once, when it is durable
  EXPECT_TRUE(rig.Sent(pb::Envelope::kAppended).empty());
  rig.MakeDurable();
  EXPECT_TRUE(Answer(rig).sealed());
  rig.Append(batch, 10, 1);
  EXPECT_EQ(Answer(rig).tasks(), 10u);
  rig.Seal(batch, 10);  // R4
  EXPECT_TRUE(Answer(rig).sealed());
}

TEST(Intake, TellsThatThereIsNoRoomAndAgainWhenThereIs) {  // R82
  DispatcherOptions options = RigOptions();
  options.intake_bytes_max = 400'000;
  Rig rig(options);
  rig.Tell();
  rig.Ready(1, 1);
  const uint32_t batch = rig.Open("exec");
  rig.AppendPayloads(batch, 0, {std::string(150'000, 'x')});
  EXPECT_EQ(Answer(rig).room_bytes(), 0u);
  rig.AppendPayloads(batch, 1, {"more"});
  EXPECT_EQ(Answer(rig).tasks(), 1u);
  EXPECT_EQ(rig.Counted("R82"), 1u);
  rig.StartBatch(batch);
  const auto chunks = rig.Chunks();
  ASSERT_EQ(chunks.size(), 1u);
  EXPECT_TRUE(rig.Sent(pb::Envelope::kAppended).empty());
  rig.AckWhole({chunks[0].chunk()});  // its bytes are freed
  EXPECT_GT(Answer(rig).room_bytes(), 100'000u);
  rig.AppendPayloads(batch, 1, {"more"});
  EXPECT_EQ(Answer(rig).tasks(), 2u);
}

TEST(Intake, LeavesRoomForOthersThoughABatchFillsItsShareAndDoesNotMove) {  // R82
  DispatcherOptions options = RigOptions();
  options.intake_bytes_max = 400'000;
  options.intake_batch_bytes_min = 70'000;
  Rig rig(options);
  rig.Tell();
  rig.Ready(1, 1);
  pb::Spec spec;
  spec.set_handler("exec");
  spec.set_hold(true);
  const uint32_t held = rig.Open(spec);
  rig.AppendPayloads(held, 0, {std::string(130'000, 'x')});
  EXPECT_EQ(Answer(rig).room_bytes(), 200'000u - 130'008);  // its payload, and where that lies
  EXPECT_EQ(rig.Progress(held).waiting(), "");
  rig.AppendPayloads(held, 1, {std::string(10'000, 'x')});
  EXPECT_EQ(Answer(rig).room_bytes(), 0u);
  rig.AppendPayloads(held, 2, {"more"});
  EXPECT_EQ(Answer(rig).tasks(), 2u);
  EXPECT_EQ(
      rig.Progress(held).waiting(),
      "the submitter is waiting: tasks of this batch fill its share of the ventilator's memory "
      "(136 KiB)");
  // Others have room however many there are, and are told of more when they move.
  for (int i = 0; i < 10; ++i) {
    const uint32_t other = rig.Open("exec");
    rig.AppendPayloads(other, 0, {std::string(66'000, 'x')});
    EXPECT_EQ(Answer(rig).tasks(), 1u);
  }
  const uint32_t last = rig.Open("exec");
  rig.AppendPayloads(last, 0, {std::string(66'000, 'x')});
  EXPECT_EQ(Answer(rig).room_bytes(), 0u);
  rig.StartBatch(last);
  const auto chunks = rig.Chunks();
  ASSERT_EQ(chunks.size(), 1u);
  rig.AckWhole({chunks[0].chunk()});
  const auto told = rig.Sent(pb::Envelope::kAppended);
  ASSERT_EQ(told.size(), 1u);  // and not those who still wait
  EXPECT_EQ(told[0].appended().batch(), last);
  EXPECT_EQ(told[0].appended().room_bytes(), 70'000u);
}

TEST(Intake, AnswersWhoSaysAgainWhatWaitsForAFullDisk) {  // R82
  Rig rig;
  const uint32_t batch = rig.Open("exec");
  const auto say_twice = [&rig](const std::function<void()>& say) {
    rig.durable_at_once = false;
    say();
    rig.Handle(PeerId{Channel::kJournal}, JournalRoom{0});
    EXPECT_TRUE(rig.Sent(pb::Envelope::kAppended).empty());
    say();
    EXPECT_NE(Answer(rig).no_room().find("state directory is full"), std::string::npos);
    rig.Handle(PeerId{Channel::kJournal}, JournalRoom{1 << 20});
    rig.MakeDurable();
    return rig.Sent(pb::Envelope::kAppended).back().appended();
  };
  EXPECT_EQ(say_twice([&] { rig.AppendPayloads(batch, 0, {"one"}); }).tasks(), 1u);
  EXPECT_TRUE(say_twice([&] { rig.Seal(batch, 1); }).sealed());
}

TEST(Intake, SaysThatItsDiskIsFullAndGoesOnWhenItIsNot) {  // R82
  Rig rig;
  rig.Tell();
  const uint32_t batch = rig.Open("exec");
  rig.Handle(PeerId{Channel::kJournal}, JournalRoom{0});
  rig.AppendPayloads(batch, 0, {"one"});
  const pb::Appended answer = Answer(rig);
  EXPECT_EQ(answer.tasks(), 0u);
  EXPECT_NE(answer.no_room().find("state directory is full"), std::string::npos);
  EXPECT_NE(rig.Progress(batch).waiting().find("state directory is full"), std::string::npos);
  rig.Say(rig.client, pb::CLIENT, 1, [](pb::Envelope& e) {
    e.mutable_open_batch()->set_token_low(99);
    e.mutable_open_batch()->mutable_spec()->set_handler("exec");
  });
  const auto refused = rig.Sent(pb::Envelope::kBatchOpened);
  ASSERT_EQ(refused.size(), 1u);
  EXPECT_NE(refused[0].batch_opened().error().find("state directory is full"), std::string::npos);
  rig.Handle(PeerId{Channel::kJournal}, JournalRoom{1 << 20});
  EXPECT_GT(Answer(rig).room_bytes(), 0u) << "it need not ask";
  rig.AppendPayloads(batch, 0, {"one"});
  EXPECT_EQ(Answer(rig).tasks(), 1u);
}

TEST(Intake, HoldsDeclaredCostsAgainstABatchToo) {  // R82
  DispatcherOptions options = RigOptions();
  options.intake_bytes_max = 200'000;
  options.intake_batch_bytes_min = 0;
  Rig rig(options);
  const uint32_t batch = rig.Open("exec");
  std::vector<uint32_t> costs(10'000, 1);
  costs[0] = 2;
  rig.AppendCosts(batch, 0, costs);
  EXPECT_EQ(Answer(rig).room_bytes(), 0u);
  rig.AppendCosts(batch, 10'000, costs);
  EXPECT_EQ(Answer(rig).tasks(), 10'000u);
}

TEST(Intake, KeepsARangeAsARange) {
  Rig rig;
  rig.Tell();
  rig.Ready(1, 2);
  const uint32_t batch = rig.Open("exec");
  rig.Say(rig.client, pb::CLIENT, 1, [&](pb::Envelope& e) {
    e.mutable_append()->set_batch(batch);
    e.mutable_append()->set_count(100'000'000);
    e.mutable_append()->mutable_range()->set_start(10);
    e.mutable_append()->mutable_range()->set_step(2);
  });
  EXPECT_EQ(Answer(rig).tasks(), 100'000'000u);
  rig.StartBatch(batch);
  const auto chunks = rig.Chunks();
  ASSERT_EQ(chunks.size(), 2u);
  EXPECT_EQ(chunks[1].tasks().first(), 1u);
  EXPECT_EQ(chunks[1].range().start(), 10);
  EXPECT_EQ(chunks[1].range().step(), 2);
  EXPECT_TRUE(chunks[1].payloads().empty());
}

TEST(Intake, SaysThatAnUnknownOrCancelledBatchTakesNothing) {
  Rig rig;
  rig.Tell();
  rig.Append(44, 0, 1);
  EXPECT_NE(Answer(rig).error().find("no longer known"), std::string::npos);
  const uint32_t batch = rig.Open();
  rig.CancelBatch(batch);
  rig.Append(batch, 0, 1);
  EXPECT_NE(Answer(rig).error().find("cancelled"), std::string::npos);
  rig.Seal(batch, 0);
  EXPECT_NE(Answer(rig).error().find("cancelled"), std::string::npos);
}

TEST(Intake, DoesNothingBeforeTheManifestWasRead) {
  Dispatcher dispatcher(RigOptions());
  Outbox outbox;
  dispatcher.Start(Instant{}, outbox);
  outbox.Take();
  pb::Envelope envelope;
  envelope.mutable_open_batch()->set_token_low(1);
  envelope.mutable_open_batch()->mutable_spec()->set_handler("noop");
  dispatcher.Handle(Instant{}, PeerId{Channel::kIntake, 1},
                    Wire{std::make_shared<const pb::Envelope>(envelope), {}}, outbox);
  EXPECT_TRUE(outbox.empty());
}

TEST(Intake, AsksWhetherSubmittersOfOpenBatchesAreThereAndSaysWhoIsNot) {  // R112
  const Duration lease = RigOptions().lease;
  Rig rig;
  const uint32_t batch = rig.Open();
  rig.StartBatch(batch);
  const uint32_t sealed = rig.Batch(0);
  rig.Sent(pb::Envelope::kAppended);
  rig.Pass(lease);
  const auto asked = rig.Sent(pb::Envelope::kAppended);
  ASSERT_EQ(asked.size(), 1u) << "and nobody about batch " << sealed;
  EXPECT_EQ(asked[0].appended().batch(), batch);
  const std::string waits = "waiting for more tasks from the submitter";
  EXPECT_EQ(rig.Progress(batch).waiting(), waits);

  rig.Handle(PeerId{Channel::kNet}, Undeliverable{rig.client, true});
  EXPECT_EQ(rig.Progress(batch).waiting(),
            waits + ", which cannot be reached; if it has exited: fanmill cancel 1");
  rig.Pass(3 * lease);
  EXPECT_TRUE(rig.Sent(pb::Envelope::kAppended).empty());

  rig.Append(batch, 0, 0);
  EXPECT_EQ(rig.Progress(batch).waiting(), waits) << "it is back";
  rig.Sent(pb::Envelope::kAppended);
  rig.Pass(lease);
  EXPECT_EQ(rig.Sent(pb::Envelope::kAppended).size(), 1u);
}

TEST(Intake, RefusesARetryThatHasMissedAnotherOfItsFamily) {  // R190
  Rig rig;
  const uint32_t first = rig.Open();
  const uint32_t other = rig.Open();
  const auto retry = [&rig](uint64_t token, const std::vector<uint32_t>& relatives) {
    rig.Say(rig.client, pb::CLIENT, 1, [&](pb::Envelope& e) {
      pb::OpenBatch& open = *e.mutable_open_batch();
      open.set_token_low(token);
      open.mutable_spec()->set_handler("noop");
      open.mutable_spec()->set_retry_of(relatives[0]);
      open.mutable_relatives()->Assign(relatives.begin(), relatives.end());
    });
    const pb::BatchOpened opened = rig.Sent(pb::Envelope::kBatchOpened).at(0).batch_opened();
    return std::pair(opened.batch(), opened.newer_retry());
  };
  EXPECT_EQ(retry(1, {first}), std::pair(3u, 0u));
  EXPECT_EQ(retry(1, {first}), std::pair(3u, 0u)) << "a repeated message";
  EXPECT_EQ(retry(2, {first}), std::pair(0u, 3u));
  EXPECT_EQ(retry(3, {other}), std::pair(4u, 0u));
  EXPECT_EQ(retry(4, {3, first}), std::pair(5u, 0u));
  EXPECT_EQ(retry(5, {first, 3}), std::pair(0u, 5u));
}

TEST(Intake, CanReachNoSubmitterAfterARestartUntilItSpeaks) {  // R112
  Rig before;
  const uint32_t batch = before.Open();
  before.StartBatch(batch);
  DispatcherOptions options = RigOptions();
  options.epoch = kEpoch + 1;
  Rig rig(options, before.journal);
  rig.Tell();
  EXPECT_NE(rig.Progress(batch).waiting().find("cannot be reached"), std::string::npos);
  EXPECT_FALSE(rig.Progress(batch).passing());
  rig.Append(batch, 0, 0);
  EXPECT_EQ(rig.Progress(batch).waiting(), "waiting for more tasks from the submitter");
  EXPECT_TRUE(rig.Progress(batch).passing());
}

}  // namespace
}  // namespace fanmill
