// A batch hands out no fresh tasks while its reader holds back many results for an earlier task.
#include "tests/ventilator/steering_rig.h"

namespace fanmill {
namespace {

class AwaitedTask : public testing::Test, public SteeringRig {
 protected:
  AwaitedTask() { Tell(); }

  void AwaitBelow(uint32_t batch, uint64_t below) {
    pb::KnownFacts known;
    known.set_batch(batch);
    known.set_awaits_below(below);
    Facts(known);
  }
};

TEST_F(AwaitedTask, IsRetriedWhileFreshTasksWait) {  // R189
  Ready(1, 1);
  pb::Spec spec = ExecSpec();
  spec.set_retries(1);
  const uint32_t batch = Submit(spec, 3);
  AwaitBelow(batch, 1);
  FailWhole(Chunks().at(0));
  EXPECT_EQ(Drain(), List{0});
  EXPECT_TRUE(Progress(batch).waiting().starts_with("-k: "));
  AwaitBelow(batch, 0);
  EXPECT_EQ(Drain(), (List{1, 2}));
}

TEST_F(AwaitedTask, PausesTasksWithCostsOnlyIfItHasStarted) {  // R189
  Ready(1, 1);
  const uint32_t batch = Open(ExecSpec());
  AppendCosts(batch, 0, {100'000'000, 300'000'000, 200'000'000});
  Seal(batch, 3);
  StartBatch(batch);
  AwaitBelow(batch, 2);
  EXPECT_EQ(Drain(), List{1});
  AwaitBelow(batch, 1);
  EXPECT_EQ(Drain(), (List{0, 2}));
}

TEST_F(AwaitedTask, PausesItsBatchUntilItHasPassedTheGate) {  // R170, R189
  Ready(1, 4);
  pb::Spec spec = ExecSpec();
  spec.mutable_order()->set_after_each(Submit(ExecSpec(), 2));
  const auto earlier = Chunks();
  const uint32_t batch = Submit(spec, 2);
  AwaitBelow(batch, 1);
  AckWhole({earlier.at(1).chunk()});
  AwaitBelow(batch, 1);
  EXPECT_EQ(Drain(), List{});
  AckWhole({earlier.at(0).chunk()});
  AwaitBelow(batch, 1);
  EXPECT_EQ(Drain(), (List{0, 1}));
}

}  // namespace
}  // namespace fanmill
