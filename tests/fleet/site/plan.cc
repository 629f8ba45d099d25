#include "tests/fleet/site/plan.h"

#include <algorithm>
#include <initializer_list>

#include "lib/core/random.h"

namespace fanmill::site {
namespace {

class Dice {
 public:
  explicit Dice(uint64_t seed) : random_(seed) {}

  bool OneIn(uint64_t cases) { return random_.Uniform(cases) == 0; }
  uint32_t UpTo(uint32_t most) { return 1 + static_cast<uint32_t>(random_.Uniform(most)); }
  Duration UpTo(Duration most) { return Seconds(UpTo(static_cast<uint32_t>(most / Seconds(1)))); }
  template <typename T>
  T OneOf(std::initializer_list<T> values) {
    return values.begin()[random_.Uniform(values.size())];
  }

 private:
  Random random_;
};

BatchPlan DrawBatch(Dice& dice, uint32_t places) {
  BatchPlan batch;
  const Duration usual = dice.OneOf({Seconds(20), 5 * kMinute, 20 * kMinute});
  if (dice.OneIn(2)) batch.expected = usual;
  if (dice.OneIn(2)) {
    const Duration quick = dice.OneOf({Seconds(0), Seconds(1)});
    batch.tasks.assign(dice.OneOf({1, 1, 30}), quick);
  }
  const bool is_mixed = dice.OneIn(2);
  for (uint32_t left = dice.UpTo(8 * places); left > 0; --left) {
    batch.tasks.push_back(is_mixed && dice.OneIn(2) ? Seconds(1) : usual / 2 + dice.UpTo(usual));
  }
  return batch;
}

void DrawNodes(Dice& dice, Plan& plan) {
  plan.nodes.resize(1 + dice.UpTo(2 * plan.workers_max));
  plan.jobs_per_node = dice.OneOf({1, 1, 4});
  plan.heeds_avoid = dice.OneIn(2);
  for (int bad = dice.OneOf({0, 0, 1, 3}); bad > 0; --bad) {
    const uint32_t node = dice.OneIn(3) ? 0 : dice.UpTo(plan.nodes.size() - 1) - 1;
    plan.nodes[node] =
        dice.OneOf({NodeKind::kFails, NodeKind::kHangs, NodeKind::kDead, NodeKind::kKills});
  }
  if (dice.OneIn(8)) {
    plan.breaks = dice.OneIn(2) ? Duration{0} : dice.UpTo(kHour);
    if (dice.OneIn(2)) plan.recovers = plan.breaks + dice.UpTo(kHour);
  }
}

void DrawScheduler(Dice& dice, Plan& plan) {
  if (dice.OneIn(3)) plan.kind = {};
  plan.queue_wait = dice.OneOf({Seconds(2), Seconds(30), 10 * kMinute, kHour, 2 * kHour});
  if (dice.OneIn(2)) plan.queue_spread = plan.queue_wait;
  plan.setup = dice.OneOf({Seconds(1), Seconds(1), Seconds(70), 7 * kMinute});
  if (dice.OneIn(3)) plan.quota = dice.UpTo(plan.workers_max + 1) - 1;
  if (dice.OneIn(3)) plan.other_job_ends = dice.UpTo(2 * kHour);
  plan.admits_part = dice.OneIn(2);
  plan.has_sidecar = dice.OneIn(4);
  if (dice.OneIn(4)) plan.preempts_every = dice.OneOf({kHour / 2, 3 * kHour});
  plan.requeues = dice.OneIn(2);
  if (!plan.kind.IsSlurm()) plan.list_lag = dice.OneOf({Seconds(0), Seconds(10), Seconds(40)});
  if (dice.OneIn(4)) plan.list_down = dice.UpTo(20 * kMinute);
  // Only the list can show a job whose id is lost, and it has 15 s for that.
  if (plan.list_lag < Seconds(15) && dice.OneIn(4)) plan.loses_reply_of = dice.UpTo(5u);
}

BatchPlan Alike(size_t tasks, Duration length) {
  return {std::vector<Duration>(tasks, length), length};
}

}  // namespace

Plan DrawPlan(uint64_t seed) {
  Dice dice(seed);
  Plan plan;
  plan.seed = seed;
  plan.workers_max = dice.OneOf({1, 2, 5, 10, 20});
  plan.slots = dice.OneOf({1, 1, 3});
  plan.job_time = dice.OneOf({kHour, 4 * kHour});
  plan.idle_time = dice.OneOf({Seconds(10), 5 * kMinute});
  DrawNodes(dice, plan);
  DrawScheduler(dice, plan);
  plan.batches = {DrawBatch(dice, plan.workers_max * plan.slots)};
  for (int further = dice.OneOf({0, 1, 2}); further > 0; --further) {
    BatchPlan& batch = plan.batches.emplace_back(DrawBatch(dice, plan.workers_max));
    batch.arrives = dice.UpTo(2 * kHour);
    if (dice.OneIn(3)) batch.shape.gpus = 1;
  }
  if (dice.OneIn(3)) plan.allocator_dies = dice.UpTo(dice.OneOf({2 * kMinute, 2 * kHour}));
  plan.down = dice.OneIn(4) ? dice.UpTo(dice.OneOf({2 * kMinute, 2 * kHour})) : 8 * kHour;
  return plan;
}

Plan LongQueue() {
  Plan plan;
  plan.queue_wait = kHour;
  plan.workers_max = 100;
  plan.job_time = 24 * kHour;
  plan.batches = {Alike(100, 10 * kHour)};
  plan.down = 9 * kHour;
  return plan;
}

Plan FullQuota(uint32_t quota) {
  Plan plan;
  plan.quota = quota;
  plan.job_time = kHour;
  plan.batches = {Alike(1000, 10 * kMinute)};
  plan.down = 4 * kHour;
  return plan;
}

Plan OneNodeInTen(NodeKind kind, uint32_t nodes, Duration queue_wait) {
  Plan plan;
  plan.nodes.clear();
  for (uint32_t node = 0; node < nodes; ++node) {
    if (node % 10 > 0) plan.nodes.push_back(NodeKind::kGood);
    if (node % 10 == 0 && kind != NodeKind::kGood) plan.nodes.push_back(kind);
  }
  plan.workers_max = nodes;
  plan.queue_wait = queue_wait;
  plan.batches = {Alike(60 * std::ranges::count(plan.nodes, NodeKind::kGood), 10 * kMinute)};
  return plan;
}

Plan BrokenSite(NodeKind kind, Duration queue_wait) {
  Plan plan;
  plan.nodes.assign(plan.nodes.size(), kind);
  plan.workers_max = 100;
  plan.queue_wait = queue_wait;
  plan.batches = {Alike(1000, 10 * kMinute)};
  plan.down = 24 * kHour;
  return plan;
}

}  // namespace fanmill::site
