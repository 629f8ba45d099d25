#include "tests/sim/rollbacks.h"

#include <algorithm>
#include <memory>

#include "lib/core/epoch.h"
#include "tests/sim/process.h"

namespace fanmill::sim {
namespace {

// After the last fault, the servers have exchanged their highest batch numbers by then. R17
constexpr Duration kNumbersAreKnown = Seconds(15);

Duration DrawBelow(Duration most, Random& random) {
  return Micros(static_cast<int64_t>(random.Uniform(static_cast<uint64_t>(most.count()))));
}

void AddBatchAt(Duration opens, bool may_be_lost, ClusterPlan& plan, Random& random) {
  BatchPlan batch = BatchPlan::Draw(static_cast<uint32_t>(plan.batches.size()), random);
  batch.opens = opens;
  batch.may_be_lost = may_be_lost;
  // A rollback also takes back steering, and the record that a task has started.
  batch.clumsy = batch.no_rerun = batch.has_files = false;
  batch.steps.clear();
  plan.batches.push_back(std::move(batch));
}

}  // namespace

void DrawRollbacks(ClusterPlan& plan, Faults& faults, Random& random) {
  plan.batches.clear();
  plan.forgetful = true;
  plan.loses_book = plan.impostors = plan.is_pipeline = false;
  plan.sink_memory = plan.sink_disk = plan.spool_bytes = plan.page_batches_max = 0;
  plan.ending = Ending::kDrainAfter;
  const bool is_single = OneIn(random, 2);
  Duration last{0};
  for (int left = is_single ? 1 : 2; left > 0; --left) {
    Rollback& rollback = plan.rollbacks.emplace_back();
    rollback.at = last + Seconds(3) + DrawBelow(Seconds(8), random);
    if (!OneIn(random, 4)) rollback.copied = DrawBelow(rollback.at, random);
    if (OneIn(random, 2)) {
      const uint64_t some = 1 + random.Uniform(6);
      rollback.servers = {(some & 1) != 0, (some & 2) != 0, (some & 4) != 0};
    }
    for (uint64_t batches = 1 + random.Uniform(3); batches > 0; --batches) {
      AddBatchAt(last + DrawBelow(rollback.at - last, random), true, plan, random);
    }
    last = rollback.at;
  }
  // Noise repeats messages of dead servers, which may then take a number or an epoch. R216, R217
  const bool servers_agree =
      is_single && faults.noise_per_message == 0 && plan.rollbacks[0].servers == Rollback().servers;
  plan.rollbacks[0].is_clock_behind = servers_agree && OneIn(random, 3);
  AddBatchAt(last + Millis(1), !servers_agree, plan, random);
  faults.until = std::max(faults.until, Instant{} + last + Seconds(1));
  AddBatchAt(faults.until.time_since_epoch() + kNumbersAreKnown, false, plan, random);
}

void ScheduleRollback(const Rollback& rollback, const std::vector<Process*>& servers,
                      Scheduler& scheduler) {
  for (size_t i = 0; i < servers.size(); ++i) {
    if (!rollback.servers[i]) continue;
    const auto copy = std::make_shared<Process::State>();
    Process* const server = servers[i];
    if (rollback.copied.has_value()) {
      scheduler.At(Instant{} + *rollback.copied, [=] { *copy = server->CopyState(); });
    }
    scheduler.At(Instant{} + rollback.at,
                 [=] { server->ReturnWith(*copy, rollback.is_clock_behind); });
  }
}

void Process::ReturnWith(const State& state, bool is_clock_behind) {
  world_.coverage.Count((state.epoch == 0 ? "fault.empty_state." : "fault.older_state.") +
                        setup_.name);
  if (is_clock_behind) world_.coverage.Count("fault.lower_epoch");
  Crash("it returns with an older state");
  disk_ = state.disk;
  disk_.Crash(world_.random);
  if (setup_.role == pb::CONTROLLER) WatchBook(0, disk_.durable());
  epoch_ = state.epoch;
  is_clock_behind_ = is_clock_behind;
}

// As a state directory does it. R217
uint64_t Process::NextEpoch() {
  if (setup_.role == pb::WORKER) return world_.random.Next() | 1;
  if (setup_.role == pb::CLIENT) return epoch_ + 1;
  const auto now = static_cast<uint64_t>(world_.scheduler.now().time_since_epoch().count());
  return EpochAt(is_clock_behind_ ? (epoch_ >> kEpochStartBits) + 1 : now, StartsOf(epoch_) + 1);
}

}  // namespace fanmill::sim
