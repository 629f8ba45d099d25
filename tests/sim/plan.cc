#include "tests/sim/plan.h"

#include <algorithm>

#include "lib/core/limits.h"

namespace fanmill::sim {
namespace {

// A number that belongs to the task for ever.
uint64_t TaskHash(uint64_t seed, uint64_t task, uint64_t salt) {
  return Random(seed ^ (task * 0x9e3779b97f4a7c15ULL) ^ salt).Next();
}

Duration DrawMillis(Random& random, uint64_t most) {
  return Millis(static_cast<int64_t>(random.Uniform(most)));
}

void DrawRetries(BatchPlan& plan) {
  Random random(plan.seed);
  plan.hopeless = OneIn(random, 3);
  if (OneIn(random, 3)) return;
  plan.retry_delay = DrawMillis(random, OneIn(random, 2) ? 20 : 1'000);
  if (OneIn(random, 2)) plan.retry_delay_max = plan.retry_delay * 3;
}

// The first machine can start everything: somebody must do the work.
void DrawLacking(BatchPlan& plan) {
  Random random(plan.seed ^ 1);
  if (OneIn(random, 4)) plan.lacking = random.Next() & ~uint64_t{1};
}

void DrawLongOrOnce(BatchPlan& plan) {
  Random random(plan.seed ^ 3);
  if (OneIn(random, 6)) plan.full = random.Next() & ~uint64_t{1};
  plan.no_rerun = OneIn(random, 6);
  if (plan.no_rerun) plan.retries = 0;
  if (!OneIn(random, 4)) return;
  plan.tasks = std::min(plan.tasks, 1 + random.Uniform(5));
  plan.run_min = Seconds(4);
  plan.run_max = Seconds(14);
  plan.fails_percent = plan.poison = 0;
}

RangeSet DrawTasks(uint64_t tasks, Random& random) {
  RangeSet drawn;
  for (uint64_t ranges = 1 + random.Uniform(3); ranges > 0; --ranges) {
    const uint64_t begin = random.Uniform(tasks);
    drawn.Add(begin, begin + 1 + random.Uniform(OneIn(random, 2) ? 1 : tasks - begin));
  }
  return drawn;
}

void DrawSteering(BatchPlan& plan) {
  Random random(plan.seed ^ 4);
  if (OneIn(random, 8)) {
    plan.halt.set_now(OneIn(random, 2));
    plan.halt.set_on_ok(plan.fails_percent == 0);
    plan.halt.set_count(1 + random.Uniform(plan.halt.on_ok() ? plan.tasks + 1 : 3));
  }
  if (plan.tasks == 0 || !OneIn(random, 3)) return;
  Random withdrawals(plan.seed ^ 6);
  for (uint64_t steps = 1 + random.Uniform(4); steps > 0; --steps) {
    SteerStep& step = plan.steps.emplace_back();
    step.delay = DrawMillis(random, OneIn(random, 2) ? 300 : 3'000);
    step.action = static_cast<v1::SteerBatch::Action>(random.Uniform(3));
    if (step.action == v1::SteerBatch::CANCEL_TASKS) step.tasks = DrawTasks(plan.tasks, random);
    if (!step.tasks.empty() && OneIn(withdrawals, 2)) step.action = v1::SteerBatch::WITHDRAW_TASKS;
  }
  plan.steps.push_back({DrawMillis(random, 3'000), v1::SteerBatch::RESUME});
}

WorkerPlan DrawWorker(uint32_t index, Random& random) {
  WorkerPlan worker;
  worker.slots = 1 + static_cast<uint32_t>(random.Uniform(4));
  // The first one offers everything and never leaves for good: somebody must do the work.
  worker.only_noop = index > 0 && OneIn(random, 6);
  worker.arrives = DrawMillis(random, OneIn(random, 4) ? 8'000 : 2'000);
  if (OneIn(random, 4)) worker.leaves = Millis(1'000) + DrawMillis(random, 8'000);
  worker.impatient = OneIn(random, 2);
  return worker;
}

// Short, so that they end before the batches.
void DrawTimeLimits(uint64_t seed, std::vector<WorkerPlan>& workers) {
  Random random(seed ^ 2);
  if (!OneIn(random, 3)) return;
  for (WorkerPlan& worker : workers) {
    worker::DepartureOptions limits;
    Duration* const all[] = {&limits.lifetime, &limits.idle_timeout, &limits.controller_timeout};
    *all[random.Uniform(std::size(all))] = Millis(1'000) + DrawMillis(random, 5'000);
    limits.drain_timeout = DrawMillis(random, 200);
    worker.limits = limits;
  }
}

std::string FilledText(const BatchPlan& plan, uint64_t task, uint64_t bytes) {
  if (plan.range) return std::to_string(100 + 3 * static_cast<int64_t>(task));
  std::string text = "p" + std::to_string(plan.index) + "-" + std::to_string(task);
  if (bytes > text.size()) text.resize(bytes, BatchPlan::kFiller);
  return text;
}

}  // namespace

LinkPlan::Rate LinkPlan::MeanRate() const {
  Rate sum;
  for (const Rate& rate : rates) sum = {sum.up + rate.up, sum.down + rate.down};
  return {sum.up / rates.size(), sum.down / rates.size()};
}

std::string BatchPlan::Payload(uint64_t task) const {
  return FilledText(*this, task, argument_bytes);
}

std::string BatchPlan::Value(uint64_t task) const { return FilledText(*this, task, value_bytes); }

std::string BatchPlan::Attachment(uint64_t task) const {
  if (!has_files || range) return "";
  v1::Attachment attachment;
  attachment.mutable_block()->set_name(Payload(task));
  attachment.mutable_block()->set_size(Payload(task).size());
  return attachment.SerializeAsString();
}

Duration BatchPlan::Run(uint64_t task) const {
  if (slow.Contains(task)) return Seconds(1);
  const uint64_t span = static_cast<uint64_t>((run_max - run_min).count());
  return run_min + Micros(static_cast<int64_t>(TaskHash(seed, task, 1) % (span + 1)));
}

Fate BatchPlan::FateOf(uint64_t task) const {
  if (task < poison) return Fate::kPoison;
  const uint64_t draw = TaskHash(seed, task, 2) % 100;
  if (draw < fails_percent) return Fate::kFails;
  if (draw < fails_percent + flaky_percent) return Fate::kFlaky;
  return Fate::kOk;
}

uint64_t BatchPlan::OutputBytes(uint64_t task) const {
  if (huge.Contains(task)) return kHugeBytes;
  if (has_even_outputs) return output_bytes;
  if (output_bytes > 0) return output_bytes - TaskHash(seed, task, 4) % (output_bytes / 2);
  if (TaskHash(seed, task, 3) % 100 >= large_percent) return 0;
  return kOutputPartBytesMax + TaskHash(seed, task, 4) % kOutputPartBytesMax;
}

bool BatchPlan::LosesOutputOn(uint32_t machine, uint64_t task) const {
  return (full >> machine & 1) != 0 && TaskHash(seed, task, 5) % 4 == 0;
}

uint64_t BatchPlan::MemoryUsed(uint64_t task) const {
  if (TaskHash(seed, task, 6) % 100 >= greedy_percent) return needs.memory_bytes();
  return needs.memory_bytes() * (2 + TaskHash(seed, task, 7) % 4);
}

std::optional<uint64_t> BatchPlan::TaskWithNumber(uint64_t number) const {
  RangeSet wanted;
  wanted.Add(number);
  const RangeSet found = TaskNumbers(numbers.Pack()).PositionsOf(wanted);
  if (found.empty() || found.ranges().begin()->first >= tasks) return std::nullopt;
  return found.ranges().begin()->first;
}

BatchPlan BatchPlan::Draw(uint32_t index, Random& random) {
  BatchPlan plan;
  plan.index = index;
  plan.seed = random.Next();
  plan.tasks = OneIn(random, 8) ? random.Uniform(3) : 1 + random.Uniform(250);
  plan.range = OneIn(random, 3);
  plan.costs = OneIn(random, 2);
  plan.plain = OneIn(random, 3);
  if (plan.plain) {
    plan.tasks *= 20;
    plan.run_max = Micros(static_cast<int64_t>(random.Uniform(50)));
  } else {
    plan.run_min = Micros(static_cast<int64_t>(random.Uniform(5'000)));
    plan.run_max = plan.run_min + Micros(static_cast<int64_t>(random.Uniform(100'000)));
    if (OneIn(random, 3)) plan.fails_percent = static_cast<uint32_t>(random.Uniform(20));
    if (OneIn(random, 3)) plan.flaky_percent = static_cast<uint32_t>(random.Uniform(30));
    if (OneIn(random, 8)) plan.poison = static_cast<uint32_t>(std::min<uint64_t>(1, plan.tasks));
    if (OneIn(random, 10)) plan.large_percent = 4;
    plan.retries = static_cast<uint32_t>(random.Uniform(4));
    DrawRetries(plan);
    DrawLacking(plan);
    DrawLongOrOnce(plan);
    plan.has_files = TaskHash(plan.seed, 0, 8) % 3 == 0;
  }
  plan.min_workers = 1 + static_cast<uint32_t>(random.Uniform(2));
  plan.hold = OneIn(random, 4);
  plan.clumsy = OneIn(random, 3);
  plan.opens = DrawMillis(random, 2'000);
  if (OneIn(random, 6)) plan.cancel_after = DrawMillis(random, 3'000);
  plan.drops_values = TaskHash(plan.seed, 0, 9) % 3 == 0;
  DrawSteering(plan);
  return plan;
}

// Journals that die with their process. Batches come one by one: some find a ventilator that has
// forgotten those before them.
void ClusterPlan::Forgetful() {
  forgetful = true;
  for (BatchPlan& batch : batches) {
    batch.may_be_lost = true;
    batch.opens += Seconds(2 * batch.index);
    batch.clumsy = batch.no_rerun = false;
    batch.steps.clear();
  }
}

ClusterPlan ClusterPlan::Draw(Random& random) {
  ClusterPlan plan;
  const uint32_t workers = 2 + static_cast<uint32_t>(random.Uniform(4));
  for (uint32_t i = 0; i < workers; ++i) plan.workers.push_back(DrawWorker(i, random));
  const uint32_t batches = 1 + static_cast<uint32_t>(random.Uniform(3));
  for (uint32_t i = 0; i < batches; ++i) plan.batches.push_back(BatchPlan::Draw(i, random));
  const bool pairs = plan.batches[0].seed % 2 == 0;  // of workers on one machine
  for (uint32_t i = 0; i < workers; ++i) plan.workers[i].machine = pairs ? (i + 1) / 2 : i;
  DrawTimeLimits(plan.batches[0].seed, plan.workers);
  constexpr Ending kEndings[] = {Ending::kNone,      Ending::kNone,        Ending::kDrainAfter,
                                 Ending::kKillAfter, Ending::kDrainMidway, Ending::kKillMidway};
  plan.ending = kEndings[random.Uniform(std::size(kEndings))];
  plan.ends = Millis(2'500) + DrawMillis(random, 5'000);
  const bool large = std::any_of(plan.batches.begin(), plan.batches.end(),
                                 [](const BatchPlan& batch) { return batch.large_percent > 0; });
  const uint64_t little = large ? 4 << 20 : 16 << 10;  // yet room for the largest frame
  if (OneIn(random, 3)) plan.sink_memory = little + random.Uniform(little);
  // A batch may hold half: a little above 64 KiB, the least room that a client is told of.
  if (OneIn(random, 4)) plan.intake_bytes = 2 * ((65 << 10) + random.Uniform(8 << 10));
  if (OneIn(random, 4)) plan.spool_bytes = little + random.Uniform(little);
  if (OneIn(random, 4)) {
    plan.sink_disk = little + random.Uniform(little);
    plan.sink_has_limit = OneIn(random, 2);
  }
  plan.impostors = OneIn(random, 8);
  if (OneIn(random, 12)) plan.Forgetful();
  plan.checkpoint_rows = 1 + random.Uniform(OneIn(random, 2) ? 8 : 64);
  plan.loses_book = !plan.impostors && OneIn(random, 8);
  Random sharing(plan.batches[0].seed ^ 5);
  if (OneIn(sharing, 2)) DrawSharing(plan, sharing);
  return plan;
}

}  // namespace fanmill::sim
