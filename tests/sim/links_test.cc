// A full link slows the ring down, and does nothing else. R246 to R252
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/sim/bottleneck.h"
#include "tests/sim/link_plan.h"
#include "tests/sim/roles.h"

namespace fanmill::sim {
namespace {

constexpr Duration kUnderLoad = Seconds(20);

Outcome Passes(const Scenario& run) {
  Outcome outcome = Simulate(run);
  EXPECT_EQ(outcome.failures, std::vector<std::string>());
  return outcome;
}

int64_t InMs(Duration time) { return time / Millis(1); }

Outcome EndsNearItsFloor(const Scenario& run, Duration outage = {}) {
  Outcome outcome = Passes(run);
  const Traffic& traffic = outcome.traffic;
  EXPECT_GE(InMs(traffic.took.at(0)), InMs(traffic.floor));
  EXPECT_LE(InMs(traffic.took.at(0)), InMs(traffic.floor * 5 / 4 + outage));
  EXPECT_LE(traffic.carried_bytes, traffic.payload_bytes * 5 / 4);
  return outcome;
}

Scenario SmallOutputs() {
  Scenario run = Crowd(4, 4, 5'000);
  AddLoad(run.plan, 400).output_bytes = 50'000;
  return run;
}

TEST(FullLink, CarriesLargeValues) {
  Scenario run = Crowd(16, 1, 10'000);
  AddLoad(run.plan, 48).value_bytes = 800'000;
  EndsNearItsFloor(run);
}

TEST(FullLink, CarriesSmallOutputs) { EndsNearItsFloor(SmallOutputs()); }

TEST(FullLink, CarriesLargeOutputs) {
  Scenario run = Crowd(24, 2, 20'000);
  AddLoad(run.plan, 48).output_bytes = 1'500'000;
  EndsNearItsFloor(run);
}

TEST(FullLink, CarriesLargeArguments) {
  Scenario run = Crowd(16, 1, 10'000);
  AddLoad(run.plan, 48).argument_bytes = 800'000;
  EndsNearItsFloor(run);
}

TEST(FullLink, CarriesTheArgumentsAndTheValuesOfAFarClient) {  // R249
  for (const bool is_upwards : {true, false}) {
    Scenario run = Crowd(1, 4, 2'000);
    run.plan.links[0].delay = Millis(15);
    run.plan.workers[0].link.reset();
    BatchPlan& batch = AddLoad(run.plan, 10);
    batch.link = 0;
    (is_upwards ? batch.argument_bytes : batch.value_bytes) = 700'000;
    EndsNearItsFloor(run);
  }
}

TEST(FullLink, NeedsOnly100KbitForEachWorker) {
  for (const bool is_tunnel : {false, true}) {
    Scenario run = Crowd(3, 1, 300);
    run.plan.links[0].is_tunnel = is_tunnel;
    AddLoad(run.plan, 3).value_bytes = 1 << 20;
    EndsNearItsFloor(run);
  }
}

TEST(FullLink, KeepsTheSlotOfAFarWorkerBusy) {  // R24
  for (const uint32_t tasks : {1'000u, 50u}) {
    Scenario run = Crowd(1, 1, 10'000);
    run.plan.links[0].delay = Millis(100);
    BatchPlan& batch = AddLoad(run.plan, tasks);
    batch.run_min = batch.run_max = Seconds(25) / tasks;
    EXPECT_LE(InMs(Passes(run).traffic.took.at(0)), 25'000 * 5 / 4) << tasks;
  }
}

// Each slot of the far worker could run 10 tasks in a round trip.
Scenario FarWorker(uint64_t tasks, uint64_t group) {
  Scenario run = Crowd(1, 2, 100'000);
  run.plan.links[0].delay = Millis(250);
  BatchPlan& batch = AddLoad(run.plan, tasks);
  batch.run_min = batch.run_max = Millis(50);
  batch.opens += Seconds(10);
  batch.group = group;
  batch.costs = group != 0;
  return run;
}

TEST(FullLink, CostsAFarWorkerOnlyAFewRoundTrips) {  // R24, R208
  for (const uint64_t group : {0u, 7u})
    EXPECT_LE(InMs(Passes(FarWorker(200, group)).traffic.took.at(0)), 5'000 + 6 * 500) << group;
}

TEST(FullLink, EndsOnAFarAndANearWorkerTogether) {  // R24, R208
  for (const uint64_t group : {0u, 7u}) {
    Scenario run = FarWorker(400, group);
    run.plan.workers.emplace_back().slots = 2;
    run.plan.workers.back().machine = 1;
    EXPECT_LE(InMs(Passes(run).traffic.took.at(0)), 5'000 + 4 * 500) << group;
  }
}

TEST(FullLink, RunsATaskBesideABatchWithManyOutputs) {  // R251
  for (const uint64_t spool_bytes : {128u << 20, 256u << 10}) {
    for (const uint64_t output_bytes : {50'000u, 3'000'000u}) {
      SCOPED_TRACE(testing::Message() << spool_bytes << " " << output_bytes);
      Scenario run = Crowd(2, 2, 10'000);
      run.plan.spool_bytes = spool_bytes;
      AddLoad(run.plan, 3'000).output_bytes = output_bytes;
      run.plan.batches[0].cancel_after = Seconds(12);
      AddLoad(run.plan, 1).opens += Seconds(6);
      EXPECT_LE(InMs(Passes(run).traffic.took.at(1)), 5'000);
    }
  }
}

TEST(FullLink, IsFreeSoonAfterACancel) {  // R250
  Scenario run = Crowd(4, 2, 10'000);
  AddLoad(run.plan, 100).output_bytes = 3'000'000;
  run.plan.batches[0].cancel_after = Seconds(15);
  AddLoad(run.plan, 1).output_bytes = 1'000'000;
  run.plan.batches[1].opens += Seconds(15);
  EXPECT_LE(InMs(Passes(run).traffic.took.at(1)), 5'000);
}

TEST(FullLink, LetsTheKillSignalPass) {
  for (const bool is_tunnel : {false, true}) {
    Scenario run = SmallOutputs();
    run.plan.links[0].is_tunnel = is_tunnel;
    BatchPlan& batch = run.plan.batches[0];
    batch.argument_bytes = 50'000;
    batch.run_min = batch.run_max = Seconds(1);
    batch.cancel_after = Seconds(6);
    const Duration took = Passes(run).traffic.kill_took;
    EXPECT_GT(InMs(took), 0);
    EXPECT_LE(InMs(took), is_tunnel ? 1'000 : 200);
  }
}

// Returns the milliseconds from the incident until a notice with this text.
int64_t MsUntilNotice(const Incident& incident, const std::string& text) {
  Scenario run = SmallOutputs();
  run.plan.links[0].rates = {{1'000, 1'000}};
  run.plan.batches[0].tasks = 120;
  run.faults.Add(incident);
  for (const auto& [when, notice] : Passes(run).traffic.notices) {
    if (notice.find(text) != std::string::npos) return InMs(when.time_since_epoch() - incident.at);
  }
  return INT64_MAX;
}

TEST(FullLink, HidesNoDeadWorker) {  // R50, R53
  EXPECT_LE(MsUntilNotice({Incident::kCrash, kFirstWorkerHost, kUnderLoad}, "died (signal 9)"),
            1'000);
  EXPECT_LE(MsUntilNotice({Incident::kCut, kFirstWorkerHost, kUnderLoad, Seconds(600)},
                          "s; its unfinished tasks"),
            6'500);
}

TEST(FullLink, HidesNoPathThatMovesNothing) {  // R32
  const Incident cut{Incident::kCutResults, kFirstWorkerHost, kUnderLoad, Seconds(600)};
  const int64_t ms = MsUntilNotice(cut, "its results do not reach the sink");
  EXPECT_GE(ms, 0);
  // The other workers fill the link for 40 s more, and the six leases count from then. R254
  EXPECT_LE(ms, 40'000 + 35'000);
}

TEST(FullLink, StaysFullAfterARestartOfEachServer) {
  for (const HostId server : {kControllerHost, kVentilatorHost, kSinkHost}) {
    for (const uint64_t output_bytes : {50'000u, 300'000u}) {
      SCOPED_TRACE(testing::Message() << server << " " << output_bytes);
      Scenario run = Crowd(4, 4, 2'000);
      AddLoad(run.plan, 10'000'000 / output_bytes).output_bytes = output_bytes;
      run.faults.Add({Incident::kCrash, server, kUnderLoad});
      EndsNearItsFloor(run, Seconds(3));
    }
  }
}

TEST(FullLink, BoundsTheSinksMemoryWhenAllWorkersEndTogether) {  // R248
  for (const bool has_values : {false, true}) {
    const Outcome outcome = SimulateBurst(64, has_values);
    EXPECT_EQ(outcome.failures, std::vector<std::string>());
    EXPECT_GT(outcome.coverage.Of("node.R248"), 0u);
  }
}

class SharedRate : public testing::Test {
 protected:
  SharedRate() { link_.SetRate(8 * (kSegmentBytes + kSegmentHeaderBytes)); }  // a segment each ms

  void Add(uint64_t stream, uint64_t connection, uint64_t segments) {
    link_.Add(stream, connection, segments * kSegmentBytes,
              [this] { sent_ms_.push_back(InMs(scheduler_.now().time_since_epoch())); });
  }
  std::vector<int64_t> SentMs() {
    while (scheduler_.Step(kNever)) continue;
    return sent_ms_;
  }

  Scheduler scheduler_;
  Bottleneck link_{scheduler_, Millis(5), Millis(100)};
  std::vector<int64_t> sent_ms_;
};

TEST_F(SharedRate, LetsASmallFramePassALargeOneOfAnotherStream) {
  Add(1, 1, 1000);
  Add(1, 2, 1);
  Add(3, 3, 1);
  EXPECT_EQ(link_.Latency(), Millis(105));
  EXPECT_EQ(SentMs(), std::vector<int64_t>({2, 1001, 1002}));
  EXPECT_EQ(link_.Latency(), Millis(5));
}

TEST_F(SharedRate, LosesTheUnsentFramesOfAClosedConnection) {
  Add(1, 1, 1000);
  Add(1, 2, 10);
  scheduler_.In(Millis(300), [this] { EXPECT_EQ(link_.Drop(1, 1), 1u); });
  EXPECT_EQ(SentMs(), std::vector<int64_t>({310}));
}

}  // namespace
}  // namespace fanmill::sim
