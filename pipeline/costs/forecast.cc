#include "pipeline/costs/forecast.h"

#include <algorithm>
#include <map>
#include <optional>
#include <queue>
#include <ranges>
#include <utility>
#include <vector>

#include "lib/core/needs.h"

namespace fanmill::pipeline {
namespace {

using Ranked = std::priority_queue<std::pair<Duration, NodeId>>;

struct Load {
  Duration time{0};
  Duration rank{0};
  int32_t places = 0;
  uint32_t missing = 0;
};

std::optional<Duration> CostFor(const Graph& graph, const Costs& costs, NodeId id, Times times) {
  if (times == Times::kLeft) return costs.Present(id);
  if (times == Times::kReal) return graph.dag()[id].is_task() ? graph.task(id).run : Duration{0};
  if (graph.dag()[id].is_task() && graph.task(id).is_declared) return graph.task(id).cost;
  const std::optional<Estimate>& expected = costs.Expected(id);
  if (!expected) return std::nullopt;
  return CostOfSeconds(times == Times::kLow    ? expected->low
                       : times == Times::kHigh ? expected->high
                                               : expected->value);
}

class Simulation {
 public:
  Simulation(const Graph& graph, const Capacity& capacity) : graph_(graph), capacity_(capacity) {}

  void SetLoads(const Costs& costs, Times times, Duration now) {
    double work_us = 0;
    for (NodeId id = 0; id < dag_.size(); ++id) {
      const Vertex& node = dag_[id];
      const bool counts = node.is_task() ? node.is_open() || (times != Times::kLeft &&
                                                              graph_.task(id).end != Duration{0})
                                         : node.is_open() && node.type == Vertex::Type::kValues;
      if (!counts || !node.is_wanted) continue;
      const std::optional<Duration> cost = CostFor(graph_, costs, id, times);
      forecast_.is_partial |= !cost || costs.TasksOf(id) == 0;
      auto tasks = static_cast<int64_t>(std::max<uint64_t>(costs.TasksOf(id), 1));
      const Capacity::Line& line = capacity_.lines[SettingsIndexOf(graph_, id)];
      Duration each = std::min(cost.value_or(Duration{0}), kCostMax);
      if (!node.is_task() && (times == Times::kDivided || times == Times::kLow)) {
        const auto parts = std::llround(
            std::clamp(costs.model(node.stage).GrowthOf(costs.SizesOf(id)), 1.0, 1.0 * kTasksMax));
        tasks *= parts;
        each /= parts;
      }
      Load& load = loads_[id];
      load.places = static_cast<int32_t>(std::min(tasks, line.places));
      load.time = std::min(each * ((tasks + load.places - 1) / load.places), kStageTimeMax);
      work_us += static_cast<double>(each.count() * tasks) * CpusOf(NeedsOfNode(graph_, id));
      if (times != Times::kLeft || node.state != Vertex::State::kSent ||
          graph_.task(id).start == Duration{0})
        continue;
      forecast_.is_partial |= now - graph_.task(id).start > 2 * load.time + Seconds(1);
      load.time -= std::min(load.time, now - graph_.task(id).start);
      running_.push_back(id);
    }
    forecast_.work = Bounded(work_us);
  }

  Forecast Run() {
    if (forecast_.work == Duration{0}) return forecast_;
    Rank();
    GuessEdges();
    for (NodeId id = 0; id < dag_.size(); ++id) {
      loads_[id].missing += dag_[id].parents.size();
      if (loads_[id].missing == 0) Release(id);
    }
    while (!ends_.empty()) {
      forecast_.time = -ends_.top().first;
      while (!ends_.empty() && ends_.top().first == -forecast_.time) End();
      while (StartBest()) {
      }
    }
    return forecast_;
  }

 private:
  static constexpr Duration kStageTimeMax = 1000 * kCostMax;

  struct Line {
    Ranked ready;
    int64_t running = 0;
  };

  // The graph's ranks change during the run, but the expected time must not.
  void Rank() {
    const std::vector<NodeId> order = dag_.InOrder();
    for (const NodeId id : order | std::views::reverse) {
      Load& load = loads_[id];
      for (const NodeId child : dag_[id].children)
        load.rank = std::max(load.rank, loads_[child].rank);
      load.rank += load.time;
    }
    for (const NodeId id : running_) loads_[id].rank = Duration::max();
  }

  // A stage with unknown values has no edges from its inputs yet.
  void GuessEdges() {
    for (uint32_t stage = 0; stage < graph_.pipeline().stages.size(); ++stage) {
      if (loads_[ValuesOf(stage)].places == 0) continue;
      for (const uint32_t above : graph_.inputs().GuessParents(stage)) {
        guessed_.emplace(EndOf(above), ValuesOf(stage));
        ++loads_[ValuesOf(stage)].missing;
      }
    }
  }

  void Release(NodeId id) {
    if (loads_[id].places == 0) return void(ends_.emplace(-forecast_.time, id));
    lines_[SettingsIndexOf(graph_, id)].ready.emplace(loads_[id].rank, id);
  }

  void End() {
    const NodeId id = ends_.top().second;
    ends_.pop();
    if (loads_[id].places > 0) Hold(SettingsIndexOf(graph_, id), -loads_[id].places);
    for (const NodeId child : dag_[id].children) {
      if (--loads_[child].missing == 0) Release(child);
    }
    for (auto [edge, end] = guessed_.equal_range(id); edge != end; ++edge) {
      if (--loads_[edge->second].missing == 0) Release(edge->second);
    }
  }

  // Other tasks overtake a task that waits for memory or items, but not one that waits for slots.
  bool StartBest() {
    std::optional<uint32_t> best;
    for (uint32_t i = 0; i < lines_.size() && room_.cpus() > 0; ++i) {
      const Line& line = lines_[i];
      if (line.ready.empty() || line.running >= capacity_.lines[i].places ||
          (best && line.ready.top() < lines_[*best].ready.top()))
        continue;
      const std::string_view scarce = room_.ScarceFor(capacity_.lines[i].need);
      if (scarce.empty() || scarce == kScarceCpus) best = i;
    }
    const int64_t free = best ? room_.PlacesFor(capacity_.lines[*best].need) : 0;
    if (!best || free == 0) return false;
    const NodeId id = lines_[*best].ready.top().second;
    lines_[*best].ready.pop();
    // A whole stage starts with the first free place.
    loads_[id].places = static_cast<int32_t>(std::min<int64_t>(loads_[id].places, free));
    Hold(*best, loads_[id].places);
    ends_.emplace(-forecast_.time - loads_[id].time, id);
    return true;
  }

  void Hold(uint32_t line, int64_t places) {
    lines_[line].running += places;
    room_.Occupy(capacity_.lines[line].need, places);
  }

  const Graph& graph_;
  const Dag& dag_ = graph_.dag();
  const Capacity& capacity_;
  FreeRoom room_{capacity_.room};
  std::vector<Load> loads_{dag_.size()};
  std::vector<Line> lines_{capacity_.lines.size()};
  std::vector<NodeId> running_;
  std::multimap<NodeId, NodeId> guessed_;  // edges
  Ranked ends_;                            // with negative times
  Forecast forecast_;
};

}  // namespace

Forecast Simulate(const Graph& graph, const Costs& costs, const Capacity& capacity, Times times,
                  Duration now) {
  Simulation simulation(graph, capacity);
  simulation.SetLoads(costs, times, now);
  Forecast forecast = simulation.Run();
  if (times != Times::kLeft)
    forecast.time = std::max(forecast.time, forecast.work / capacity.room.cpus);
  return forecast;
}

void GuessStarts(Graph& graph, const Capacity& capacity, Duration now) {
  Ranked sent;
  for (NodeId id = 0; id < graph.dag().size(); ++id) {
    if (graph.dag()[id].state == Vertex::State::kSent)
      sent.emplace(graph.task(id).start == Duration{0} ? graph.dag()[id].rank : Duration::max(),
                   ~id);
  }
  std::vector<int64_t> running(capacity.lines.size());
  for (FreeRoom room(capacity.room); room.cpus() > 0 && !sent.empty(); sent.pop()) {
    TaskNode& task = graph.task(~sent.top().second);
    const Capacity::Line& line = capacity.lines[task.settings];
    if (room.PlacesFor(line.need) == 0 || running[task.settings]++ >= line.places) continue;
    room.Occupy(line.need, 1);
    if (task.start == Duration{0}) task.start = now;
  }
}

uint32_t SettingsIndexOf(const Graph& graph, NodeId id) {
  return graph.dag()[id].is_task() ? graph.task(id).settings : graph.dag()[id].stage;
}

const pb::Needs& NeedsOfNode(const Graph& graph, NodeId id) {
  return graph.pipeline().settings[SettingsIndexOf(graph, id)].spec.needs();
}

Duration Bounded(double microseconds) {
  return Micros(static_cast<int64_t>(std::min(microseconds, 1e18)));
}

}  // namespace fanmill::pipeline
