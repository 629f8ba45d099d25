#include "pipeline/graph/depth_first.h"

#include <algorithm>
#include <functional>
#include <ranges>
#include <utility>

namespace fanmill::pipeline {
namespace {

// Marks the tasks that make or read temporary files, and their ancestors.
std::vector<bool> FindInvolved(const Dag& dag, const std::vector<NodeId>& order,
                               absl::FunctionRef<bool(NodeId)> is_temporary) {
  std::vector<bool> has_temporary(dag.size());
  std::vector<bool> is_involved(dag.size());
  for (const NodeId id : order) {
    const bool reads = std::ranges::any_of(
        dag[id].parents, [&](NodeId parent) -> bool { return has_temporary[parent]; });
    has_temporary[id] =
        dag[id].is_task() ? is_temporary(id) : reads && dag[id].type == Vertex::Type::kFiles;
    is_involved[id] = dag[id].is_task() && (reads || has_temporary[id]);
  }
  for (const NodeId id : order | std::views::reverse) {
    if (!is_involved[id]) continue;
    for (const NodeId parent : dag[id].parents) is_involved[parent] = true;
  }
  return is_involved;
}

// Returns the open tasks among the marked nodes, each behind its ancestors.
std::vector<NodeId> SearchDepthFirst(const Dag& dag, const std::vector<NodeId>& order,
                                     std::vector<bool> is_left) {
  std::vector<Duration> top(dag.size());       // the highest rank among its ancestors
  std::vector<std::pair<NodeId, bool>> stack;  // True: its parents are done.
  for (const NodeId id : order) {
    if (!dag[id].is_open() || !dag[id].is_wanted) is_left[id] = false;
    if (!is_left[id]) continue;
    top[id] = dag[id].rank;
    for (const NodeId parent : dag[id].parents) top[id] = std::max(top[id], top[parent]);
  }
  for (const NodeId id : order) {
    if (is_left[id] && std::ranges::none_of(dag[id].children,
                                            [&](NodeId child) -> bool { return is_left[child]; }))
      stack.emplace_back(id, false);
  }
  const auto urgency = [&](const auto& entry) { return std::pair(top[entry.first], ~entry.first); };
  std::ranges::sort(stack, {}, urgency);
  std::vector<NodeId> tasks;
  while (!stack.empty()) {
    const auto [id, is_done] = stack.back();
    stack.pop_back();
    if (is_done) tasks.push_back(id);
    if (!is_left[id]) continue;
    is_left[id] = false;
    if (dag[id].is_task()) stack.emplace_back(id, true);
    for (const NodeId parent : dag[id].parents) stack.emplace_back(parent, false);
    std::ranges::sort(stack.end() - std::ssize(dag[id].parents), stack.end(), {}, urgency);
  }
  return tasks;
}

}  // namespace

std::vector<NodeId> OrderDepthFirst(const Dag& dag, const std::vector<NodeId>& order,
                                    absl::FunctionRef<bool(NodeId task)> is_temporary) {
  return SearchDepthFirst(dag, order, FindInvolved(dag, order, is_temporary));
}

void RankInOrder(Dag& dag, const std::vector<NodeId>& tasks) {
  std::vector<Duration> ranks;
  ranks.reserve(tasks.size());
  for (const NodeId id : tasks) ranks.push_back(dag[id].rank);
  std::ranges::sort(ranks, std::greater());
  // The microseconds separate equal ranks.
  for (size_t i = 0; i < tasks.size(); ++i)
    dag[tasks[i]].rank = ranks[i] + Micros(tasks.size() - i);
}

}  // namespace fanmill::pipeline
