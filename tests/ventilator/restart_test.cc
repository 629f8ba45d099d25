// A ventilator that starts with a manifest: what it knows, what it asks, what it leaves alone.
#include "tests/ventilator/rig.h"

namespace fanmill {
namespace {

// What the manifest holds after a first life in which 2 of 10 tasks were handed out.
struct FirstLife {
  FirstLife() {
    Rig rig;
    rig.Tell();
    rig.Ready(1, 2);
    batch = rig.Batch(10);
    chunks = rig.Chunks();
    rows = rig.journal;
  }
  uint32_t batch;
  std::vector<pb::TaskChunk> chunks;
  std::vector<JournalRow> rows;
};

DispatcherOptions SecondEpoch() {
  DispatcherOptions options = RigOptions();
  options.epoch = kEpoch + 1;
  return options;
}

pb::KnownFacts Answered(uint32_t batch, uint64_t through) {
  pb::KnownFacts known;
  known.set_batch(batch);
  known.set_answered_through(through);
  return known;
}

TEST(Restart, AsksTheSinkForEverythingBeforeItGrantsALane) {  // R56, R75
  const FirstLife first;
  Rig rig(SecondEpoch(), first.rows);
  rig.Tell();
  EXPECT_EQ(rig.Hello(2).lane(), 0u);
  rig.Pass(Millis(0));
  const pb::BatchFacts facts = rig.FactsOf(first.batch);
  ASSERT_EQ(facts.ask().step_size(), 2);
  EXPECT_EQ(facts.ask().step(0), 0u);
  EXPECT_EQ(facts.ask().step(1), 10u);
  pb::KnownFacts page = Answered(first.batch, 4);
  page.mutable_ok()->add_step(0);
  page.mutable_ok()->add_step(1);
  rig.Facts(page);
  EXPECT_EQ(rig.Hello(2).lane(), 0u);
  rig.Pass(Millis(0));
  EXPECT_EQ(rig.FactsOf(first.batch).ask().step(0), 4u);  // the next page
  rig.Facts(Answered(first.batch, 10));
  EXPECT_NE(rig.Hello(2).lane(), 0u);
  EXPECT_EQ(rig.Progress(first.batch).ok(), 1u);
}

// A close that came as an ack answers all that was asked of the batch.
TEST(Restart, GrantsLanesWhenAnAckSaysThatTheBatchAskedForIsClosed) {  // R56, R73
  const FirstLife first;
  Rig rig(SecondEpoch(), first.rows);
  rig.Tell();
  EXPECT_EQ(rig.Hello(2).lane(), 0u);
  pb::Ack ack;
  ack.add_closed()->set_batch(first.batch);
  rig.Ack(ack);
  EXPECT_NE(rig.Hello(2).lane(), 0u);
}

TEST(Restart, LeavesTasksBelowTheFrontierAloneForOneLease) {  // R56
  const FirstLife first;
  Rig rig(SecondEpoch(), first.rows);
  rig.Tell();
  rig.Facts(Answered(first.batch, 10));
  rig.Ready(2, 20);
  EXPECT_TRUE(rig.Chunks().empty());
  EXPECT_NE(rig.Progress(first.batch).waiting().find("restart"), std::string::npos);
  rig.worker_answers = true;
  rig.Pass(Millis(4900));
  EXPECT_TRUE(rig.Chunks().empty());
  rig.Pass(Millis(300));
  EXPECT_EQ(Rig::Tasks(rig.Chunks()).size(), 10u);
}

TEST(Restart, BehindADoorWaitsForFourLeasesAfterTheFirstWorker) {  // R56
  const FirstLife first;
  DispatcherOptions options = SecondEpoch();
  options.has_door = true;
  Rig rig(options, first.rows);
  rig.workers_before = {1, 2};
  rig.Tell();
  rig.Facts(Answered(first.batch, 10));
  rig.Pass(Seconds(100));
  rig.Ready(2, 20);
  rig.worker_answers = true;
  rig.Pass(Millis(19900));
  EXPECT_TRUE(rig.Chunks().empty());
  rig.Pass(Millis(300));
  EXPECT_EQ(Rig::Tasks(rig.Chunks()).size(), 10u);
}

TEST(Restart, WaitsNoLongerThanForTheWorkersThatMayHoldThem) {  // R56
  const FirstLife first;
  Rig rig(SecondEpoch(), first.rows);
  rig.workers_before = {1, 2, 3};
  rig.Tell();
  rig.Facts(Answered(first.batch, 10));
  rig.Ready(1, 20);
  rig.Hello(2);
  rig.Pass(Millis(0));
  EXPECT_TRUE(rig.Chunks().empty());
  rig.FromWorker(3, [](pb::Envelope& e) { e.mutable_death_report(); });
  EXPECT_EQ(Rig::Tasks(rig.Chunks()).size(), 10u);
}

TEST(Restart, WaitsForNobodyWhereAllWorkersAreNew) {  // R56
  const FirstLife first;
  DispatcherOptions options = SecondEpoch();
  options.workers_are_new = true;
  Rig rig(options, first.rows);
  rig.Tell();
  rig.Facts(Answered(first.batch, 10));
  rig.Ready(2, 20);
  rig.Pass(Millis(0));
  EXPECT_EQ(Rig::Tasks(rig.Chunks()).size(), 10u);
}

TEST(Restart, HandsOutAtOnceWhatIsAboveTheFrontier) {  // R56
  const FirstLife first;
  Rig rig(SecondEpoch());
  rig.Tell();
  rig.Ready(1, 2);
  const uint32_t batch = rig.Open();
  rig.Append(batch, 0, 4000);
  rig.StartBatch(batch);
  const std::vector<JournalRow> rows = rig.journal;
  Rig second(SecondEpoch(), rows);
  second.Tell();
  second.Facts(Answered(batch, 4000));
  second.Ready(2, 2);
  const auto chunks = second.Chunks();
  ASSERT_EQ(chunks.size(), 2u);
  EXPECT_GE(chunks[0].tasks().first(), 1000u);
}

// A chunk of the first epoch that a worker brings back.
pb::HeldChunk HeldOf(uint32_t batch, uint64_t first, uint64_t count) {
  pb::HeldChunk held;
  held.set_chunk(ChunkId(kEpoch, 77));
  held.set_batch(batch);
  held.mutable_tasks()->set_first(first);
  held.mutable_tasks()->set_count(count);
  return held;
}

// It ran, its result is with the sink, and the manifest never had it.
TEST(Restart, RunsATaskAgainThatItLostBeforeItWasDurable) {  // R113
  Rig first;
  const uint32_t batch = first.Open();
  first.Append(batch, 0, 1);
  first.StartBatch(batch);
  Rig rig(SecondEpoch(), first.journal);
  rig.state = first.state;
  rig.Tell();
  pb::KnownFacts known = Answered(batch, 1);
  known.mutable_ok()->add_step(0);
  known.mutable_ok()->add_step(1);
  rig.Facts(known);
  const pb::HeldChunk held = HeldOf(batch, 1, 1);
  const pb::LeaseGrant grant = rig.Hello(1, 1, {held});
  EXPECT_EQ(grant.verdicts(0).kind(), pb::DROP);
  rig.Echo(grant.lane());
  rig.Append(batch, 1, 1);
  EXPECT_EQ(Rig::Tasks(rig.Chunks()), std::vector<uint64_t>{1});
}

// Of the five tasks that a worker holds the manifest has two, and another worker is idle.
TEST(Restart, KnowsNothingOfTasksThatItLostAndAWorkerHolds) {  // R113
  Rig first;
  const uint32_t batch = first.Open();
  first.Append(batch, 0, 5);
  first.StartBatch(batch);
  Rig rig(SecondEpoch(), first.journal);
  rig.state = first.state;
  rig.Tell();
  pb::KnownFacts known = Answered(batch, 5);
  known.mutable_ok()->add_step(0);
  known.mutable_ok()->add_step(3);
  rig.Facts(known);
  const pb::HeldChunk held = HeldOf(batch, 3, 5);
  const pb::LeaseGrant grant = rig.Hello(1, 1, {held});
  EXPECT_EQ(grant.verdicts(0).kind(), pb::ADOPT);
  rig.Echo(grant.lane());
  rig.Ready(2);
  rig.Pass(Millis(20));
  EXPECT_EQ(rig.Sent(pb::Envelope::kRecall).size(), 1u);
  rig.Report(1, [&](pb::LeaseReport& report) {
    report.add_held()->set_chunk(held.chunk());
    report.mutable_held(0)->set_finished(true);
  });
  rig.Pass(Millis(1100));
  const pb::BatchFacts facts = rig.FactsOf(batch);
  ASSERT_EQ(facts.ask().step_size(), 2);
  EXPECT_EQ(facts.ask().step(0), 3u);
  EXPECT_EQ(facts.ask().step(1), 2u);
}

TEST(Restart, WaitsNoMoreForWhatAWorkerBringsBack) {  // R56, R39
  const FirstLife first;
  Rig rig(SecondEpoch(), first.rows);
  rig.Tell();
  rig.Facts(Answered(first.batch, 10));
  pb::HeldChunk held;
  held.set_chunk(first.chunks[0].chunk());
  held.set_batch(first.batch);
  *held.mutable_tasks() = first.chunks[0].tasks();
  const pb::LeaseGrant grant = rig.Hello(1, 1, {held});
  EXPECT_EQ(grant.verdicts(0).kind(), pb::ADOPT);
  rig.Echo(grant.lane());
  rig.AckWhole({first.chunks[0].chunk()});
  EXPECT_EQ(rig.Progress(first.batch).ok(), 1u);
  rig.worker_answers = true;
  rig.Pass(Millis(5200));
  EXPECT_EQ(rig.Counted("redelivered"), 9u);
}

TEST(Restart, KnowsTokensStartsSealsAndEnds) {  // R80, R83, R91
  const FirstLife first;
  Rig rig(SecondEpoch(), first.rows);
  rig.Tell();
  pb::Spec spec;
  spec.set_handler("noop");
  EXPECT_EQ(rig.Open(spec, 1), first.batch);
  EXPECT_EQ(rig.Open(spec, 2), first.batch + 1);
  const pb::BatchProgress progress = rig.Progress(first.batch);
  EXPECT_TRUE(progress.started());
  EXPECT_TRUE(progress.sealed());
  EXPECT_EQ(progress.tasks(), 10u);
  rig.Close(first.batch, false, 10);
  Rig third(SecondEpoch(), rig.journal);
  third.Tell();
  EXPECT_TRUE(third.Progress(first.batch).closed());
}

TEST(Restart, CountsFailedAttemptsOfEarlierEpochs) {  // R75, R62
  const FirstLife first;
  Rig rig(SecondEpoch(), first.rows);
  rig.Tell();
  pb::KnownFacts known = Answered(first.batch, 10);
  *known.add_attempts() = Rig::Failure(first.chunks[0], 0, 0);
  rig.Facts(known);  // no retries: its end is asked for at once
  rig.Pass(Millis(20));
  EXPECT_EQ(rig.FactsOf(first.batch).finalise_size(), 1);
}

TEST(Restart, CountsAttemptsOn) {  // R75
  Rig first;
  first.Tell();
  first.Ready(1, 1);
  const uint32_t batch = first.Batch(1, "exec", 3);
  const pb::TaskChunk chunk = first.Chunks().at(0);
  DispatcherOptions options = SecondEpoch();
  options.workers_are_new = true;
  Rig rig(options, first.journal);
  rig.state = first.state;
  rig.Tell();
  pb::KnownFacts known = Answered(batch, 1);
  *known.add_attempts() = Rig::Failure(chunk, 0, 0);
  rig.Facts(known);
  rig.Ready(1, 1);
  rig.Pass(Seconds(1));
  EXPECT_EQ(rig.Chunks().at(0).attempt(0), 2u);
}

TEST(Restart, SkipsRowsThatAreNone) {
  FirstLife first;
  first.rows.push_back({first.rows.size() + 1, 0, false, Frame::Own("\xff\xff")});
  Rig rig(SecondEpoch(), first.rows);
  EXPECT_EQ(rig.Counted("bad_row"), 1u);
}

// Its submitter was told that they are durable, so a batch must not end without them; nor wait for
// them for ever.
TEST(Restart, GivesABatchUpThatLacksTasks) {  // R96
  Rig first;
  const uint32_t whole = first.Batch(10);
  const uint32_t damaged = first.Open();
  first.Append(damaged, 0, 10);
  first.Append(damaged, 10, 10);
  first.Append(damaged, 20, 10);
  first.Seal(damaged, 30);
  for (const uint64_t lost : {0u, 10u, 20u}) {
    std::vector<JournalRow> rows = first.journal;
    std::erase_if(rows, [&](const JournalRow& row) {
      pb::ManifestRecord record;
      EXPECT_TRUE(record.ParseFromArray(row.bytes.bytes.data(), row.bytes.bytes.size()));
      return record.has_appended() && record.batch() == damaged &&
             record.appended().first() == lost;
    });
    ASSERT_EQ(rows.size() + 1, first.journal.size());
    Rig rig(SecondEpoch(), rows);
    EXPECT_EQ(rig.Counted("R96"), 1u);
    rig.Tell();
    EXPECT_EQ(rig.Progress(whole).tasks(), 10u);
    EXPECT_EQ(rig.Progress(damaged).batch(), 0u) << "the controller hears of it no more";
  }
}

TEST(Restart, GivesABatchUpWhoseSealIsDamaged) {  // R96
  Rig first;
  const uint32_t batch = first.Batch(10);
  for (const bool sealed : {false, true}) {
    std::vector<JournalRow> rows = first.journal;
    const auto damaged = std::ranges::find_if(rows, [&](const JournalRow& row) {
      pb::ManifestRecord record;
      EXPECT_TRUE(record.ParseFromArray(row.bytes.bytes.data(), row.bytes.bytes.size()));
      return sealed ? record.has_started() : record.has_sealed();
    });
    ASSERT_NE(damaged, rows.end());
    damaged->bytes = Frame::Own("");
    Rig rig(SecondEpoch(), rows);
    EXPECT_EQ(rig.Counted("R96"), sealed ? 0u : 1u);
    rig.Tell();
    EXPECT_EQ(rig.Progress(batch).tasks(), sealed ? 10u : 0u);
  }
}

// What is gone may have been tasks of any batch that was not sealed, or its seal.
TEST(Restart, GivesUpWhatWasNotSealedWhenTheManifestLostItsEnd) {  // R96
  Rig first;
  const uint32_t sealed = first.Batch(10);
  const uint32_t open = first.Open();
  first.Append(open, 0, 10);
  for (const bool lost_end : {false, true}) {
    Rig rig(SecondEpoch(), first.journal, lost_end);
    rig.Tell();
    EXPECT_EQ(rig.Progress(sealed).tasks(), 10u);
    EXPECT_EQ(rig.Progress(open).tasks(), lost_end ? 0u : 10u);
    const bool forgotten = std::ranges::any_of(rig.sent, [&](const Outgoing& outgoing) {
      const auto* forget = std::get_if<JournalForget>(&outgoing.message);
      return forget != nullptr && forget->batch == open;
    });
    EXPECT_EQ(forgotten, lost_end) << "the next start may not be told of the loss";
  }
}

// ---- Bytes of tasks -----------------------------------------------------------------------------

// A manifest of eight rows with two payloads each.
struct WithPayloads {
  WithPayloads() {
    Rig rig;
    rig.Tell();
    pb::Spec spec;
    spec.set_handler("exec");
    batch = rig.Open(spec);
    for (uint64_t first = 0; first < 16; first += 2) {
      rig.AppendPayloads(batch, first, {"p" + std::to_string(first), "q" + std::to_string(first)});
    }
    rig.StartBatch(batch);
    rows = rig.journal;
  }
  uint32_t batch;
  std::vector<JournalRow> rows;
};

// Tasks [0, 5) and [10, 13) are done.
pb::KnownFacts SomeDone(uint32_t batch) {
  pb::KnownFacts known = Answered(batch, 16);
  for (const uint64_t step : {0, 5, 5, 3}) known.mutable_ok()->add_step(step);
  return known;
}

TEST(Restart, BringsBackTheBytesOfTasksThatAreNotDoneAndNoOthers) {  // R56
  const WithPayloads first;
  Rig rig(SecondEpoch(), first.rows);
  rig.Tell();
  EXPECT_EQ(rig.rows_read, 0u) << "what is needed is not known before the sink has answered";
  rig.Facts(SomeDone(first.batch));
  EXPECT_LE(rig.rows_read, 8u);
  rig.worker_answers = true;
  rig.Ready(2, 20);
  rig.Pass(Seconds(6));
  std::map<uint64_t, std::string> payloads;
  for (const pb::TaskChunk& chunk : rig.Chunks()) {
    size_t at = 0;
    ForEachTask(chunk.tasks(), [&](uint64_t index, uint64_t task) {
      const uint32_t size = chunk.payload_size(static_cast<int>(index));
      payloads[task] = chunk.payloads().substr(at, size);
      at += size;
    });
  }
  ASSERT_EQ(payloads.size(), 8u);
  for (const auto& [task, payload] : payloads) {
    EXPECT_EQ(payload, (task % 2 == 0 ? "p" : "q") + std::to_string(task / 2 * 2));
  }
}

TEST(Restart, HandsOutNothingBeforeTheBytesAreThere) {  // R56
  const WithPayloads first;
  Rig rig(SecondEpoch(), first.rows);
  rig.reads_at_once = false;
  rig.worker_answers = true;
  rig.Tell();
  rig.Facts(SomeDone(first.batch));
  ASSERT_EQ(rig.reads.size(), 1u) << "one at a time";
  rig.Ready(2, 20);
  rig.Pass(Seconds(6));
  EXPECT_EQ(rig.Chunks().size(), 0u);
  rig.AnswerReads();
  EXPECT_GT(rig.Chunks().size(), 0u);
}

TEST(Restart, BeginsAgainWhenARowThatItNeedsIsGone) {
  const WithPayloads first;
  Rig rig(SecondEpoch(), first.rows);
  rig.reads_at_once = false;
  rig.Tell();
  rig.Facts(SomeDone(first.batch));
  ASSERT_EQ(rig.reads.size(), 1u);
  rig.Handle(PeerId{Channel::kJournal}, JournalRows{rig.reads[0].token, {}, 99});
  EXPECT_TRUE(rig.dispatcher->Done());
  EXPECT_EQ(rig.dispatcher->ExitCode(), kBeginAgain);
}

TEST(Restart, ReadsNothingAgainForABatchThatIsDone) {
  const WithPayloads first;
  Rig rig(SecondEpoch(), first.rows);
  rig.Tell();
  pb::KnownFacts known = Answered(first.batch, 16);
  known.mutable_ok()->add_step(0);
  known.mutable_ok()->add_step(16);
  rig.Facts(known);
  EXPECT_EQ(rig.rows_read, 0u);
  EXPECT_NE(rig.Hello(2).lane(), 0u);
}

}  // namespace
}  // namespace fanmill
