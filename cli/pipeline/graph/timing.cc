#include "cli/pipeline/graph/timing.h"

#include <algorithm>
#include <optional>
#include <queue>
#include <ranges>
#include <utility>
#include <vector>

#include "lib/core/needs.h"

namespace fanmill::pipeline {
namespace {

const pb::Spec& SpecOfNode(const Graph& graph, NodeId id) {
  const Vertex& node = graph.dag()[id];
  return (node.is_task() ? graph.SettingsOf(id) : graph.pipeline().settings[node.stage]).spec;
}

int64_t CpusOfNode(const Graph& graph, NodeId id) { return CpusOf(SpecOfNode(graph, id).needs()); }

int64_t LimitOfNode(const Graph& graph, NodeId id) {
  const uint32_t limit = SpecOfNode(graph, id).max_running();
  return limit == 0 ? INT64_MAX : limit;
}

struct Load {
  Duration time{0};
  int64_t slots = 0;
  bool has_started = false;
};

// A stage with unknown values counts with its tasks of the last run.
std::vector<Load> LoadsOf(const Graph& graph, int64_t slots, Ahead ahead, Duration now,
                          Forecast& forecast) {
  const Dag& dag = graph.dag();
  std::vector<Record::StageCosts> measured(graph.pipeline().stages.size());
  for (NodeId id = 0; ahead == Ahead::kRest && id < dag.size(); ++id) {
    if (!dag[id].is_task() || dag[id].state != Vertex::State::kDone) continue;
    ++measured[dag[id].stage].tasks;
    measured[dag[id].stage].total += graph.task(id).run;
  }
  std::vector<Load> loads(dag.size());
  for (NodeId id = 0; id < dag.size(); ++id) {
    const Vertex& node = dag[id];
    const bool counts = node.is_open() || (ahead == Ahead::kWhole && node.is_task() &&
                                           graph.task(id).end != Duration{0});
    if (!counts || !node.is_wanted || !(node.is_task() || node.type == Vertex::Type::kValues))
      continue;
    std::optional<Duration> cost =
        node.is_task() ? graph.task(id).cost : graph.MeanCost(node.stage);
    if (const auto& [tasks, total] = measured[node.stage]; !cost && tasks > 0)
      cost = total / static_cast<int64_t>(tasks);
    const int64_t recorded = node.is_task() ? 1 : graph.RecordedTasks(node.stage);
    forecast.is_partial |= !cost || recorded == 0;
    const int64_t tasks = std::max<int64_t>(recorded, 1);
    const int64_t cpus = std::min(CpusOfNode(graph, id), slots);
    const int64_t at_once = std::min({tasks, slots / cpus, LimitOfNode(graph, id)});
    forecast.work += cost.value_or(Duration{0}) * tasks * cpus;
    Load& load = loads[id] = {cost.value_or(Duration{0}) * ((tasks + at_once - 1) / at_once),
                              at_once * cpus};
    load.has_started = ahead == Ahead::kRest && node.state == Vertex::State::kSent &&
                       graph.task(id).start != Duration{0};
    if (load.has_started) load.time -= std::min(load.time, now - graph.task(id).start);
  }
  return loads;
}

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
  if (task.end == Duration{0}) return;
  const int64_t start = (task.start - began).count();
  stage.set_start_us(stage.end_us() == 0 ? start : std::min(stage.start_us(), start));
  stage.set_end_us(std::max(stage.end_us(), (task.end - began).count()));
  stage.set_work_us(stage.work_us() + task.run.count() * CpusOfNode(graph, id));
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

}  // namespace

Forecast Simulate(const Graph& graph, uint32_t slots, Ahead ahead, Duration now) {
  const Dag& dag = graph.dag();
  Forecast forecast;
  int64_t idle = std::max(slots, 1U);
  const std::vector<Load> loads = LoadsOf(graph, idle, ahead, now, forecast);
  if (forecast.work == Duration{0}) return forecast;
  std::priority_queue<std::pair<Duration, NodeId>> ready;
  std::priority_queue<std::pair<Duration, NodeId>> ends;  // with negative times
  struct Limited {
    int64_t running = 0;
    std::priority_queue<std::pair<Duration, NodeId>> held;  // by `max-running`
  };
  std::vector<Limited> stages(graph.pipeline().stages.size());
  const auto release = [&](NodeId id) {
    if (loads[id].slots == 0) return void(ends.emplace(-forecast.time, id));
    ready.emplace(loads[id].has_started ? Duration::max() : dag[id].rank, id);
  };
  std::vector<uint32_t> missing(dag.size());
  for (NodeId id = 0; id < dag.size(); ++id) {
    missing[id] = dag[id].parents.size();
    if (missing[id] == 0) release(id);
  }
  while (!ends.empty()) {
    const auto [end, id] = ends.top();
    ends.pop();
    forecast.time = -end;
    idle += loads[id].slots;
    if (Limited& own = stages[dag[id].stage];
        loads[id].slots > 0 && own.running-- > 0 && !own.held.empty()) {
      ready.push(own.held.top());
      own.held.pop();
    }
    for (const NodeId child : dag[id].children) {
      if (--missing[child] == 0) release(child);
    }
    if (!ends.empty() && ends.top().first == end) continue;
    // A whole stage starts with the first idle slot.
    for (; !ready.empty(); ready.pop()) {
      const NodeId next = ready.top().second;
      Limited& stage = stages[dag[next].stage];
      if (stage.running >= LimitOfNode(graph, next)) {
        stage.held.push(ready.top());
        continue;
      }
      if (idle < (dag[next].is_task() ? loads[next].slots : 1)) break;
      ++stage.running;
      idle -= loads[next].slots;
      ends.emplace(end - loads[next].time, next);
    }
  }
  forecast.time = std::max(
      forecast.time, ahead == Ahead::kWhole ? forecast.work / std::max(slots, 1U) : Duration{0});
  return forecast;
}

void GuessStarts(Graph& graph, uint32_t slots, Duration now) {
  int64_t idle = slots;
  std::priority_queue<std::pair<Duration, int64_t>> waiting;
  std::vector<int64_t> running(graph.pipeline().stages.size());
  for (NodeId id = 0; id < graph.dag().size(); ++id) {
    if (graph.dag()[id].state != Vertex::State::kSent) continue;
    if (graph.task(id).start == Duration{0}) {
      waiting.emplace(graph.dag()[id].rank, -int64_t{id});
    } else {
      ++running[graph.dag()[id].stage];
      idle -= CpusOfNode(graph, id);
    }
  }
  for (; idle > 0 && !waiting.empty(); waiting.pop()) {
    const NodeId id = -waiting.top().second;
    if (running[graph.dag()[id].stage]++ >= LimitOfNode(graph, id)) continue;
    graph.task(id).start = now;
    idle -= CpusOfNode(graph, id);
  }
}

void Summarise(const Graph& graph, Duration now, rows::Summary& summary) {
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
  const Forecast whole = Simulate(graph, summary.slots(), Ahead::kWhole);
  if (!whole.is_partial) summary.set_expected_us(whole.time.count());
  const Forecast rest = Simulate(graph, summary.slots(), Ahead::kRest, now);
  summary.set_left_us(rest.time.count());
  summary.set_is_left_partial(rest.is_partial);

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

}  // namespace fanmill::pipeline
