// Tasks that need CPUs, memory, items, tags or time, and batches with a limit. R163, R164, R168
#include <string>
#include <vector>

#include "tests/ventilator/played_cluster.h"

namespace fanmill {
namespace {

using WithNeeds = PlayedCluster;

// Returns the causes of a reply as "UNFIT gpu 1".
std::string CausesText(const pb::LeaseReply& reply) {
  std::string text;
  for (const pb::IdleCause& cause : reply.idle()) {
    RangeSet batches;
    EXPECT_TRUE(RangeSet::Unpack(cause.batches(), UINT32_MAX, &batches));
    text += pb::IdleCause::Kind_Name(cause.kind()) + " " + cause.scarce() + " " +
            std::to_string(batches.ranges().begin()->first) + ";";
  }
  return text;
}

TEST_F(WithNeeds, ALimitHoldsOnAllWorkersTogether) {  // R163
  AddWorkers(3, {});
  const Played& limited = Submit(200, Millis(1), {.max_running = 5});
  EXPECT_EQ(CausesText(rig().Reply()), "LIMITED  1;");  // R171
  EXPECT_EQ(rig().Progress(limited.id).startable(), 0U);
  Play(Millis(40));
  EXPECT_EQ(limited.most_running, 5U);
  EXPECT_EQ(limited.ended, 200U);
}

TEST_F(WithNeeds, TheScarcestResourceDecidesHowManyTasksRun) {  // R164
  AddWorkers(1, {.slots = 8, .memory_bytes = 10 * kGiB, .gpus = 2});
  const struct {
    BatchTerms terms;
    uint64_t places;
    std::string scarce;
  } cases[] = {
      {{.cpus = 3}, 2, "cpus"}, {{.memory_bytes = 3 * kGiB}, 3, "memory"}, {{.gpus = 1}, 2, "gpu"}};
  for (const auto& [terms, places, scarce] : cases) {
    const Played& batch = Submit(12, Seconds(1), terms);
    EXPECT_EQ(CausesText(rig().Reply()), "UNFIT " + scarce + " " + std::to_string(batch.id) + ";");
    EXPECT_EQ(rig().Progress(batch.id).scarce(), scarce);
    EXPECT_EQ(rig().Progress(batch.id).places(), places);
    Play(Seconds(7));
    EXPECT_EQ(batch.ended, 12U);
    EXPECT_EQ(batch.most_running, places);
  }
}

TEST_F(WithNeeds, ATagKeepsTasksOnItsWorkers) {
  AddWorkers(1, {});
  AddWorkers(1, {.tag = "ssd"});
  const Played& batch = Submit(20, Seconds(1), {.on = "ssd"});
  Play(Seconds(5));
  EXPECT_EQ(batch.ended, 20U);
  EXPECT_EQ(batch.most_running, 4U);
}

TEST_F(WithNeeds, ATaskAsWideAsTheClusterGetsHalfOfItsTime) {
  AddWorkers(1, {});
  const Played& stream = Submit(kEndless, Millis(40), {.owner = "alice"});
  const Played& wide = Submit(kEndless, Seconds(10), {.owner = "bob", .cpus = 4});
  Play(Seconds(200));
  EXPECT_NEAR(SecondsRun(stream), 400, 45);
  EXPECT_NEAR(SecondsRun(wide), 400, 45);
}

TEST_F(WithNeeds, OneWideTaskEmptiesOnlyOneWorker) {
  AddWorkers(4, {});
  const Played& narrow = Submit(kEndless, Millis(1500));
  Play(Millis(100));
  const Played& wide = Submit(1, Seconds(10), {.cpus = 4});
  Play(Millis(1500));
  EXPECT_EQ(wide.running(), 1U);
  EXPECT_EQ(narrow.running(), 12U);
}

TEST_F(WithNeeds, AReservationEndsWithItsBatch) {
  AddWorkers(1, {});
  Submit(2, Seconds(60));
  const Played& wide = Submit(1, Seconds(1), {.cpus = 4});
  const Played& narrow = Submit(10, Seconds(1));
  EXPECT_EQ(CausesText(rig().Reply()), "RESERVED  2;");  // R171
  EXPECT_EQ(rig().Progress(wide.id).waiting(),
            "no worker has 4 free CPUs (no owner 2); a worker is making room for this batch");
  EXPECT_EQ(
      rig().Progress(narrow.id).waiting(),
      "the free slots are reserved for a task of another batch; this batch waits for its turn");
  Play(Seconds(1));
  EXPECT_EQ(narrow.running(), 0U);
  rig().CancelBatch(wide.id);
  Play(Millis(1));
  EXPECT_EQ(narrow.running(), 2U);
}

TEST_F(WithNeeds, GpusDoNotIdleBehindTasksThatNeedNone) {
  AddWorkers(1, {.slots = 8, .gpus = 4});
  for (const char* owner : {"a", "b", "c", "d", "e"}) Submit(kEndless, Millis(1700), {owner});
  Submit(kEndless, Millis(1300), {.owner = "f", .cpus = 4});
  const Played& gpu = Submit(kEndless, Seconds(2), {.owner = "g", .gpus = 1});
  Play(Seconds(5));
  for (int i = 0; i < 20; ++i) {
    Play(Seconds(1));
    EXPECT_EQ(gpu.running(), 4U) << i;
  }
}

TEST_F(WithNeeds, TasksWithGpusLeaveAnOwnerWithoutSlotsItsTurn) {
  AddWorkers(1, {.gpus = 4});
  Submit(kEndless, Seconds(2), {.owner = "alice", .gpus = 1});
  const Played& other = Submit(3, Seconds(2), {.owner = "bob"});
  Play(Seconds(9));
  EXPECT_EQ(other.ended, 3U);
}

TEST_F(WithNeeds, OwnersShareGpusHoweverManySlotsTheyHave) {
  AddWorkers(1, {.slots = 16, .gpus = 2});
  const Played& first = Submit(kEndless, Seconds(2), {.owner = "bob", .gpus = 1});
  Submit(kEndless, Seconds(3), {.owner = "alice"});
  const Played& second = Submit(kEndless, Seconds(2), {.owner = "alice", .gpus = 1});
  Play(Seconds(9));
  EXPECT_EQ(first.running(), 1U);
  EXPECT_EQ(second.running(), 1U);
}

TEST_F(WithNeeds, CpusDoNotIdleWhileATaskGathersGpus) {
  AddWorkers(1, {.slots = 8, .gpus = 2});
  Submit(1, Seconds(20), {.owner = "alice", .gpus = 1});
  Submit(kEndless, Seconds(3), {.owner = "alice", .gpus = 1});
  const Played& both = Submit(1, Seconds(1), {.owner = "bob", .gpus = 2});
  const Played& plain = Submit(kEndless, Seconds(2), {.owner = "c"});
  Play(Seconds(15));
  EXPECT_EQ(plain.running(), 7U);
  Play(Seconds(8));
  EXPECT_EQ(both.ended, 1U);
}

TEST_F(WithNeeds, AHigherPriorityDoesNotInheritTheReservationOfItsOwner) {  // R162
  AddWorkers(1, {});
  Submit(1, Seconds(2), {.owner = "bob"});
  const Played& other = Submit(kEndless, Millis(1100), {.owner = "bob"});
  Submit(1, Seconds(1), {.owner = "alice", .cpus = 4});
  Play(Millis(1500));
  ASSERT_EQ(other.running(), 0U);
  Submit(1, Seconds(900), {.owner = "alice", .priority = 1});
  const Played& high = Submit(kEndless, Millis(700), {.owner = "alice", .priority = 1});
  Play(Seconds(60));
  EXPECT_NEAR(SecondsRun(other), 120, 15);
  EXPECT_NEAR(SecondsRun(high), 60, 15);
}

TEST_F(WithNeeds, TasksWithDifferentItemsShareTheSlots) {  // R162
  AddWorkers(1, {.slots = 2, .gpus = 4, .licences = 4});
  const Played& first = Submit(kEndless, Seconds(1), {.owner = "alice", .gpus = 1});
  EXPECT_EQ(rig().Progress(first.id).scarce(), "");
  const Played& second = Submit(kEndless, Seconds(1), {.owner = "bob", .licences = 1});
  Play(Seconds(20));
  EXPECT_NEAR(SecondsRun(first), 20, 2);
  EXPECT_NEAR(SecondsRun(second), 20, 2);
}

TEST_F(WithNeeds, ATaskGathersItemsOfTwoKinds) {  // R162
  AddWorkers(1, {.gpus = 1, .licences = 1});
  Submit(kEndless, Millis(313), {.owner = "alice", .gpus = 1});
  Submit(kEndless, Millis(431), {.owner = "alice", .licences = 1});
  const Played& both = Submit(1, Millis(100), {.owner = "bob", .gpus = 1, .licences = 1});
  Play(Seconds(2));
  EXPECT_EQ(both.ended, 1U);
}

TEST_F(WithNeeds, NoTaskWaitsBehindLastTasksThatWereExpectedToBeShort) {  // R164
  AddWorkers(1, {.slots = 2, .tag = "ssd"});
  AddWorkers(1, {.slots = 2});
  Submit(2, Seconds(60), {.on = "ssd", .expected = Micros(10)});
  const Played& batch = Submit(8, Seconds(1), {.cpus = 1});
  Play(Seconds(5));
  EXPECT_EQ(batch.ended, 8U);
}

TEST_F(WithNeeds, TasksInAdvanceHardlyDelayThem) {
  AddWorkers(1, {});
  Submit(kEndless, Millis(1), {.owner = "alice"});
  Play(Millis(500));
  const Played& exact = Submit(kEndless, Millis(20), {.owner = "bob", .cpus = 1});
  Play(Seconds(3));
  EXPECT_NEAR(SecondsRun(exact), 6, 1);
}

TEST_F(WithNeeds, ToolsThatDisplaceEachOtherTakeLongTurns) {  // R199
  AddWorkers(1, {.gpus = 1});
  Submit(1, Millis(100), {.gpus = 1});
  const Played& first = Submit(kEndless, Millis(100), {.gpus = 1, .is_tool = true});
  const Played& second = Submit(kEndless, Millis(100), {.gpus = 1, .is_tool = true});
  Play(Millis(5100));
  EXPECT_EQ(first.ended, 50U);
  Play(Seconds(5));
  EXPECT_EQ(second.ended, 50U);
  const Played& urgent = Submit(1, Millis(100), {.priority = 1, .gpus = 1, .is_tool = true});
  Play(Millis(200));
  EXPECT_EQ(urgent.ended, 1U);
}

TEST(ToolTurn, LastsForTenStartsAndFiveMinutesAtMost) {  // R199
  for (const auto& [start, length] : {std::pair(0, 5), {20, 200}, {100, 300}}) {
    ventilator::ToolTurn turn;
    turn.Begin(Instant());
    turn.OnRan(Instant(Seconds(start + 2)), Seconds(2));
    EXPECT_TRUE(turn.Lasts(Instant(Seconds(length - 1))));
    EXPECT_FALSE(turn.Lasts(Instant(Seconds(length))));
  }
}

TEST_F(WithNeeds, StatusNamesWhatNoWorkerHas) {
  AddWorkers(1, {.memory_bytes = kGiB});
  const pb::BatchProgress progress = rig().Progress(Submit(3, Seconds(1), {.cpus = 8}).id);
  EXPECT_EQ(progress.wait_kind(), pb::WAIT_NO_WORKER);
  EXPECT_EQ(progress.waiting(), "no worker has 8 CPUs; the closest, w1, has 4 CPUs");
  EXPECT_FALSE(progress.passing());
  EXPECT_EQ(progress.startable(), 3U);
  EXPECT_EQ(progress.places(), 0U);
}

TEST_F(WithNeeds, AWorkerGetsOnlyTasksThatEndInItsTime) {  // R168
  AddWorkers(1, {.slots = 1, .time_left = Seconds(10)});
  const Played& batch = Submit(5, Seconds(4));
  Play(Seconds(9));
  EXPECT_EQ(batch.starts.size(), 2U);
  const pb::BatchProgress progress = rig().Progress(batch.id);
  EXPECT_EQ(progress.wait_kind(), pb::WAIT_NO_WORKER);
  EXPECT_EQ(progress.scarce(), "time");
  EXPECT_EQ(progress.places(), 0U);
  EXPECT_EQ(progress.time_wanted_us(), 4'000'000U);
}

TEST_F(WithNeeds, AWorkerThatOutlivesItsEndHasNoLimit) {  // R168
  AddWorkers(1, {.slots = 1, .time_left = Seconds(10)});
  const Played& batch = Submit(1, Seconds(1), {.expected = Seconds(60)});
  Play(Seconds(300));
  EXPECT_EQ(batch.starts.size(), 0U);
  Play(Seconds(20));
  Play(Millis(1));
  EXPECT_EQ(batch.starts.size(), 1U);
}

TEST_F(WithNeeds, ACostOfHoursIsNotCut) {  // R168
  AddWorkers(1, {.time_left = Seconds(5400)});
  Submit(1, Seconds(1), {.expected = Seconds(7200)});
  EXPECT_TRUE(rig().Chunks().empty());
}

TEST_F(WithNeeds, AWorkerWithLittleTimeGetsAShorterTask) {  // R168
  AddWorkers(1, {.time_left = Seconds(10)});
  const uint32_t batch = rig().Open("exec");
  rig().AppendCosts(batch, 0, {60'000'000, 5'000'000, 30'000'000, 2'000'000});
  rig().StartBatch(batch);
  EXPECT_EQ(Rig::Tasks(rig().Chunks()), (std::vector<uint64_t>{1, 3}));
  EXPECT_EQ(rig().Progress(batch).time_wanted_us(), 30'000'000U);
}

TEST_F(WithNeeds, ActivityListsTheHoldingsOfEachOwner) {
  AddWorkers(1, {.slots = 8, .memory_bytes = 8 * kGiB, .gpus = 2});
  Submit(1, Seconds(9), {.owner = "bob"});
  Submit(2, Seconds(9), {.owner = "alice", .cpus = 3, .memory_bytes = kGiB, .gpus = 1});
  rig().Say(rig().client, pb::CLIENT, 1, [](pb::Envelope& e) { e.mutable_activity_request(); });
  const pb::ActivityReply reply = rig().Sent(pb::Envelope::kActivityReply).at(0).activity_reply();
  EXPECT_EQ(reply.workers(0).busy(), 7U);
  ASSERT_EQ(reply.owners_size(), 2);
  EXPECT_EQ(reply.owners(0).owner(), "alice");
  EXPECT_EQ(reply.owners(0).slots(), 6U);
  EXPECT_EQ(reply.owners(0).memory_bytes(), 2 * kGiB);
  EXPECT_EQ(reply.owners(0).items(0).count(), 2U);
  EXPECT_EQ(reply.owners(1).slots(), 1U);
}

TEST_F(WithNeeds, SmallBatchesDoNotFloodTheWorkersWithCauses) {  // R171
  AddWorkers(100, {});
  rig().sent.clear();
  for (int i = 0; i < 50; ++i) Submit(1, Seconds(9));
  EXPECT_LE(rig().Sent(pb::Envelope::kLeaseReply).size(), 400U);
  rig().worker_answers = false;
  rig().Pass(Millis(99));
  RangeSet dry;
  ASSERT_TRUE(RangeSet::Unpack(rig().Reply().dry(), UINT32_MAX, &dry));
  EXPECT_EQ(dry.size(), 50U);
}

TEST_F(WithNeeds, AReplyEchoesTheNewestPause) {  // R55
  AddWorkers(1, {});
  rig().Report(1, [](pb::LeaseReport& report) {
    report.set_paused(true);
    report.set_pause(3);
  });
  EXPECT_EQ(rig().Reply().pause(), 3U);
}

TEST(ARetryWithMoreMemory, IsNotOvertakenByTheFirstAttemptsOfItsBatch) {  // R167
  Rig rig;
  rig.Tell();
  JoinWorker(rig, 1, {.memory_bytes = 2 * kGiB});
  pb::Spec spec = SpecWith({.memory_bytes = kGiB});
  spec.mutable_needs()->set_memory_max_bytes(4 * kGiB);
  const uint32_t batch = StartBatchWith(rig, 3, spec);
  const std::vector<pb::TaskChunk> first = rig.Chunks();
  ASSERT_EQ(first.size(), 2U);
  rig.Ack(KillOf(first[0]));
  EXPECT_TRUE(rig.Chunks().empty());
  rig.AckWhole({first[1].chunk()});
  const std::vector<pb::TaskChunk> second = rig.Chunks();
  ASSERT_EQ(second.size(), 1U);
  EXPECT_EQ(second[0].memory_bytes(), 2 * kGiB);
  rig.Ack(KillOf(second[0]));
  const std::vector<pb::TaskChunk> third = rig.Chunks();
  ASSERT_EQ(Rig::Tasks(third), std::vector<uint64_t>{2});
  rig.AckWhole({third[0].chunk()});
  EXPECT_EQ(rig.Progress(batch).waiting(),
            "a task has to run again with more memory, but no worker has 4 GiB of memory; the "
            "closest, w1, has 2 GiB of memory");
}

TEST(ALimit, WaitsAfterARestartForTheWorkersThatMayRunItsTasks) {  // R163
  Rig first;
  first.Tell();
  JoinWorker(first, 1, {});
  const uint32_t batch = StartBatchWith(first, 100'000, SpecWith({.max_running = 2}));
  std::vector<pb::HeldChunk> held;
  for (const pb::TaskChunk& chunk : first.Chunks()) {
    held.emplace_back().set_chunk(chunk.chunk());
    held.back().set_batch(batch);
    *held.back().mutable_tasks() = chunk.tasks();
  }
  DispatcherOptions options = RigOptions();
  ++options.epoch;
  Rig again(options, first.journal);
  again.workers_before = {1};
  again.StartBatch(batch);
  pb::KnownFacts known;
  known.set_batch(batch);
  known.set_answered_through(100'000);
  again.Facts(known);
  JoinWorker(again, 2, {});
  EXPECT_TRUE(again.Chunks().empty());
  JoinWorker(again, 1, {}, held);
  again.TickAt(again.now + options.facts_soon);
  again.Facts(known);
  EXPECT_TRUE(again.Chunks().empty());
  again.AckWhole({held.at(0).chunk()});
  EXPECT_EQ(again.Chunks().size(), 1U);
}

}  // namespace
}  // namespace fanmill
