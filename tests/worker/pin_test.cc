// Pinned tasks get CPUs of their own, in whole cores of one node.
#include <gmock/gmock.h>

#include <cstdint>
#include <vector>

#include "tests/worker/grants_rig.h"
#include "worker/cpu_pool.h"

namespace fanmill {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Node 0 has the cores {0, 4} and {1, 5}, and node 1 has {2, 6} and {3, 7}.
worker::CpuPool TwoNodes(uint32_t slots = 8, bool owns_first = true) {
  std::vector<LogicalCpu> cpus(8);
  for (uint32_t id = 0; id < 8; ++id) cpus[id] = {id, id % 4, id % 4 / 2, owns_first || id % 4 > 1};
  worker::CpuPool pool(slots);
  pool.Set(cpus);
  return pool;
}

TEST(CpuPool, GivesATaskWholeCoresOfOneNode) {  // R243
  worker::CpuPool pool = TwoNodes();
  EXPECT_THAT(pool.Take(1), ElementsAre(0));
  EXPECT_THAT(pool.Take(4), ElementsAre(2, 3, 6, 7));
  EXPECT_THAT(pool.Take(2), ElementsAre(1, 5));
}

TEST(CpuPool, UsesAllCoresBeforeTheirSecondThreadsAndAllCpusBeforeItSharesOne) {  // R243
  worker::CpuPool pool = TwoNodes(10);
  for (const uint32_t id : {0, 2, 1, 3, 4, 6, 5, 7, 0, 2})
    EXPECT_THAT(pool.Take(1), ElementsAre(id));
  pool.Release({7});
  EXPECT_THAT(pool.Take(1), ElementsAre(7));
}

TEST(CpuPool, LeavesItsPartOnlyForAWiderTask) {  // R243
  worker::CpuPool pool = TwoNodes(30, false);
  for (int i = 0; i < 2; ++i) EXPECT_THAT(pool.Take(4), ElementsAre(2, 3, 6, 7));
  EXPECT_THAT(pool.Take(6), ElementsAre(0, 2, 3, 4, 6, 7));
  EXPECT_EQ(pool.Take(9).size(), 8u);
}

TEST(CpuPool, GivesAToolItsLastCpusIfTheyAreFree) {  // R243
  worker::CpuPool pool = TwoNodes();
  const auto first = pool.TakeForTool(0, 2);
  const auto second = pool.TakeForTool(1, 2);
  pool.Release(first);
  pool.Release(second);
  EXPECT_EQ(pool.TakeForTool(1, 2), second);
  EXPECT_THAT(pool.Take(1), ElementsAre(first[0]));
  EXPECT_THAT(pool.TakeForTool(0, 2), ElementsAre(1, 5));
}

TEST_F(SessionGrants, PinsOnlyTasksWithPinAndFollowsAChangedMask) {  // R243
  stage_.Join();
  stage_.session.SetCpus({{0}, {1}, {2}, {3}});
  Define(1, 1);
  Define(2, 2);
  Define(3, 0);
  for (const uint32_t batch : {2, 3}) specs_[batch].mutable_needs()->set_pin(true);
  const auto pinned = [this](uint32_t batch) {
    return running_.at(Send(batch).at(0)).grant->pinned;
  };
  EXPECT_THAT(pinned(1), IsEmpty());
  EXPECT_THAT(pinned(2), ElementsAre(0, 1));
  stage_.session.SetCpus({{1}, {8}});
  EXPECT_THAT(pinned(3), ElementsAre(8));
  End(2);
  EXPECT_THAT(pinned(3), ElementsAre(1));
}

}  // namespace
}  // namespace fanmill
