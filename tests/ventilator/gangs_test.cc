// The stages of a gang, message by message, and its turns among other batches. R283 to R287
#include <algorithm>
#include <array>

#include "lib/core/gang.h"
#include "tests/ventilator/played_cluster.h"
#include "tests/ventilator/steering_rig.h"

namespace fanmill {
namespace {

class GangRig : public SteeringRig {
 public:
  using SteeringRig::SteeringRig;

  void Join(uint64_t worker, WorkerShape shape = {}, const std::vector<pb::HeldChunk>& held = {}) {
    hosts.try_emplace(worker, "h" + std::to_string(worker));
    if (!shape.address.has_value()) shape.address = "10.0.0." + std::to_string(worker);
    JoinWorker(*this, worker, shape, held);
  }
  uint32_t SubmitGang(uint32_t parts) {
    const uint32_t batch = Submit(SpecWith({.parts = parts}), parts);
    Pass(Millis(20));
    return batch;
  }
  // Returns the reply to a report that has the part in a slot.
  pb::LeaseReply ReportPart(uint64_t worker, const pb::TaskChunk& part, bool is_prepared) {
    Report(worker, [&](pb::LeaseReport& report) {
      report.set_sequence(0);
      report.add_held()->set_chunk(part.chunk());
      pb::RunningTask& running = *report.add_running();
      running.set_chunk(part.chunk());
      running.set_batch(part.batch());
      running.set_task(part.tasks().first());
      running.set_has_not_begun(!is_prepared);
    });
    return Reply();
  }
  void Drain(uint64_t worker) {
    Report(worker, [](pb::LeaseReport& report) { report.set_draining(true); });
  }
};

class GangStages : public testing::Test {
 protected:
  GangStages() { rig_.Tell(); }

  GangRig rig_;
};

TEST_F(GangStages, SendsEachPartToAnotherHostWithTheSamePlace) {  // R284
  rig_.hosts[2] = "h1";
  for (const uint64_t worker : {1, 2, 3}) rig_.Join(worker);
  const uint32_t batch = rig_.SubmitGang(2);
  const std::vector<pb::TaskChunk> parts = rig_.Chunks();
  ASSERT_EQ(Rig::Tasks(parts), (std::vector<uint64_t>{0, 1}));
  const pb::GangPlace& place = parts[0].place();
  EXPECT_EQ(place.SerializeAsString(), parts[1].place().SerializeAsString());
  EXPECT_TRUE(IsPlaceOf(place, 1));
  EXPECT_EQ(place.hosts(0) + " " + place.hosts(1) + " " + place.addresses(1), "h1 h3 10.0.0.3");
  EXPECT_EQ(place.port(), kFirstGangPort + 2 * batch);
}

TEST_F(GangStages, TwoNamesWithOneAddressAreOneHost) {  // R283
  rig_.Join(1);
  rig_.Join(2, {.address = "10.0.0.1"});
  const uint32_t batch = rig_.SubmitGang(2);
  EXPECT_EQ(rig_.Progress(batch).waiting(),
            "needs 2 hosts, and 1 suits it; workers with the same host name or the same address "
            "count as one host");
  rig_.Join(3);
  rig_.Pass(Millis(20));
  const std::vector<pb::TaskChunk> parts = rig_.Chunks();
  ASSERT_EQ(parts.size(), 2U);
  EXPECT_EQ(parts[0].place().addresses(1), "10.0.0.3");
}

// Worker 3 has the name of worker 2, and the address of the busy worker 1.
TEST(GangHosts, AWorkerThatConnectsTwoHostsMakesThemOne) {  // R283
  std::array<uint64_t, 3> order = {1, 2, 3};
  do {
    SCOPED_TRACE(testing::PrintToString(order));
    GangRig rig;
    rig.Tell();
    rig.hosts[3] = "h2";
    for (const uint64_t worker : order)
      rig.Join(worker, {.slots = 1, .address = worker == 2 ? "10.0.0.2" : "10.0.0.1"});
    rig.Submit(SpecWith({.on = "w1"}), 1);
    ASSERT_EQ(rig.Chunks().size(), 1U);
    const uint32_t batch = rig.SubmitGang(2);
    for (const pb::TaskChunk& part : rig.Chunks())
      ADD_FAILURE() << "a part runs on "
                    << part.place().hosts(static_cast<int>(part.tasks().first()));
    EXPECT_TRUE(rig.Progress(batch).waiting().ends_with("count as one host"));
    rig.Join(4);
    rig.Pass(Millis(20));
    const std::vector<pb::TaskChunk> parts = rig.Chunks();
    ASSERT_EQ(parts.size(), 2U);
    EXPECT_EQ(parts[0].place().hosts(0) + " " + parts[0].place().hosts(1), "h2 h4");
  } while (std::ranges::next_permutation(order).found);
}

TEST_F(GangStages, NamesTheReasonWhyTooFewHostsSuit) {  // R283
  rig_.Join(1);
  const uint32_t batch = rig_.SubmitGang(2);
  const auto why = [&] {
    rig_.Pass(Millis(20));
    EXPECT_TRUE(rig_.Chunks().empty());
    EXPECT_EQ(rig_.Progress(batch).wait_kind(), pb::WAIT_NO_WORKER);
    return rig_.Progress(batch).waiting();
  };
  const std::string counts = "needs 2 hosts, and 1 suits it";
  EXPECT_EQ(why(), counts);
  rig_.Join(2, {.revision = kRevision - 1});
  EXPECT_EQ(why(), counts + "; other workers are too old");
  rig_.Join(3, {.address = ""});
  rig_.Join(4, {.address = "127.0.0.1"});
  EXPECT_EQ(why(), counts + "; " + kNoAddressText);
}

TEST_F(GangStages, ALoopbackAddressSuitsASinglePart) {  // R283
  rig_.Join(1, {.address = "::1"});
  rig_.SubmitGang(1);
  EXPECT_EQ(rig_.Chunks().size(), 1U);
}

TEST_F(GangStages, SendsNoPartIfALaneGoesBeforeTheFrontierIsDurable) {  // R284
  rig_.Join(1);
  const uint32_t batch = rig_.SubmitGang(2);
  rig_.durable_at_once = false;
  rig_.Join(2);
  rig_.Pass(Millis(20));
  rig_.Drain(2);
  rig_.durable_at_once = true;
  rig_.MakeDurable();
  rig_.Pass(Millis(20));
  EXPECT_TRUE(rig_.Chunks().empty());
  EXPECT_EQ(rig_.Counted("gang_gathers_again"), 1U);

  GangRig next(GangRig::NextEpoch(), rig_.journal);  // The frontier is back, so no part is lost.
  next.Rejoin(rig_, batch);
  next.Join(1);
  next.Join(3);
  next.Pass(Millis(20));
  EXPECT_EQ(next.Chunks().size(), 2U);
}

TEST_F(GangStages, LetsThePartsStartWhenTheLastOneIsPrepared) {  // R285
  rig_.Join(1);
  rig_.Join(2);
  const uint32_t batch = rig_.SubmitGang(2);
  const std::vector<pb::TaskChunk> parts = rig_.Chunks();
  EXPECT_TRUE(rig_.ReportPart(1, parts[0], true).prepared().empty());
  EXPECT_TRUE(rig_.ReportPart(2, parts[1], false).prepared().empty());
  ASSERT_EQ(rig_.ReportPart(2, parts[1], true).prepared_size(), 1);
  EXPECT_EQ(rig_.ReportPart(1, parts[0], true).prepared(0), batch);
}

TEST_F(GangStages, APartThatComesBackIsLostAndNeverMoves) {  // R286
  for (const uint64_t worker : {1, 2, 3}) rig_.Join(worker);
  const uint32_t batch = rig_.SubmitGang(2);
  const std::vector<pb::TaskChunk> parts = rig_.Chunks();
  rig_.Report(2, [&](pb::LeaseReport& report) {
    report.set_draining(true);
    report.add_held()->set_chunk(parts[1].chunk());
    *report.mutable_held(0)->mutable_returned() = RangeOf(0, 1);
  });
  rig_.Pass(Millis(50));
  EXPECT_TRUE(rig_.Chunks().empty());
  const pb::BatchFacts facts = rig_.FactsOf(batch);
  ASSERT_EQ(facts.finalise_size(), 1);
  EXPECT_EQ(facts.finalise(0).status(), pb::LOST);
  EXPECT_EQ(facts.finalise(0).cause(),
            "worker w2 on h2 began to drain before the start; to start again: fanmill retry 1");
}

// The lost task might wait for a batch of its own, which the parts would keep out.
TEST_F(GangStages, AWorkerThatIsFullOfLostTasksGetsNoPart) {  // R283
  rig_.Join(1, {.slots = 1});
  rig_.Submit(SpecWith({.no_rerun = true}), 1);
  const pb::TaskChunk task = rig_.Chunks().at(0);
  const auto report_lost_task = [&] {
    rig_.Report(1, [&](pb::LeaseReport& report) {
      report.set_lane_through(task.chunk());
      pb::RunningTask& running = *report.add_running();
      running.set_chunk(task.chunk());
      running.set_batch(task.batch());
    });
  };
  rig_.Report(1, [&](pb::LeaseReport& report) { report.set_lane_through(task.chunk()); });
  const uint32_t early = rig_.SubmitGang(1);
  ASSERT_EQ(rig_.Chunks().size(), 1U);
  report_lost_task();
  EXPECT_EQ(rig_.Sent(pb::Envelope::kRecall).at(0).recall().batch(), early);
  rig_.CancelBatch(early);
  rig_.SubmitGang(1);
  EXPECT_TRUE(rig_.Chunks().empty());
  rig_.Report(1, [](pb::LeaseReport&) {});
  rig_.Pass(Millis(20));
  EXPECT_EQ(rig_.Chunks().size(), 1U);
}

TEST_F(GangStages, EachRunningGangHasItsOwnPortsUpToTheLimit) {  // R284
  rig_.Join(1, {.slots = 2 * kRunningGangsMax});
  rig_.worker_answers = true;
  std::set<uint32_t> ports;
  uint32_t last = 0;
  for (uint32_t gang = 0; gang <= kRunningGangsMax; ++gang) {
    last = rig_.SubmitGang(1);
    for (const pb::TaskChunk& part : rig_.Chunks()) {
      ports.insert(part.place().port());
      rig_.holds[1].push_back(part.chunk());
    }
  }
  EXPECT_EQ(ports.size(), kRunningGangsMax);
  EXPECT_EQ(*ports.rbegin() + 1, 29999U);
  EXPECT_EQ(rig_.Progress(last).waiting(), "all ports for gangs are in use");
  rig_.Close(7, false, 1);
  rig_.Pass(Millis(20));
  EXPECT_EQ(rig_.Chunks().at(0).place().port(), kFirstGangPort + 2 * 7);
}

TEST_F(GangStages, LearnsThePortsOfARunningGangAfterARestart) {  // R284
  rig_.Join(1);
  const uint32_t batch = rig_.SubmitGang(1);
  pb::HeldChunk held;
  held.set_chunk(rig_.Chunks().at(0).chunk());
  held.set_batch(batch);
  held.mutable_tasks()->set_count(1);
  held.set_port(kFirstGangPort + 2 * (batch + 1));
  GangRig next(GangRig::NextEpoch(), rig_.journal);
  next.Rejoin(rig_, batch);
  next.Join(2);
  next.Open(SpecWith({.parts = 1}), 99);
  next.Append(batch + 1, 0, 1);
  next.Seal(batch + 1, 1);
  next.StartBatch(batch + 1);
  next.Pass(Millis(20));
  EXPECT_TRUE(next.Chunks().empty());
  next.Join(1, {}, {held});
  next.Pass(Millis(20));
  EXPECT_EQ(next.Chunks().at(0).place().port(), held.port() + 2);
}

TEST_F(GangStages, RefusesASpecWhosePartsCouldRunAgainOrOneByOne) {  // R283
  const auto is_refused = [&](void (*change)(pb::Spec&)) {
    pb::Spec spec = SpecWith({.parts = 2});
    change(spec);
    return rig_.Open(spec) == 0;
  };
  EXPECT_FALSE(is_refused([](pb::Spec&) {}));
  EXPECT_TRUE(is_refused([](pb::Spec& spec) { spec.mutable_gang()->set_parts(0); }));
  EXPECT_TRUE(is_refused([](pb::Spec& spec) { spec.set_no_rerun(false); }));
  EXPECT_TRUE(is_refused([](pb::Spec& spec) { spec.clear_halt(); }));
  EXPECT_TRUE(is_refused([](pb::Spec& spec) { spec.set_max_running(1); }));
  EXPECT_TRUE(is_refused([](pb::Spec& spec) { spec.set_handler("noop"); }));
}

TEST_F(GangStages, CancelsAGangThatIsSealedWithTooFewTasks) {  // R286
  rig_.Join(1);
  rig_.Join(2);
  const uint32_t batch = rig_.Submit(SpecWith({.parts = 2}), 1);
  rig_.Pass(Millis(20));
  EXPECT_TRUE(rig_.Chunks().empty());
  EXPECT_TRUE(rig_.Progress(batch).wants_cancel());
}

class GangTurns : public PlayedCluster {
 protected:
  void AddHosts(int count, WorkerShape shape) {
    for (int i = 0; i < count; ++i) {
      ++hosts_;
      rig().hosts[hosts_] = "h" + std::to_string(hosts_);
      shape.address = "10.0.0." + std::to_string(hosts_);
      AddWorkers(1, shape);
    }
  }
  // Play starts tasks only at the end of another one.
  void PlaySeconds(int seconds) {
    for (int step = 0; step < 10 * seconds; ++step) Play(Millis(100));
  }

  uint64_t hosts_ = 0;
};

TEST_F(GangTurns, AWaitingPartKeepsOnlyItsOwnRoom) {  // R287
  AddHosts(2, {.slots = 8, .gpus = 1});
  Submit(1, Seconds(100), {.gpus = 1});
  const Played& gang = Submit(2, Seconds(1), {.gpus = 1, .parts = 2});
  const Played& slow = Submit(kEndless, Seconds(70), {.expected = Seconds(70)});
  PlaySeconds(50);
  EXPECT_EQ(slow.running(), 14U);
  EXPECT_EQ(rig().Progress(gang.id).waiting(), "has room on 1 of 2 hosts");
  PlaySeconds(52);
  EXPECT_EQ(gang.ended, 2U);
}

TEST_F(GangTurns, OnlyAShortGangPassesOneThatGathers) {  // R287
  AddHosts(2, {.slots = 1});
  AddHosts(1, {.slots = 1, .tag = "busy"});
  Submit(1, Seconds(100), {.on = "busy"});
  Submit(3, Seconds(1), {.parts = 3});
  const Played& unknown = Submit(2, Seconds(1), {.parts = 2});
  const Played& brief = Submit(2, Seconds(1), {.expected = Seconds(1), .parts = 2});
  PlaySeconds(20);
  EXPECT_EQ(brief.ended, 2U);
  EXPECT_EQ(rig().Progress(unknown.id).waiting(),
            "has room on 0 of 2 hosts; batch 2 gathers its hosts first, and only a command with a "
            "short --expect or --timeout may pass it");
}

TEST_F(GangTurns, OwnersTakeTurnsAndEachOneGoesByPriorityAndAge) {  // R287
  AddHosts(2, {.slots = 1});
  Submit(2, Seconds(1));
  std::vector<const Played*> gangs;
  for (const int priority : {0, 0, 1})
    gangs.push_back(&Submit(2, Seconds(1), {.owner = "a", .priority = priority, .parts = 2}));
  for (int i = 0; i < 2; ++i) gangs.push_back(&Submit(2, Seconds(1), {.owner = "b", .parts = 2}));
  PlaySeconds(8);
  std::ranges::sort(gangs, {}, [](const Played* gang) { return gang->starts.at(0); });
  std::vector<uint32_t> order;
  order.reserve(gangs.size());
  for (const Played* gang : gangs) order.push_back(gang->id);
  EXPECT_EQ(order, (std::vector<uint32_t>{4, 5, 2, 6, 3}));
}

TEST_F(GangTurns, AGangThatItsOwnerOutranksBlocksNoOther) {  // R287
  AddHosts(3, {.slots = 2});
  Submit(kEndless, Millis(700), {.owner = "a", .priority = 1, .varies = true});
  const Played& outranked = Submit(3, Seconds(1), {.owner = "a", .parts = 3});
  PlaySeconds(2);
  const Played& other = Submit(3, Seconds(1), {.owner = "b", .parts = 3});
  PlaySeconds(5);
  EXPECT_EQ(other.ended, 3U);
  EXPECT_TRUE(outranked.starts.empty());
}

TEST_F(GangTurns, SmallGangsStarveNeitherAWideTaskNorAWideGang) {  // R287
  AddHosts(2, {.slots = 1, .tag = "busy"});
  AddHosts(2, {.slots = 4, .tag = "free"});
  Submit(1, Seconds(40), {.on = "busy"});
  const Played& first = Submit(2, Seconds(1), {.on = "busy", .parts = 2});
  const Played* wide = nullptr;
  for (int step = 0; step < 100; ++step) {
    Submit(2, Millis(900), {.on = "free", .parts = 2});
    if (step == 10) wide = &Submit(1, Seconds(1), {.cpus = 4, .on = "free"});
    Play(Millis(100));
    Play(Millis(200));
  }
  EXPECT_EQ(wide->ended, 1U);
  EXPECT_TRUE(first.starts.empty());
  PlaySeconds(12);
  EXPECT_EQ(first.ended, 2U);
}

TEST_F(GangTurns, UsesTheSecondWorkerOfAHostIfTheFirstStaysBusy) {  // R287
  AddHosts(1, {.slots = 2, .tag = "first"});
  AddHosts(1, {.slots = 2});
  Submit(1, Seconds(100), {.on = "first"});
  rig().hosts[3] = "h1";
  AddWorkers(1, {.slots = 2, .address = "10.0.0.1"});
  Submit(kEndless, Millis(700), {.varies = true});
  const Played& gang = Submit(2, Seconds(1), {.owner = "b", .cpus = 2, .parts = 2});
  PlaySeconds(10);
  EXPECT_EQ(gang.ended, 2U);
}

}  // namespace
}  // namespace fanmill
