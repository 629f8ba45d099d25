#include "pipeline/costs/summary.h"

#include <algorithm>
#include <functional>
#include <ranges>
#include <set>
#include <utility>
#include <vector>

#include "lib/core/duration_text.h"
#include "lib/core/needs.h"
#include "pipeline/costs/forecast.h"
#include "pipeline/costs/outlook.h"

namespace fanmill::pipeline {
namespace {

constexpr size_t kPointsMax = 4000;
constexpr size_t kPointsPerStageMax = 300;

void CountTask(const Graph& graph, NodeId id, Duration began, rows::StageSummary& stage) {
  using enum Vertex::State;
  const Vertex::State state = graph.dag()[id].state;
  stage.set_tasks(stage.tasks() + 1);
  if (state == kWaiting) stage.set_waiting(stage.waiting() + 1);
  if (state == kSent) stage.set_sent(stage.sent() + 1);
  if (state == kReused) stage.set_reused(stage.reused() + 1);
  if (state == kDone) stage.set_ok(stage.ok() + 1);
  if (state == kFailed) stage.set_failed(stage.failed() + 1);
  if (state == kSkipped) stage.set_skipped(stage.skipped() + 1);
  const TaskNode& task = graph.task(id);
  if (task.is_accepted) stage.set_accepted(stage.accepted() + 1);
  if (task.end == Duration{0}) return;
  const int64_t start = (task.start - began).count();
  stage.set_start_us(stage.end_us() == 0 ? start : std::min(stage.start_us(), start));
  stage.set_end_us(std::max(stage.end_us(), (task.end - began).count()));
  stage.set_work_us(stage.work_us() + task.run.count() * CpusOf(graph.SettingsOf(id).spec.needs()));
}

// Returns the chain, last link first, and writes the critical path.
std::vector<NodeId> FindChain(const Graph& graph, rows::Summary& summary) {
  const Dag& dag = graph.dag();
  const auto end_of = [&](NodeId id) {
    return id != kNoNode && dag[id].is_task() ? graph.task(id).end : Duration{0};
  };
  std::vector<NodeId> before(dag.size(), kNoNode);  // the ancestor that has ended last
  std::vector<Duration> path(dag.size());
  NodeId last = kNoNode;
  for (const NodeId id : dag.InOrder()) {
    for (const NodeId parent : dag[id].parents) {
      const NodeId ran = end_of(parent) != Duration{0} ? parent : before[parent];
      if (end_of(ran) > end_of(before[id])) before[id] = ran;
      path[id] = std::max(path[id], path[parent]);
    }
    if (end_of(id) == Duration{0}) continue;
    path[id] += graph.task(id).run;
    summary.set_critical_path_us(std::max(summary.critical_path_us(), path[id].count()));
    if (end_of(id) >= end_of(last)) last = id;
  }
  std::vector<NodeId> chain;
  for (; last != kNoNode; last = before[last]) chain.push_back(last);
  return chain;
}

// Chooses the odd and the failed tasks, the extremes, and an even part of the rest. REQUIRES: the
// successes come first.
void AddPoints(const Graph& graph, const Costs& costs, const std::vector<NodeId>& tasks,
               size_t most, rows::StageCosts& row) {
  std::vector<Observation> all;
  for (const NodeId id : tasks) {
    if (!graph.dag()[id].has_succeeded()) break;
    all.push_back({std::max(static_cast<double>(costs.SizesOf(id).Best()), 0.0),
                   InSeconds(graph.task(id).run)});
  }
  const std::vector<bool> is_odd = FindOdd(all);
  std::vector<size_t> notable;
  for (size_t i = 0; i < tasks.size(); ++i) {
    if (i >= all.size() || is_odd[i]) notable.push_back(i);
  }
  std::ranges::sort(notable, std::greater(), [&](size_t i) { return graph.task(tasks[i]).run; });
  notable.resize(std::min(notable.size(), most / 3));
  std::set<size_t> chosen(notable.begin(), notable.end());
  for (const auto axis : {&Observation::size, &Observation::value})
    chosen.insert(std::ranges::max_element(all, {}, axis) - all.begin());
  const size_t rest = tasks.size() <= most ? tasks.size() : most - chosen.size();
  for (size_t i = 0; i < rest; ++i) chosen.insert(i * tasks.size() / rest);
  for (const size_t i : chosen) {
    const NodeId id = tasks[i];
    rows::Point& point = *row.add_points();
    point.set_id(graph.task(id).id);
    if (const int64_t bytes = costs.SizesOf(id).Best(); bytes != Sizes::kUnknown)
      point.set_bytes(bytes);
    point.set_run_us(graph.task(id).run.count());
    if (const auto& expected = costs.Expected(id))
      point.set_expected_us(CostOfSeconds(expected->value).count());
    point.set_peak_bytes(costs.PeakBytesOf(id));
    point.set_has_failed(i >= all.size());
    point.set_is_odd(i < all.size() && is_odd[i]);
  }
}

rows::StageCosts CostsOfStage(const Graph& graph, const Costs& costs, std::vector<NodeId> ended) {
  const uint32_t stage = graph.dag()[ended[0]].stage;
  const StageOutlook outlook = OutlookOf(graph, costs, ended);
  rows::StageCosts row;
  if (outlook.unknown == 0) row.set_expected_work_us(Bounded(outlook.work * 1e6).count());
  row.set_is_declared(outlook.is_declared);
  row.set_guess(outlook.guess);
  row.set_growth(outlook.growth);
  row.set_cpus(outlook.cpus);
  row.set_expected_peak_bytes(outlook.peak_bytes);
  row.set_retried(costs.usage(stage).retried);
  row.set_memory_bytes(outlook.memory_bytes);
  row.set_cpu_us(costs.usage(stage).cpu.count());
  row.set_measured_us(costs.usage(stage).run.count());
  for (const NodeId id : ended)
    row.set_peak_bytes(std::max(row.peak_bytes(), costs.PeakBytesOf(id)));
  std::stable_partition(ended.begin(), ended.end(),
                        [&](NodeId id) { return graph.dag()[id].has_succeeded(); });
  AddPoints(graph, costs, ended,
            std::min(kPointsPerStageMax, kPointsMax / graph.pipeline().stages.size()), row);
  return row;
}

void AddCosts(const Graph& graph, const Costs& costs, Duration now, rows::Summary& summary) {
  std::vector<std::vector<NodeId>> ended(summary.stages_size());
  bool has_open = false;
  for (NodeId id = 0; id < graph.dag().size(); ++id) {
    const Vertex& node = graph.dag()[id];
    if (!node.is_task() || !node.is_wanted) continue;
    has_open |= node.is_open();
    if (graph.task(id).end != Duration{0} && !node.is_open()) ended[node.stage].push_back(id);
  }
  for (int stage = 0; stage < summary.stages_size(); ++stage) {
    if (!ended[stage].empty())
      *summary.mutable_stages(stage)->mutable_costs() =
          CostsOfStage(graph, costs, std::move(ended[stage]));
  }
  const Capacity capacity(graph.pipeline(), summary.slots(), summary.workers());
  const Forecast whole = Simulate(graph, costs, capacity, Times::kExpected);
  if (!whole.is_partial) summary.set_expected_us(whole.time.count());
  const Forecast rest = Simulate(graph, costs, capacity, Times::kLeft, now);
  summary.set_left_us(rest.time.count());
  summary.set_is_left_partial(rest.is_partial);
  if (!has_open)
    summary.set_replayed_us(Simulate(graph, costs, capacity, Times::kReal).time.count());
}

}  // namespace

void Summarise(const Graph& graph, const Costs& costs, Duration now, rows::Summary& summary) {
  const Dag& dag = graph.dag();
  const Duration began = Micros(summary.began_unix_us());
  for (uint32_t stage = 0; stage < graph.pipeline().stages.size(); ++stage) {
    rows::StageSummary& row = *summary.add_stages();
    row.set_name(graph.pipeline().stages[stage].name);
    if (graph.IsExpanded(stage) || !dag[ValuesOf(stage)].is_wanted) row.set_tasks(0);
  }
  for (NodeId id = 0; id < dag.size(); ++id) {
    if (dag[id].is_task() && dag[id].is_wanted)
      CountTask(graph, id, began, *summary.mutable_stages(dag[id].stage));
  }
  for (const rows::StageSummary& stage : summary.stages())
    summary.set_work_us(summary.work_us() + stage.work_us());
  summary.mutable_failures()->Assign(graph.failures().begin(), graph.failures().end());
  summary.set_elapsed_us((now - began).count());
  const auto is_reused = [](const rows::StageSummary& each) {
    return each.has_tasks() && each.reused() == each.tasks();
  };
  if (std::ranges::all_of(summary.stages(), is_reused)) return summary.set_expected_us(0);
  summary.set_is_left_partial(true);
  if (costs.has_begun()) AddCosts(graph, costs, now, summary);

  const std::vector<NodeId> chain = FindChain(graph, summary);
  Duration from = began;
  for (const NodeId id : chain | std::views::reverse) {
    // An adopted task may have started before this run.
    const TaskNode& task = graph.task(id);
    const Duration start = std::max(task.start, from);
    const Duration end = std::max(id == chain[0] ? now : task.end, start);
    rows::Link& link = *summary.add_chain();
    link.set_id(task.id);
    link.set_stage(dag[id].stage);
    link.set_start_us((start - began).count());
    link.set_waited_us((start - std::clamp(task.ready, from, start)).count());
    link.set_run_us(std::min(task.run, end - start).count());
    link.set_overhead_us((end - from).count() - link.waited_us() - link.run_us());
    from = end;
  }
}

rows::FirstForecast ForecastAsPlanned(const Graph& graph, Costs& costs, const Fleet& fleet,
                                      uint32_t slots) {
  const Definition& pipeline = graph.pipeline();
  rows::FirstForecast first;
  first.set_slots(slots);
  first.set_has_remote(!pipeline.remotes.folders().empty());
  for (uint32_t stage = 0; stage < pipeline.stages.size(); ++stage) {
    if (!graph.IsExpanded(stage) && graph.dag()[ValuesOf(stage)].is_wanted)
      first.add_unknown(pipeline.stages[stage].name);
  }
  costs.PriceUnknownValues();
  const Forecast whole = Simulate(graph, costs, {pipeline, slots, fleet}, Times::kExpected);
  if (!whole.is_partial) first.set_expected_us(whole.time.count());
  return first;
}

}  // namespace fanmill::pipeline
