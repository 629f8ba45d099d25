#include "cli/pipeline/costs/costs.h"

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/duration_text.h"
#include "lib/core/needs.h"
#include "lib/journal/crc32c.h"

namespace fanmill::pipeline {
namespace {

constexpr double kUnknownSeconds = 1;
constexpr double kUnknownSecondsPerByte = 1e-7;
constexpr double kUnknownSecondsMax = 24 * 3600;
constexpr double kTieSecondsPerDoubling = 2e-5;

// It covers all that is likely to change the time for the same inputs, and is never 0.
uint32_t RecipeOf(const Definition& pipeline, const Record& record, uint32_t index) {
  if (pipeline.is_plain()) return 1;
  const Stage& stage = pipeline.stages[index];
  const Settings& settings = pipeline.settings[index];
  std::string text = absl::StrCat(stage.run, "\n", CpusOf(settings.spec.needs()), settings.software,
                                  absl::StrJoin(settings.spec.env(), "\n"));
  for (const std::string& pattern : LiteralInputsOf(pipeline, stage)) {
    const std::string path = PathIn(pipeline.folder, pattern);
    if (IsProgramOf(stage, pattern) && record.StageOfFile(pattern) < 0 &&
        Stamp::Of(path).size < kLargeFileBytes)
      text += ReadWholeFile(path).value_or("");
  }
  return Crc32c(text) | 1;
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
  if (!has_begun()) Begin();
  const std::vector<NodeId> order = dag_.InOrder();
  sizes_.MeasureAll(order);
  ok_count_ = graph_.ok_count();
  std::vector<NodeId> open;
  for (NodeId id = 0; id < dag_.size(); ++id) {
    const Vertex& node = dag_[id];
    if (node.type == Vertex::Type::kValues && node.is_open()) PriceValues(id);
    if (!node.is_task()) continue;
    if (node.index == tasks_.size()) tasks_.emplace_back();
    if (node.state == Vertex::State::kDone && !tasks_[node.index].is_learned) LearnFrom(id);
    if (node.is_open() && node.is_wanted) open.push_back(id);
  }
  for (OfStage& stage : stages_) stage.model.Learn();
  double seconds = 0;
  double bytes = 0;
  for (const NodeId id : open) {
    PriceTask(id);
    const TaskNode& task = graph_.task(id);
    if (task.is_declared || !task.cost || sizes_[id].Best() <= 0) continue;
    seconds += InSeconds(*task.cost);
    bytes += static_cast<double>(sizes_[id].Best());
  }
  seconds_per_byte_ = bytes > 0 ? seconds / bytes : kUnknownSecondsPerByte;
  graph_.Rank(order, [this](NodeId id) { return WeightOf(id); });
}

void Costs::Begin() {
  const rows::History history = project_.record.SaveHistory(project_.wishes.run);
  for (const rows::History::Stage& stage : history.stages())
    stages_.push_back({{stage, RecipeOf(project_.pipeline, project_.record, stages_.size())}});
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
  if (!project_.record.FindById(graph_.task(task).id, success_)) return;
  rows::Sample sample = SampleOf(success_);
  entry.expected.reset();
  if (sample.has_expected_us())
    entry.expected = Exactly(Micros(sample.expected_us()), sample.guess());
  SetPeakBytes(task, sample.peak_bytes());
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
    const bool is_known = project_.record.FindById(task.id, success_) && success_.run_us() > 0 &&
                          success_.run() != project_.wishes.run;
    const rows::Sample last = is_known ? SampleOf(success_) : rows::Sample();
    entry.prior = stage.PriorOf(sizes_[id], is_known ? &last : nullptr, sizes_.IsVariant(id));
    if (entry.prior.is_own && entry.prior.estimate && success_.command() != task.command.view())
      entry.prior.estimate->guess = rows::GUESS_CHANGED;
    if (!std::exchange(entry.is_priced, true) || graph_.ok_count() == 0)
      entry.expected = entry.prior.estimate;
  }
  const std::optional<double> seconds = stage.Correct(sizes_[id], entry.prior);
  task.cost = seconds ? std::optional(CostOfSeconds(*seconds)) : std::nullopt;
}

// The new sources may also make more tasks of the old size, or the same number of larger ones.
void Costs::PriceValues(NodeId id) {
  OfStage& stage = stages_[dag_[id].stage];
  std::optional<Estimate>& expected = stage.values.expected;
  const uint64_t declared_us = project_.pipeline.settings[dag_[id].stage].spec.expected_us();
  expected = declared_us > 0 ? Exactly(Micros(declared_us))
                             : stage.model.PriorOf(SizesOf(id), nullptr, false).estimate;
  if (!expected) return;
  expected->guess = rows::GUESS_VALUES;
  expected->high = std::max(expected->high,
                            static_cast<float>(stage.model.GrowthOf(SizesOf(id))) * expected->low);
}

std::optional<Duration> Costs::Present(NodeId id) const {
  if (dag_[id].is_task()) return graph_.task(id).cost;
  const std::optional<Estimate>& expected = Expected(id);
  return expected ? std::optional(CostOfSeconds(expected->value)) : std::nullopt;
}

uint64_t Costs::TasksOf(NodeId id) const {
  if (dag_[id].is_task()) return 1;
  const uint64_t recorded = project_.record.RecordedTasks(dag_[id].stage);
  return recorded > 0 ? recorded : model(dag_[id].stage).known_tasks();
}

Sizes Costs::SizesOf(NodeId id) const {
  Sizes sizes = sizes_[id];
  if (sizes.sources > 0) sizes.sources /= static_cast<int64_t>(std::max<uint64_t>(TasksOf(id), 1));
  return sizes;
}

// Among equal or unknown costs, the larger input goes first.
Duration Costs::WeightOf(NodeId id) const {
  const std::optional<Duration> cost = Present(id);
  if (cost && dag_[id].is_task() && graph_.task(id).is_declared) return *cost;
  const double bytes = std::max(static_cast<double>(SizesOf(id).Best()), 0.0);
  const double seconds =
      cost ? InSeconds(*cost)
           : std::min(kUnknownSeconds + seconds_per_byte_ * bytes, kUnknownSecondsMax);
  return CostOfSeconds(seconds + kTieSecondsPerDoubling * std::log2(1 + bytes));
}

const Costs::Entry& Costs::EntryOf(NodeId id) const {
  return dag_[id].is_task() ? tasks_[dag_[id].index] : stages_[dag_[id].stage].values;
}

}  // namespace fanmill::pipeline
