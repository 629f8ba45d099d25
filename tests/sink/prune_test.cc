// The sink deletes results on request, and above --keep.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sink/ended_batches.h"

namespace fanmill {
namespace {

using testing::AllOf;
using testing::AnyOf;
using testing::ContainsRegex;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;
using testing::StartsWith;

TEST(Prune, DropsWhatHasEndedOnceAndTellsHowMuch) {  // R109
  Rig rig;
  RunThree(rig);
  EXPECT_THAT(Prune(rig, 1), AllOf(StartsWith("forget 1; "), HasSubstr("request: 5"),
                                   ContainsRegex("bytes: [1-9]"), Not(HasSubstr("error"))));
  EXPECT_THAT(Prune(rig, 1),
              Not(AnyOf(HasSubstr("forget"), HasSubstr("bytes"), HasSubstr("error"))));
  EXPECT_THAT(ReadBatch(rig, 1).at(0).error(), HasSubstr("were deleted"));
  EXPECT_THAT(ReadBatch(rig, 2).at(0).error(), IsEmpty());
  EXPECT_TRUE(rig.Summary(1).closed()) << "its report stays";
}

TEST(Prune, LeavesALiveBatchAndAStrangeOneAlone) {  // R109
  Rig rig;
  RunThree(rig);
  rig.Say(Channel::kFacts, Facts(Sealed(2, 4)), 1);
  rig.Sync();
  EXPECT_THAT(Prune(rig, 4), AllOf(HasSubstr("batch 4 has not ended"), Not(HasSubstr("forget")),
                                   Not(HasSubstr("no_such_batch"))));
  EXPECT_THAT(Prune(rig, 99), HasSubstr("no_such_batch: true"));
}

TEST(Prune, IsDoneByTheSinkItselfForBatchesAboveKeepThatNoClientReads) {  // R109
  LedgerOptions options;
  options.keep_batches = 2;
  Rig rig(options);
  rig.Join();
  GiveRoom(rig, kAll);
  for (const uint32_t batch : {2u, 1u}) RunBatch(rig, batch);
  EXPECT_THAT(TakeDropped(rig), IsEmpty());
  const pb::ReadReply first = BeginToRead(rig, 2, 21);
  for (const uint32_t batch : {3u, 4u}) RunBatch(rig, batch);
  EXPECT_THAT(TakeDropped(rig), ElementsAre("forget 1")) << "a client reads batch 2";
  rig.Say(Channel::kFacts, Read(first.next(), 0, 0, 2), 21);
  rig.Tick(Seconds(1));
  EXPECT_THAT(TakeDropped(rig), ElementsAre("forget 2"));
}

TEST(Prune, SparesAfterARestartWhatAClientMayBeReading) {  // R109
  LedgerOptions options;
  options.keep_batches = 1;
  Rig rig(options);
  rig.Join();
  RunBatch(rig, 1);
  BeginToRead(rig, 1, 21);
  RunBatch(rig, 2);
  rig.Restart();
  rig.Tick(Seconds(4));
  EXPECT_THAT(TakeDropped(rig), IsEmpty());
  rig.Tick(Seconds(1));
  EXPECT_THAT(TakeDropped(rig), ElementsAre("forget 1"));
}

TEST(Prune, IsReportedToReadersAndToTheVentilator) {  // R79, R135
  Rig rig;
  RunThree(rig);
  Prune(rig, 2);
  EXPECT_EQ(ReadBatch(rig, 2).at(0).error_kind(), pb::DELETED);
  EXPECT_EQ(ReadBatch(rig, 4).at(0).error_kind(), pb::UNKNOWN_BATCH);
  rig.Sent();
  pb::Envelope ask = FromVentilator();
  for (const uint64_t step : {1, 5}) ask.mutable_facts_request()->mutable_ended()->add_step(step);
  rig.Say(Channel::kFacts, ask, 1);
  EXPECT_THAT(rig.Sent().at(0), HasSubstr("deleted { step: 2 step: 1 step: 1 step: 2 }"))
      << "2, 4 and 5";
}

}  // namespace
}  // namespace fanmill
