#include "tests/sim/gang_plan.h"

#include <algorithm>
#include <string>

#include "tests/sim/link_plan.h"

namespace fanmill::sim {
namespace {

uint32_t DrawFrom(uint32_t least, uint64_t most, Random& random) {
  return least + static_cast<uint32_t>(random.Uniform(most - least + 1));
}

void TurnIntoGang(BatchPlan& batch, uint32_t parts) {
  batch.tasks = batch.parts = parts;
  batch.no_rerun = true;
  batch.halt.Clear();
  batch.halt.set_count(1);
}

// Keeps the options that a gang may have, and the needs that the first worker suits.
void MakeAnyGang(BatchPlan& batch, uint32_t parts, Random& random) {
  TurnIntoGang(batch, parts);
  batch.plain = batch.costs = false;
  batch.retries = batch.max_running = batch.limit_of = 0;
  batch.run_max = batch.run_min + Millis(DrawFrom(1, OneIn(random, 3) ? 6'000 : 600, random));
  if (!OneIn(random, 4)) batch.fails_percent = batch.flaky_percent = batch.greedy_percent = 0;
  if (batch.has_files) batch.fetch_max = Millis(DrawFrom(1, 8'000, random));
  batch.after_each.reset();
  batch.partner_offset = 0;
  batch.numbers.Clear();
  batch.needs.clear_on();
  batch.needs.clear_not_on();
  batch.needs.clear_memory_max_bytes();
  for (SteerStep& step : batch.steps) {
    if (step.tasks.empty()) continue;
    step.tasks.Clear();
    step.tasks.Add(random.Uniform(parts));
  }
}

// Any batches, options and faults. The lasting workers are alike, and have different hosts.
ClusterPlan DrawMixture(Random& random) {
  ClusterPlan plan;
  do {
    plan = ClusterPlan::Draw(random);
  } while (plan.forgetful || plan.batches.size() < 2);
  plan.lasting_workers = DrawFrom(2, plan.workers.size(), random);
  for (uint32_t index = 1; index < plan.workers.size(); ++index) {
    WorkerPlan& worker = plan.workers[index];
    worker.machine = index < plan.lasting_workers ? index : DrawFrom(0, index, random);
    if (index >= plan.lasting_workers) continue;
    worker.only_noop = false;
    worker.slots = std::max(worker.slots, plan.workers[0].slots);
    worker.resources = plan.workers[0].resources;
  }
  for (BatchPlan& batch : plan.batches) {
    if (batch.index == 0 || !OneIn(random, 3))
      MakeAnyGang(batch, DrawFrom(OneIn(random, 5) ? 1 : 2, plan.lasting_workers, random), random);
  }
  return plan;
}

// A stream could keep all slots for a minute. Long tasks, wide tasks, gangs and a caller compete.
ClusterPlan DrawContest(Random& random) {
  const uint32_t hosts = DrawFrom(2, 4, random);
  const uint32_t slots = DrawFrom(2, 4, random);
  ClusterPlan plan = EqualHosts(hosts, slots);
  if (OneIn(random, 3)) plan.workers.push_back(plan.workers[random.Uniform(hosts)]);
  for (WorkerPlan& worker : plan.workers) {
    worker.resources.items["gpu"] = {"0", "1"};
    if (OneIn(random, 6)) worker.leaves = Millis(DrawFrom(4'000, 12'000, random));
  }
  BatchPlan& stream = AddTasks(plan, 90 * plan.workers.size() * slots, Millis(700));
  stream.run_max = Millis(1'300);
  stream.is_stream = true;
  for (uint32_t left = DrawFrom(2, 6, random); left > 0; --left) {
    const Duration run = Millis(DrawFrom(10, 3'000, random));
    BatchPlan& batch = OneIn(random, 4) ? AddTasks(plan, DrawFrom(1, 2, random), run * 2)
                                        : AddGang(plan, DrawFrom(1, hosts, random), run);
    if (OneIn(random, 2)) batch.needs.set_cpus(DrawFrom(1, slots, random));
    if (!OneIn(random, 3)) continue;
    v1::Amount& gpus = *batch.needs.add_items();
    gpus.set_name("gpu");
    gpus.set_count(DrawFrom(1, 2, random));
  }
  if (OneIn(random, 2)) {
    const uint32_t caller = AddTasks(plan, 1, Millis(10)).index;
    BatchPlan& callee = OneIn(random, 2) ? AddGang(plan, DrawFrom(1, hosts, random), Millis(100))
                                         : AddTasks(plan, 3, Millis(100));
    callee.caller = caller;
    // A drain of the caller's worker would wait for a callee that needs this worker.
    for (WorkerPlan& worker : plan.workers) worker.leaves.reset();
    if (callee.parts == 0)
      callee.needs.add_on()->add_any(HostNameOf(DrawFrom(0, hosts - 1, random)));
  }
  for (BatchPlan& batch : plan.batches) {
    batch.seed = random.Next();
    batch.owner = std::string(1 + random.Uniform(3), 'a');
    if (batch.index > 0) batch.opens += Millis(DrawFrom(0, 6'000, random));
  }
  return plan;
}

Scenario DrawBehindLinks(uint64_t seed, Random& random) {
  Scenario run = DrawLinks(seed);
  ClusterPlan& plan = run.plan;
  plan.lasting_workers = static_cast<uint32_t>(plan.workers.size());
  for (uint32_t left = DrawFrom(1, 3, random); left > 0; --left) {
    uint32_t parts = DrawFrom(1, plan.workers.size(), random);
    if (run.faults.reuse_ports) parts = std::min(parts, kReusedLanePorts);  // Each needs a lane.
    BatchPlan& gang = AddGang(plan, parts, Millis(500));
    gang.opens = kLoadOpens + Millis(DrawFrom(0, 10'000, random));
    gang.is_frugal = true;
  }
  return run;
}

}  // namespace

Scenario DrawGangs(uint64_t seed) {
  Random random(seed);
  if (seed % 11 == 0) return DrawBehindLinks(seed, random);
  Scenario run;
  run.seed = seed;
  run.plan = seed % 3 == 0 ? DrawContest(random) : DrawMixture(random);
  if (seed % 4 != 0) {
    run.faults = Faults::Draw(random);
    run.faults.until += Seconds(DrawFrom(0, 12, random));
    for (BatchPlan& batch : run.plan.batches)
      batch.is_stream = false;  // A fault may take any turn.
  }
  return run;
}

ClusterPlan EqualHosts(uint32_t hosts, uint32_t slots) {
  ClusterPlan plan;
  plan.lasting_workers = hosts;
  plan.checkpoint_rows = 64;
  for (uint32_t machine = 0; machine < hosts; ++machine) {
    WorkerPlan& worker = plan.workers.emplace_back();
    worker.slots = slots;
    worker.machine = machine;
  }
  return plan;
}

BatchPlan& AddTasks(ClusterPlan& plan, uint64_t tasks, Duration run) {
  BatchPlan& batch = plan.batches.emplace_back();
  batch.index = static_cast<uint32_t>(plan.batches.size() - 1);
  batch.seed = 7 + batch.index;
  batch.tasks = tasks;
  batch.run_min = batch.run_max = run;
  batch.opens = kHostsAreReady;
  return batch;
}

BatchPlan& AddGang(ClusterPlan& plan, uint32_t parts, Duration run) {
  BatchPlan& gang = AddTasks(plan, parts, run);
  TurnIntoGang(gang, parts);
  return gang;
}

}  // namespace fanmill::sim
