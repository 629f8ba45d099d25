// Two batches with the same number.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sink/rig.h"

namespace fanmill {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class LedgerStamps : public testing::Test {
 protected:
  static constexpr uint64_t kLost = 11;
  static constexpr uint64_t kOwn = 22;

  LedgerStamps() { rig_.Join(); }

  void Send(Channel channel, pb::Envelope envelope, uint64_t stamp) {
    envelope.set_stamp(stamp);
    rig_.Say(channel, std::move(envelope));
    rig_.Sync();
  }

  Rig rig_;
};

TEST(EmptyLedger, TakesNoBatchBeforeTheControllerAcceptsIt) {  // R217
  Rig rig;
  rig.Start();
  rig.Say(Channel::kResults, Opens());
  rig.Sync();
  EXPECT_EQ(rig.Count("R76"), 1u);
  EXPECT_FALSE(rig.Summary().opened());
}

TEST_F(LedgerStamps, CountOnlyTheResultsOfTheOpenedBatch) {  // R213
  Send(Channel::kResults, Oks(0, 1), kLost);
  Send(Channel::kResults, Oks(1, 2), kOwn);
  EXPECT_EQ(rig_.Summary().ok(), 0u);
  Send(Channel::kResults, Opens(), kOwn);
  EXPECT_EQ(rig_.Summary().ok(), 2u);
  rig_.Restart();
  Send(Channel::kResults, Oks(3, 4), kLost);
  Send(Channel::kResults, Oks(7, 8), 0);
  EXPECT_EQ(rig_.Summary().ok(), 10u);
}

TEST_F(LedgerStamps, LetABatchOfAnEarlierReleaseContinue) {  // R213
  Send(Channel::kResults, Opens(), 0);
  Send(Channel::kResults, Oks(0, 3), kOwn);
  EXPECT_EQ(rig_.Summary().ok(), 3u);
}

TEST_F(LedgerStamps, KeepOnlyTheNewestEarlyResults) {  // R213
  Send(Channel::kResults, Oks(0, 1), kOwn);
  for (uint32_t part = 0; part < EarlyResults::kBytesMax >> 20; ++part) {
    Send(Channel::kResults, Part(9, part, std::string(1 << 20, 'x')), kLost);
  }
  Send(Channel::kResults, Oks(1, 2), kOwn);
  Send(Channel::kResults, Opens(), kOwn);
  EXPECT_EQ(rig_.Summary().ok(), 2u);
}

TEST_F(LedgerStamps, RefuseAReaderThatWaitsForALostBatch) {  // R215
  Send(Channel::kFacts, Read(0, 400'000), kLost);
  Send(Channel::kResults, Opens(), kOwn);
  EXPECT_THAT(rig_.Sent(), ElementsAre(HasSubstr("the cluster has lost batch 3")));
}

TEST_F(LedgerStamps, WriteNoFactOfAnotherBatch) {  // R216
  Send(Channel::kResults, Opens(), kOwn);
  pb::BatchFacts facts = Sealed(5);
  facts.set_stamp(kLost);
  facts.set_cancelled(true);
  Send(Channel::kFacts, Facts(facts), 0);
  EXPECT_THAT(rig_.Sent(), ElementsAre(HasSubstr("taken: 3")));
  EXPECT_FALSE(rig_.Summary().closed());
}

TEST_F(LedgerStamps, RefuseTheOnlyVentilatorIfItsEpochHasFallen) {  // R217
  Send(Channel::kResults, Opens(kBatch, 9), kOwn);
  rig_.state().set_ventilator_epoch(5);
  rig_.SayState();
  rig_.Sent();
  Send(Channel::kFacts, Facts(About(), 5), 0);
  EXPECT_THAT(rig_.Sent(), ElementsAre(HasSubstr("Correct the clock")));
}

}  // namespace
}  // namespace fanmill
