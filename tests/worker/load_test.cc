// The executor's figures of load reach the accounts. R271
#include "tests/worker/stage.h"

namespace fanmill {
namespace {

LoadMeasured SomeLoad(uint32_t batch) {
  pb::HostLoad load;
  load.set_cpu_wait_us(1);
  load.set_disk_wait_us(2);
  load.set_swap_wait_us(3);
  load.set_cpus(4);
  load.set_window_us(5);
  load.set_busy_us(6);
  load.set_own_us(7);
  load.set_steal_us(8);
  load.set_throttled_us(9);
  return {batch, load};
}

TEST(SessionLoad, AddsUpTheFiguresOfARunningAndOfAnEndedBatch) {  // R271
  Stage stage;
  stage.Join();
  pb::BatchState& batch = *stage.state().add_batches();
  batch.set_batch(1);
  batch.set_started(true);
  stage.HearState();
  stage.HearChunk(1, 0, 1);
  pb::Envelope envelope = stage.From(pb::VENTILATOR, kEpoch);
  envelope.mutable_spec_reply()->set_batch(1);
  envelope.mutable_spec_reply()->mutable_spec()->set_handler("exec");
  stage.Hear(Channel::kLease, std::move(envelope));
  stage.Hear(Channel::kExecutor, SomeLoad(1));
  pb::Heartbeat heartbeat;
  for (int i = 0; i < 100 && heartbeat.so_far().empty(); ++i) {
    stage.Wait(Millis(100));
    heartbeat = stage.Said(pb::Envelope::kHeartbeat).heartbeat();
  }
  ASSERT_EQ(heartbeat.so_far_size(), 1);
  EXPECT_EQ(heartbeat.so_far(0).load().cpu_wait_us(), 1u);

  stage.Hear(Channel::kExecutor, SomeLoad(1));
  stage.HearRan(0, 1, 0, 1, Millis(100));
  batch.set_ended(true);
  stage.HearState();
  stage.Wait(Millis(100));
  heartbeat = stage.Said(pb::Envelope::kHeartbeat).heartbeat();
  ASSERT_EQ(heartbeat.accounts_size(), 1);
  const pb::HostLoad& sum = heartbeat.accounts(0).load();
  EXPECT_EQ((std::vector<uint64_t>{sum.cpu_wait_us(), sum.disk_wait_us(), sum.swap_wait_us(),
                                   sum.cpus(), sum.window_us(), sum.busy_us(), sum.own_us(),
                                   sum.steal_us(), sum.throttled_us()}),
            (std::vector<uint64_t>{2, 4, 6, 4, 10, 12, 12, 16, 10}));
}

TEST(BatchLoads, KeepsNothingWithoutAnAccountAndKnowsThatBuiltInTasksDoNotWait) {  // R271
  worker::SlotAccounts accounts(1, Instant{});
  worker::BatchLoads loads(accounts);
  accounts.TasksCame(Instant{}, 1);
  loads.Add(SomeLoad(1));
  accounts.Forget(1);
  loads.ForgetBatches();
  loads.Add(SomeLoad(1));
  pb::SlotAccount account;
  account.set_batch(1);
  loads.Fill(nullptr, account);
  EXPECT_FALSE(account.has_load());
  pb::Spec spec;
  spec.set_handler("sleep");
  loads.Fill(&spec, account);
  EXPECT_TRUE(account.load().has_cpu_wait_us());
}

}  // namespace
}  // namespace fanmill
