#include "pipeline/costs/costs.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "lib/core/duration_text.h"
#include "pipeline/costs/recipe.h"

namespace fanmill::pipeline {
namespace {

constexpr double kUnknownSeconds = 1;
constexpr double kUnknownSecondsPerByte = 1e-7;
constexpr double kUnknownSecondsMax = 24 * 3600;
constexpr double kTieSecondsPerDoubling = 2e-5;

std::optional<Duration> CostOf(const std::optional<Estimate>& estimate) {
  return estimate ? std::optional(CostOfSeconds(estimate->value)) : std::nullopt;
}

Estimate Exactly(Duration cost, Guess guess = rows::NO_GUESS) {
  const auto seconds = static_cast<float>(InSeconds(cost));
  return {seconds, seconds, seconds, guess};
}

}  // namespace

Duration CostOfSeconds(double seconds) {
  return Micros(std::llround(std::fmin(seconds, InSeconds(kCostMax)) * 1e6));
}

void Costs::Update() {
  const std::vector<NodeId> order = dag_.InOrder();
  sizes_.MeasureAll(order);
  if (!has_begun()) Begin();
  ok_count_ = graph_.ok_count();
  std::vector<NodeId> open;
  for (NodeId id = 0; id < dag_.size(); ++id) {
    const Vertex& node = dag_[id];
    if (!node.is_task()) continue;
    if (node.index == tasks_.size()) tasks_.emplace_back();
    if (node.state == Vertex::State::kDone && !tasks_[node.index].is_learned) LearnFrom(id);
    if (node.is_open() && node.is_wanted) open.push_back(id);
  }
  for (OfStage& stage : stages_) stage.model.Learn();
  PriceUnknownValues();
  double seconds = 0;
  double bytes = 0;
  longest_seconds_ = 0;
  for (const NodeId id : open) {
    PriceTask(id);
    const TaskNode& task = graph_.task(id);
    if (task.is_declared || !task.cost) continue;
    longest_seconds_ = std::max(longest_seconds_, InSeconds(*task.cost));
    if (sizes_[id].Best() <= 0) continue;
    seconds += InSeconds(*task.cost);
    bytes += static_cast<double>(sizes_[id].Best());
  }
  seconds_per_byte_ = bytes > 0 ? seconds / bytes : kUnknownSecondsPerByte;
  graph_.Rank(order, [this](NodeId id) { return WeightOf(id); });
}

void Costs::Begin() {
  const rows::History history = project_.record.SaveHistory(project_.wishes.run);
  const std::vector<uint32_t> recipes = RecipesOf(graph_);
  for (int i = 0; i < history.stages_size(); ++i)
    stages_.push_back({{history.stages(i), recipes[i], sizes_[EndOf(i)].shared}});
}

void Costs::OnReady(NodeId task) {
  const Duration before = WeightOf(task);
  sizes_.MeasureAgain(task);
  PriceTask(task);
  graph_.ShiftRank(task, WeightOf(task) - before);
}

void Costs::SetPeakBytes(NodeId task, uint64_t bytes) {
  tasks_[dag_[task].index].peak_kib = std::min<uint64_t>(bytes >> 10, UINT32_MAX);
}

rows::Sample Costs::SampleFor(NodeId task) const {
  rows::Sample sample;
  sample.set_recipe(model(dag_[task].stage).recipe());
  const Sizes& sizes = sizes_[task];
  if (sizes.inputs != Sizes::kUnknown) sample.set_input_bytes(sizes.inputs);
  if (sizes.sources != Sizes::kUnknown) sample.set_source_bytes(sizes.sources);
  if (sizes.shared != Sizes::kUnknown) sample.set_shared_bytes(sizes.shared);
  if (const std::optional<Estimate>& expected = Expected(task)) {
    sample.set_expected_us(CostOfSeconds(expected->value).count());
    sample.set_guess(expected->guess);
  }
  return sample;
}

// The record also has the tasks of earlier rounds and drivers.
void Costs::LearnFrom(NodeId task) {
  Entry& entry = tasks_[dag_[task].index];
  OfStage& stage = stages_[dag_[task].stage];
  entry.is_learned = true;
  if (!project_.record.successes().FindById(graph_.task(task).id, success_)) return;
  rows::Sample sample = SampleOf(success_);
  entry.expected.reset();
  if (sample.has_expected_us())
    entry.expected = Exactly(Micros(sample.expected_us()), sample.guess());
  SetPeakBytes(task, sample.peak_bytes());
  if (sample.was_retried()) ++stage.usage.retried;
  stage.usage.cpu += Micros(sample.cpu_us());
  if (sample.cpu_us() > 0) stage.usage.run += Micros(sample.run_us());
  if (entry.prior.estimate)
    sample.set_expected_us(CostOfSeconds(entry.prior.estimate->value).count());
  if (graph_.task(task).is_declared) sample.clear_expected_us();
  stage.model.AddEnded(std::move(sample));
}

void Costs::PriceTask(NodeId id) {
  TaskNode& task = graph_.task(id);
  Entry& entry = tasks_[dag_[id].index];
  if (task.is_declared) return void(entry.expected = Exactly(task.cost.value_or(Duration{0})));
  const StageModel& stage = model(dag_[id].stage);
  if (sizes_.TakeChange(id) && stage.known_tasks() > 0) {
    const bool is_known = project_.record.successes().FindById(task.id, success_) &&
                          success_.run_us() > 0 && success_.run() != project_.wishes.run;
    const rows::Sample last = is_known ? SampleOf(success_) : rows::Sample();
    // A plain file without stages mixes all kinds of tasks.
    const bool is_mixed = project_.pipeline.is_plain() && stages_.size() == 1;
    entry.prior =
        stage.PriorOf(sizes_[id], is_known ? &last : nullptr, is_mixed || sizes_.IsVariant(id));
    if (entry.prior.is_own && entry.prior.estimate && success_.command() != task.command.view())
      entry.prior.estimate->guess = rows::GUESS_CHANGED;
    if (!std::exchange(entry.is_priced, true) || graph_.ok_count() == 0)
      entry.expected = entry.prior.estimate;
  }
  const std::optional<double> seconds = stage.Correct(sizes_[id], entry.prior);
  task.cost = seconds ? std::optional(CostOfSeconds(*seconds)) : std::nullopt;
}

// Behind reused tasks, the future ones are likely to be reused too.
void Costs::PriceUnknownValues() {
  const auto new_part_of = [this](uint32_t stage) {
    if (!graph_.IsExpanded(stage)) return stages_[stage].new_part;
    double all = 0;
    double reused = 0;
    for (const NodeId id : dag_[EndOf(stage)].parents) {
      const double bytes =
          dag_[id].is_task() ? std::max(static_cast<double>(sizes_[id].sources), 1.0) : 0;
      all += bytes;
      reused += dag_[id].state == Vertex::State::kReused ? bytes : 0;
    }
    return all > 0 ? 1 - reused / all : 0;
  };
  std::vector<double> new_parts;
  for (uint32_t stage = 0; stage < stages_.size(); ++stage) {
    if (!dag_[ValuesOf(stage)].is_open()) continue;
    while (new_parts.size() < stage) new_parts.push_back(new_part_of(new_parts.size()));
    double part = 0;
    for (const uint32_t above : graph_.inputs().GuessParents(stage))
      part = std::max(part, new_parts[above]);
    const bool runs_whole = part == 0 || model(stage).has_new_recipe() ||
                            project_.wishes.forced.stages.contains(stage) ||
                            project_.pipeline.stages[stage].ties.returned.empty();
    stages_[stage].new_part = runs_whole ? 1 : part;
    PriceValues(ValuesOf(stage));
  }
}

// The new sources may also make more tasks of the old size, or the same number of larger ones.
void Costs::PriceValues(NodeId id) {
  OfStage& stage = stages_[dag_[id].stage];
  std::optional<Estimate>& expected = stage.expected;
  const uint64_t declared_us = project_.pipeline.settings[dag_[id].stage].spec.expected_us();
  expected = declared_us > 0 ? Exactly(Micros(declared_us))
                             : stage.model.PriorOf(SizesOf(id), nullptr, false).estimate;
  if (!expected) return;
  expected->guess = rows::GUESS_VALUES;
  expected->high = std::max(expected->high,
                            static_cast<float>(stage.model.GrowthOf(SizesOf(id))) * expected->low);
}

const std::optional<Estimate>& Costs::Expected(NodeId id) const {
  return dag_[id].is_task() ? tasks_[dag_[id].index].expected : stages_[dag_[id].stage].expected;
}

std::optional<Duration> Costs::Present(NodeId id) const {
  return dag_[id].is_task() ? graph_.task(id).cost : CostOf(Expected(id));
}

uint64_t Costs::TasksOf(NodeId id) const {
  if (dag_[id].is_task()) return 1;
  const uint64_t recorded = project_.record.RecordedTasks(dag_[id].stage);
  const OfStage& stage = stages_[dag_[id].stage];
  return std::llround(std::ceil(
      stage.new_part * static_cast<double>(recorded > 0 ? recorded : stage.model.known_tasks())));
}

Sizes Costs::SizesOf(NodeId id) const {
  Sizes sizes = sizes_[id];
  if (dag_[id].is_task() || sizes.sources <= 0) return sizes;
  const double share =
      stages_[dag_[id].stage].new_part / std::max(static_cast<double>(TasksOf(id)), 1.0);
  sizes.sources = std::llround(static_cast<double>(sizes.sources) * share);
  return sizes;
}

// Among equal or unknown costs, the larger input goes first. An unknown cost counts as a high one,
// so that its stage is measured early.
Duration Costs::WeightOf(NodeId id) const {
  const std::optional<Duration> cost = Present(id);
  const double bytes = std::max(static_cast<double>(SizesOf(id).Best()), 0.0);
  const double seconds =
      cost ? InSeconds(*cost)
           : std::min(kUnknownSeconds + (bytes > 0 ? seconds_per_byte_ * bytes : longest_seconds_),
                      kUnknownSecondsMax);
  return CostOfSeconds(seconds + kTieSecondsPerDoubling * std::log2(1 + bytes));
}

}  // namespace fanmill::pipeline
