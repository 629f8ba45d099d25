// The session assigns slots, memory and items, and explains its idle slots.
#include <gmock/gmock.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/limits.h"
#include "lib/core/random.h"
#include "tests/worker/grants_rig.h"

namespace fanmill {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST_F(SessionGrants, NamesItsOfferAndItsTimeLeft) {  // R164 R168
  stage_.Begin();
  EXPECT_EQ(stage_.Said(pb::Envelope::kHello).hello().offer().memory_bytes(), 1000u);
  Stage welcomed(OptionsWithResources());
  welcomed.BeWelcomed();
  const pb::LeaseHello hello = welcomed.Said(pb::Envelope::kLeaseHello).lease_hello();
  EXPECT_EQ(hello.time_left_us(), 600'000'000u);
  ASSERT_EQ(hello.offer().items_size(), 1);
  EXPECT_EQ(hello.offer().items(0).count(), 2u);
  EXPECT_THAT(hello.offer().tags(), ElementsAre("ssd"));
}

TEST_F(SessionGrants, StartsAWideTaskBeforeLaterNarrowOnes) {  // R165
  stage_.Join();
  Define(1, 0);
  Define(2, 4);
  EXPECT_THAT(Send(1), ElementsAre(1));
  EXPECT_EQ(running_.at(1).grant, nullptr);
  EXPECT_THAT(Send(2), IsEmpty());
  EXPECT_THAT(Send(1), IsEmpty());
  EXPECT_THAT(End(1), ElementsAre(2));
  EXPECT_EQ(running_.at(2).grant->cpus, 4u);
  stage_.Wait(Seconds(1));
  const pb::Heartbeat heartbeat = stage_.Said(pb::Envelope::kHeartbeat).heartbeat();
  EXPECT_EQ(heartbeat.running(), 1u);
  EXPECT_EQ(heartbeat.busy_slots(), 4u);
  EXPECT_THAT(End(2), ElementsAre(3));
}

TEST_F(SessionGrants, KeepsOnlyTheItemsForATaskThatWaitsForItems) {  // R165
  stage_.Join();
  Define(1, 0, 0, 1);
  Define(2, 0, 0, 2);
  Define(3, 0);
  EXPECT_THAT(Send(1), ElementsAre(1));
  EXPECT_THAT(Send(2), IsEmpty());
  EXPECT_THAT(Send(1), IsEmpty()) << "the free GPU is kept for chunk 2";
  EXPECT_THAT(Send(3), ElementsAre(4));
  EXPECT_THAT(End(1), ElementsAre(2));
  EXPECT_THAT(End(2), ElementsAre(3));
}

TEST_F(SessionGrants, FreesAnItemOnlyWhenItsSlotIsIdle) {  // R165
  stage_.Join();
  Define(1, 0, 0, 2);
  Send(1);
  Send(1);
  EXPECT_THAT(End(1, false), IsEmpty());
  stage_.HearRan(running_.at(1).slot, 1, 0, 0, Millis(0));
  EXPECT_THAT(Started(), ElementsAre(2));
}

TEST_F(SessionGrants, GivesABatchItsEarlierSlotAndItems) {  // R165
  stage_.Join();
  Define(1, 0, 0, 1);
  Define(2, 0);
  Send(1);
  const RunTasks first = running_.at(1);
  End(1);
  Send(2);
  Send(1);
  EXPECT_EQ(running_.at(3).slot, first.slot);
  EXPECT_EQ(*running_.at(3).grant, *first.grant);
}

TEST_F(SessionGrants, UsesTheMemoryOfTheChunkAndRepeatsItInAHello) {  // R165 R167
  stage_.Join();
  Define(1, 0, 300);
  EXPECT_THAT(Send(1, 800), ElementsAre(1));
  EXPECT_EQ(running_.at(1).grant->memory_bytes, 800u);
  EXPECT_THAT(Send(1), IsEmpty());
  stage_.HearReply([](pb::LeaseReply& reply) { reply.set_unknown(true); });
  stage_.Tick();
  const pb::LeaseHello hello = stage_.Said(pb::Envelope::kLeaseHello).lease_hello();
  ASSERT_EQ(hello.held_size(), 2);
  EXPECT_EQ(hello.held(0).memory_bytes(), 800u);
  EXPECT_EQ(hello.held(1).memory_bytes(), 0u);
}

TEST_F(SessionGrants, GivesBackAChunkThatCanNeverFit) {  // R165
  stage_.Join();
  Define(1, 0, 300);
  for (int i = 0; i < 2; ++i) {  // before and after the spec has arrived
    EXPECT_THAT(Send(1, 1001), IsEmpty());
    const pb::LeaseReport report = stage_.Said(pb::Envelope::kLeaseReport).lease_report();
    ASSERT_EQ(report.held_size(), i + 1);
    EXPECT_TRUE(report.held(i).has_returned());
  }
  EXPECT_THAT(Send(1), ElementsAre(3));
}

TEST_F(SessionGrants, KeepsItsLimitsAndRunsEveryChunkWhateverArrives) {  // R165
  stage_.Join();
  Random random(7);
  const auto draw = [&](uint32_t count) { return static_cast<uint32_t>(random.Uniform(count)); };
  for (uint32_t batch = 1; batch <= 12; ++batch)
    Define(batch, draw(5), draw(3) * uint64_t{400}, draw(3));
  uint64_t ended = 0;
  while (chunks_ < 500 || !running_.empty()) {
    if (chunks_ < 500 && (running_.empty() || draw(2) == 0)) {
      Send(1 + draw(12));
    } else {
      End(std::next(running_.begin(), draw(static_cast<uint32_t>(running_.size())))->first);
      ++ended;
    }
    uint64_t cpus = 0;
    uint64_t memory_bytes = 0;
    std::set<std::string> gpus;
    for (const auto& [chunk, run] : running_) {
      cpus += std::max(1u, run.spec->needs().cpus());
      memory_bytes += run.spec->needs().memory_bytes();
      if (run.spec->needs().items().empty()) continue;
      ASSERT_EQ(GpusOf(chunk).size(), run.spec->needs().items(0).count());
      for (const std::string& gpu : GpusOf(chunk)) ASSERT_TRUE(gpus.insert(gpu).second);
    }
    ASSERT_LE(cpus, 4u);
    ASSERT_LE(memory_bytes, 1000u);
  }
  EXPECT_EQ(ended, 500u);
}

TEST_F(SessionGrants, CountsTheIdleSlotsBeforeAWideTaskAsReserved) {  // R171
  stage_.Join();
  Define(1, 0);
  Define(2, 4);
  Send(1);
  Send(2);
  stage_.now += Micros(100);
  End(1);
  stage_.now += Micros(50);
  const pb::SlotAccount account = AccountOf(2, Micros(150));
  EXPECT_EQ(account.reserved_us(), 300u);
  EXPECT_EQ(account.run_us(), 200u);
  EXPECT_EQ(account.other_us(), 100u);
  ASSERT_EQ(account.others_size(), 1);
  EXPECT_EQ(account.others(0).owner(), "alice");
  EXPECT_EQ(account.others(0).us(), 100u);
}

TEST_F(SessionGrants, CountsTheCausesThatTheVentilatorSends) {  // R156 R171
  stage_.Join();
  stage_.state().add_batches()->set_batch(1);
  stage_.state().mutable_batches(0)->set_started(true);
  stage_.HearState();
  RangeSet first;
  first.Add(1);
  const auto idle_for = [&](int64_t us, pb::IdleCause::Kind kind, const char* scarce = "") {
    stage_.HearReply([&](pb::LeaseReply& reply) {
      pb::IdleCause& cause = *reply.add_idle();
      cause.set_kind(kind);
      cause.set_scarce(scarce);
      *cause.mutable_batches() = first.Pack();
    });
    stage_.now += Micros(us);
  };
  idle_for(1, pb::IdleCause::LIMITED);
  idle_for(20, pb::IdleCause::UNFIT, "gpu");
  idle_for(10, pb::IdleCause::UNFIT, "memory");
  idle_for(3, pb::IdleCause::RESERVED);
  idle_for(4, pb::IdleCause::BLOCKED);
  idle_for(5, static_cast<pb::IdleCause::Kind>(99));
  for (const bool halted : {false, true}) {
    stage_.HearReply([&](pb::LeaseReply& reply) {
      *reply.mutable_paused() = first.Pack();
      if (halted) *reply.mutable_halted() = first.Pack();
    });
    stage_.now += Micros(halted ? 7 : 6);
  }
  stage_.state().clear_batches();
  const pb::SlotAccount account = AccountOf(1, Micros(56));
  EXPECT_THAT((std::vector{account.limited_us(), account.unfit_us(), account.reserved_us(),
                           account.blocked_us(), account.paused_us(), account.tail_us()}),
              ElementsAre(4, 120, 12, 16, 24, 28));
  EXPECT_EQ(account.waiting_us(), 4u * 49);
  EXPECT_EQ(account.scarce(), "gpu");
  EXPECT_TRUE(account.halt_is_tail());
}

TEST_F(SessionGrants, TakesNoStaleMessageForTheAnswerToItsPause) {  // R55
  stage_.Join();
  Define(1, 0);
  stage_.now = stage_.session.NextDeadline() + Seconds(2);
  stage_.Tick();
  EXPECT_EQ(stage_.Said(pb::Envelope::kLeaseReport).lease_report().pause(), 1u);
  EXPECT_THAT(Send(1), IsEmpty());
  stage_.HearReply([](pb::LeaseReply&) {});
  EXPECT_THAT(Started(), IsEmpty());
  stage_.HearGrant();
  EXPECT_THAT(Started(), IsEmpty());
  stage_.HearReply([](pb::LeaseReply& reply) { reply.set_pause(1); });
  EXPECT_THAT(Started(), ElementsAre(1));
}

}  // namespace
}  // namespace fanmill
