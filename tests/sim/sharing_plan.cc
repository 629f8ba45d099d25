// Draws the options with which batches share a cluster. The first worker never leaves for good, so
// it suits every batch that has to end by itself.
#include <algorithm>
#include <cstdint>
#include <string>

#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "tests/sim/plan.h"

namespace fanmill::sim {
namespace {

constexpr uint64_t kMemoryUnit = 100 << 20;
// A task with needs costs several messages, and the run should stay short.
constexpr uint64_t kSharingTasksMax = 60;

uint32_t DrawUpTo(Random& random, uint64_t most) {
  return 1 + static_cast<uint32_t>(random.Uniform(most));
}

void DrawOffer(bool is_first, WorkerPlan& worker, Random& random) {
  Resources& resources = worker.resources;
  if (OneIn(random, 3)) worker.slots += 3;
  resources.memory_bytes = kMemoryUnit * (is_first ? 4 + random.Uniform(8) : random.Uniform(10));
  for (const std::string name : {"gpu", "licence"}) {
    if (!is_first && OneIn(random, 2)) continue;
    for (uint32_t item = DrawUpTo(random, 3); item > 0; --item) {
      resources.items[name].push_back(name + std::to_string(item));
    }
  }
  if (is_first || OneIn(random, 2)) resources.tags.emplace_back("ssd");
  if (!is_first && OneIn(random, 2)) resources.tags.emplace_back("old");
  worker.is_job = !OneIn(random, 4);
}

void DrawMemory(const WorkerPlan& first, BatchPlan& batch, Random& random) {
  const uint64_t bytes = kMemoryUnit * DrawUpTo(random, OneIn(random, 4) ? 4 : 2);
  batch.needs.set_memory_bytes(bytes);
  if (batch.plain || OneIn(random, 4)) return;
  batch.greedy_percent = DrawUpTo(random, 30);
  if (batch.no_rerun || OneIn(random, 4)) return;
  batch.needs.set_memory_max_bytes(
      std::min(bytes * (1 + DrawUpTo(random, 4)), first.resources.memory_bytes));
}

void DrawNeeds(const WorkerPlan& first, BatchPlan& batch, Random& random) {
  v1::Needs& needs = batch.needs;
  if (OneIn(random, 2)) needs.set_cpus(DrawUpTo(random, first.slots));
  if (OneIn(random, 2)) DrawMemory(first, batch, random);
  for (const auto& [name, items] : first.resources.items) {
    if (!OneIn(random, 3)) continue;
    v1::Amount& amount = *needs.add_items();
    amount.set_name(name);
    amount.set_count(DrawUpTo(random, items.size()));
    if (name != "gpu" || batch.plain || batch.seed % 2 == 0) continue;
    batch.broken_gpu = "gpu1";
    batch.flaky_percent = 100 - batch.fails_percent;
  }
  if (OneIn(random, 5)) needs.add_on()->add_any("ssd");
  if (OneIn(random, 8)) {
    v1::Tags& tags = *needs.add_on();
    tags.add_any(WorkerNameOf(0));
    tags.add_any(HostNameOf(1));
  }
  if (OneIn(random, 5)) needs.add_not_on(OneIn(random, 2) ? "old" : WorkerNameOf(1));
  if (batch.cancel_after.has_value() && OneIn(random, 4)) needs.set_cpus(first.slots + 1);
}

void DrawOrder(BatchPlan& batch, Random& random) {
  if (OneIn(random, 2)) batch.after_each = static_cast<uint32_t>(random.Uniform(batch.index));
  batch.partner_offset = batch.seed % 4 == 0 ? 2 : 0;
  for (uint32_t earlier = 0; earlier < batch.index; ++earlier) {
    if (OneIn(random, uint64_t{3} * batch.index)) batch.after.push_back(earlier);
    if (OneIn(random, uint64_t{5} * batch.index)) batch.after_any.push_back(earlier);
  }
  if (OneIn(random, 4)) batch.opens += Seconds(DrawUpTo(random, 6));  // The others may have ended.
}

void DrawNumbers(BatchPlan& batch, Random& random) {
  uint64_t number = 0;
  for (uint64_t task = 0; task < batch.tasks; ++task) {
    number += OneIn(random, 4) ? DrawUpTo(random, 3) : 1;
    batch.numbers.Add(number);
  }
}

void Shrink(BatchPlan& batch, uint64_t tasks_max) {
  batch.tasks = std::min(batch.tasks, tasks_max);
  for (SteerStep& step : batch.steps) {
    if (step.tasks.empty()) continue;
    step.tasks.Remove(batch.tasks, UINT64_MAX);
    if (step.tasks.empty()) step.tasks.Add(batch.tasks - 1);
  }
}

ClusterPlan DrawPipeline(Random& random) {
  ClusterPlan plan;
  plan.is_pipeline = true;
  plan.workers.resize(DrawUpTo(random, 3));
  for (WorkerPlan& worker : plan.workers) worker.slots = DrawUpTo(random, 4);
  plan.batches.resize(1 + DrawUpTo(random, 4));
  for (uint32_t index = 0; index < plan.batches.size(); ++index) {
    BatchPlan& batch = plan.batches[index];
    const bool is_short = OneIn(random, 3);
    batch.index = index;
    batch.seed = random.Next();
    batch.tasks = DrawUpTo(random, is_short ? 300 : 30);
    batch.run_max = Millis(is_short ? 2 : 400);
    batch.opens = Millis(DrawUpTo(random, 1'000));
  }
  return plan;
}

void NeedShare(const std::string& name, uint32_t shares, v1::Needs& needs) {
  const auto found = std::ranges::find(*needs.mutable_items(), name, &v1::Amount::name);
  v1::Amount& amount = found == needs.mutable_items()->end() ? *needs.add_items() : *found;
  amount.set_name(name);
  amount.set_count(1);
  amount.set_shares(shares);
}

// The first batch could keep all GPUs for a minute, and small batches of each kind want them too.
ClusterPlan DrawContest(Random& random) {
  ClusterPlan plan;
  WorkerPlan& worker = plan.workers.emplace_back();
  const uint32_t gpus = DrawUpTo(random, 2);
  worker.slots = 4 + DrawUpTo(random, 5);
  for (uint32_t gpu = 0; gpu < gpus; ++gpu)
    worker.resources.items["gpu"].push_back(std::to_string(gpu));
  plan.batches.resize(1 + DrawUpTo(random, 3));
  for (uint32_t index = 0; index < plan.batches.size(); ++index) {
    BatchPlan& batch = plan.batches[index];
    batch.index = index;
    batch.seed = random.Next();
    batch.owner = OneIn(random, 2) ? "a" : "b";
    batch.is_stream = index == 0;
    batch.run_min = Millis(900);
    batch.run_max = Millis(2'100);
    const uint32_t shares = OneIn(random, 3) ? 1 : 1 + DrawUpTo(random, 3);
    NeedShare("gpu", shares > 1 ? shares : 0, batch.needs);
    batch.tasks = batch.is_stream ? 40 * gpus * shares : DrawUpTo(random, 3);
    if (batch.is_stream) continue;
    batch.opens = Seconds(3 + DrawUpTo(random, 6));
    if (shares == 1) batch.needs.mutable_items(0)->set_count(DrawUpTo(random, gpus));
    if (OneIn(random, 4)) batch.needs.set_cpus(worker.slots);
  }
  return plan;
}

}  // namespace

void DrawSharing(ClusterPlan& plan, Random& random) {
  for (WorkerPlan& worker : plan.workers) DrawOffer(&worker == &plan.workers[0], worker, random);
  for (WorkerPlan& worker : plan.workers)
    worker.has_job_id = worker.is_job && plan.batches[0].seed % 2 == 0;
  for (uint64_t more = plan.forgetful ? 0 : random.Uniform(4); more > 0; --more) {
    BatchPlan batch = BatchPlan::Draw(static_cast<uint32_t>(plan.batches.size()), random);
    batch.large_percent = 0;  // The limits of the plan may have no room for them.
    batch.run_min = std::min(batch.run_min, Millis(300));
    batch.run_max = std::min(batch.run_max, Millis(1'500));
    Shrink(batch, DrawUpTo(random, 12));
    plan.batches.push_back(batch);
  }
  const uint32_t owners = DrawUpTo(random, 3);
  for (BatchPlan& batch : plan.batches) {
    batch.owner = std::string(random.Uniform(owners), 'a');  // An older client names none.
    if (OneIn(random, 3)) batch.priority = static_cast<int32_t>(random.Uniform(4)) - 1;
    if (OneIn(random, 4)) batch.max_running = DrawUpTo(random, 3);
    const bool may_stop = batch.cancel_after.has_value() || batch.MayHalt();  // R163
    if (batch.max_running == 2 && !may_stop) batch.limit_of = UINT32_MAX;
    if (!OneIn(random, 3)) DrawNeeds(plan.workers[0], batch, random);
    // A ventilator without its manifest gives the numbers of batches out again.
    if (batch.index > 0 && !plan.forgetful) DrawOrder(batch, random);
    if (NeedsGrant(batch.needs) || batch.max_running > 0 || !batch.plain) {
      Shrink(batch, DrawUpTo(random, kSharingTasksMax));
    }
    if (batch.tasks <= kSharingTasksMax && OneIn(random, 4)) DrawNumbers(batch, random);
  }
  if (OneIn(random, 2)) plan.line_width = DrawUpTo(random, 2);
  if (OneIn(random, 3)) plan.started_per_owner_max = DrawUpTo(random, 3);
  if (OneIn(random, 2)) plan.page_batches_max = DrawUpTo(random, 3);
  if (OneIn(random, 3)) plan.heartbeat_bytes = DrawUpTo(random, 300);
}

void DrawGroups(ClusterPlan& plan, Random& random) {
  if (OneIn(random, 3)) plan = DrawPipeline(random);
  for (BatchPlan& batch : plan.batches) {
    if (!plan.is_pipeline && OneIn(random, 5)) continue;
    batch.group = !plan.is_pipeline && OneIn(random, 5) ? 2 : 1;
    batch.rank_base = (uint64_t{1} << 32) - random.Uniform(200'000);
    batch.costs = false;
  }
}

void DrawShares(ClusterPlan& plan, Random& random) {
  if (OneIn(random, 5)) {
    plan = DrawContest(random);
    return;
  }
  if (plan.workers[0].resources.items.empty()) DrawSharing(plan, random);
  const uint64_t group = OneIn(random, 5) ? 1 : 0;
  for (BatchPlan& batch : plan.batches) {
    batch.needs.set_pin(OneIn(random, 3));
    if (!OneIn(random, 3)) {
      const uint32_t shares = OneIn(random, 8) ? kSharesMax : 1 + DrawUpTo(random, 2);
      NeedShare(OneIn(random, 5) ? "licence" : "gpu", shares, batch.needs);
    }
    if (NeedsGrant(batch.needs)) Shrink(batch, kSharingTasksMax);
    batch.group = group;
    batch.costs = batch.costs && group == 0;
  }
}

}  // namespace fanmill::sim
