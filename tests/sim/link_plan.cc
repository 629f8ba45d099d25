#include "tests/sim/link_plan.h"

#include <algorithm>

#include "lib/core/limits.h"
#include "tests/sim/roles.h"

namespace fanmill::sim {
namespace {

constexpr uint64_t kKbitPerWorkerMin = 100;

// Each doubling is about equally likely, and both ends occur.
uint64_t DrawScale(uint64_t least, uint64_t most, Random& random) {
  uint64_t doublings = 1;
  while (least << doublings <= most) ++doublings;
  const uint64_t base = least << random.Uniform(doublings);
  return std::min(most, OneIn(random, 3) ? base : base + random.Uniform(base));
}

Duration DrawTime(uint64_t least_ms, uint64_t most_ms, Random& random) {
  return Millis(static_cast<int64_t>(DrawScale(least_ms, most_ms, random)));
}

LinkPlan DrawLink(uint64_t kbit_per_s_min, Random& random) {
  LinkPlan link;
  for (uint64_t left = OneIn(random, 3) ? 2 + random.Uniform(2) : 1; left > 0; --left) {
    const auto draw = [&] { return DrawScale(kbit_per_s_min, 32 * kbit_per_s_min, random); };
    const uint64_t up = draw();
    link.rates.push_back({up, OneIn(random, 2) ? up : draw()});
  }
  link.changes_every = DrawTime(1'000, 10'000, random);
  link.delay = DrawTime(1, 100, random);
  link.queue = DrawTime(20, 300, random);
  link.is_tunnel = OneIn(random, 3);
  return link;
}

// The batch fills the first link for some seconds.
void DrawLoad(ClusterPlan& plan, Random& random) {
  BatchPlan& batch = AddLoad(plan, 0);
  batch.seed = random.Next();
  batch.opens += DrawTime(1, 8'000, random);
  batch.run_max = DrawTime(10, 1'000, random);
  batch.costs = OneIn(random, 2);
  uint64_t* const sizes[] = {&batch.value_bytes, &batch.output_bytes, &batch.argument_bytes};
  for (int left = OneIn(random, 3) ? 2 : 1; left > 0; --left) {
    uint64_t& bytes = *sizes[random.Uniform(std::size(sizes))];
    bytes = DrawScale(2 << 10, kTaskPayloadBytesMax, random);
  }
  if (OneIn(random, 4)) batch.spec_bytes = DrawScale(8 << 10, kSpecBytesMax - 1024, random);
  const uint64_t bytes = plan.links[0].MeanRate().up * 125 * (10 + random.Uniform(40));
  const uint64_t each = batch.value_bytes + batch.output_bytes + batch.argument_bytes;
  batch.tasks = std::clamp<uint64_t>(std::min<uint64_t>(bytes, 16 << 20) / each, 3, 300);
  if (OneIn(random, 8)) batch.cancel_after = DrawTime(2'000, 20'000, random);
  if (!OneIn(random, 4)) return;
  batch.link = plan.links.size();
  plan.links.push_back(DrawLink(5 * kKbitPerWorkerMin, random));
}

Incident DrawIncident(const ClusterPlan& plan, Random& random) {
  Incident incident;
  incident.at = kLoadOpens + DrawTime(2'000, 20'000, random);
  incident.host = static_cast<HostId>(random.Uniform(kSinkHost + 1));
  if (OneIn(random, 2)) return incident;
  incident.host = kFirstWorkerHost + static_cast<HostId>(random.Uniform(plan.workers.size()));
  incident.kind = static_cast<Incident::Kind>(random.Uniform(3));
  if (incident.kind != Incident::kCrash) incident.lasts = DrawTime(3'000, 60'000, random);
  return incident;
}

}  // namespace

Scenario DrawLinks(uint64_t seed) {
  Random random(seed);
  Scenario run;
  run.seed = seed;
  ClusterPlan& plan = run.plan;
  plan.checkpoint_rows = 64;
  for (uint64_t links = OneIn(random, 3) ? 2 + random.Uniform(2) : 1; links > 0; --links) {
    const uint64_t workers = 1 + random.Uniform(links == 1 ? 6 : 2);
    for (uint64_t i = 0; i < workers; ++i) {
      WorkerPlan& worker = plan.workers.emplace_back();
      worker.slots = 1 + static_cast<uint32_t>(random.Uniform(4));
      worker.machine = static_cast<uint32_t>(plan.workers.size());
      worker.link = plan.links.size();
      if (i > 0 && OneIn(random, 4)) worker.arrives = kLoadOpens + DrawTime(500, 4'000, random);
      if (OneIn(random, 4)) worker.leaves = kLoadOpens + DrawTime(500, 16'000, random);
    }
    plan.links.push_back(DrawLink(workers * kKbitPerWorkerMin, random));
  }
  for (int left = OneIn(random, 3) ? 2 : 1; left > 0; --left) DrawLoad(plan, random);
  if (OneIn(random, 4)) plan.spool_bytes = DrawScale(256 << 10, 4 << 20, random);
  if (OneIn(random, 4)) plan.inflows = {.bytes = 1 << 20, .turns = 2};
  if (OneIn(random, 3)) plan.ending = Ending::kDrainAfter;
  if (seed % 4 == 1) run.faults.Add(DrawIncident(plan, random));
  if (seed % 4 != 3) return run;
  run.faults = Faults::Draw(random);
  run.faults.until += kLoadOpens + DrawTime(2'000, 20'000, random);
  run.faults.results_kib_per_s = 0;
  run.faults.deaths_for_good = false;  // The floor counts on all links and slots.
  return run;
}

Scenario Crowd(uint32_t workers, uint32_t slots, uint64_t kbit_per_s) {
  Scenario run;
  run.seed = 1;
  run.plan.checkpoint_rows = 4096;
  run.plan.links.emplace_back().rates = {{kbit_per_s, kbit_per_s}};
  for (uint32_t i = 0; i < workers; ++i) {
    WorkerPlan& worker = run.plan.workers.emplace_back();
    worker.slots = slots;
    worker.machine = i % 64;
    worker.link = 0;
  }
  return run;
}

BatchPlan& AddLoad(ClusterPlan& plan, uint64_t tasks) {
  BatchPlan& batch = plan.batches.emplace_back();
  batch.index = static_cast<uint32_t>(plan.batches.size() - 1);
  batch.seed = 7 + batch.index;
  batch.tasks = tasks;
  batch.run_min = Millis(5);
  batch.run_max = Millis(20);
  batch.opens = kLoadOpens;
  batch.is_frugal = batch.has_even_outputs = true;
  return batch;
}

Outcome SimulateBurst(uint32_t workers, bool has_values) {
  constexpr uint64_t kFullFleet = 4096;
  Scenario run = Crowd(workers, 1, uint64_t{1'000'000} * workers / kFullFleet);
  InflowLimits& inflows = run.plan.inflows;
  inflows.bytes = inflows.bytes * workers / kFullFleet;
  inflows.turns = std::max<size_t>(1, inflows.turns * workers / kFullFleet);
  BatchPlan& batch = AddLoad(run.plan, workers);
  batch.min_workers = workers;
  batch.run_min = batch.run_max = Seconds(1);
  (has_values ? batch.value_bytes : batch.output_bytes) = 1'000'000;
  Outcome outcome = Simulate(run);
  if (outcome.traffic.closed.time_since_epoch() - batch.opens > outcome.traffic.floor * 6 / 5)
    outcome.failures.emplace_back("the results took more than 1.2 times their floor");
  return outcome;
}

}  // namespace fanmill::sim
