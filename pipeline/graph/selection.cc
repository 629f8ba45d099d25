#include "pipeline/graph/selection.h"

#include <algorithm>
#include <string_view>

namespace fanmill::pipeline {

void Selection::Take(Graph& graph, Words& names) {
  std::erase_if(names, [&](const std::string& name) {
    const absl::StatusOr<uint32_t> stage = graph.pipeline().FindStage(name);
    if (stage.ok()) stages.insert(*stage);
    return stage.ok();
  });
  if (names.empty()) return;
  std::map<std::string_view, NodeId> ids;
  for (NodeId id = 0; id < graph.dag().size(); ++id) {
    if (graph.dag()[id].is_task()) ids.emplace(graph.task(id).id, id);
  }
  const std::string& folder = graph.pipeline().folder;
  std::erase_if(names, [&](const std::string& name) {
    const std::string path =
        CleanPath(IsWithin(name, folder) ? "./" + name.substr(folder.size()) : name).value_or("");
    const NodeId id = ids.contains(name) ? ids[name] : graph.tree().OwnerOf(path).value_or(kNoNode);
    std::vector<NodeId> named;
    if (id != kNoNode) named.push_back(id);
    // The first values of an id are enough.
    const std::string start = name + " ";
    for (auto next = ids.lower_bound(start);
         id == kNoNode && next != ids.end() && next->first.starts_with(start); ++next)
      named.push_back(next->second);
    for (const NodeId each : named) tasks.emplace(graph.task(each).id, graph.dag()[each].stage);
    return !named.empty();
  });
}

void Selection::TakeIds(const Definition& pipeline, Words& names) {
  std::erase_if(names, [&](const std::string& id) {
    const absl::StatusOr<uint32_t> stage = pipeline.FindStage(id.substr(0, id.find(':')));
    if (stage.ok()) tasks.emplace(id, *stage);
    return stage.ok();
  });
}

bool Selection::HasLateTask(const Graph& graph) const {
  return std::ranges::any_of(tasks,
                             [&](const auto& task) { return !graph.IsExpanded(task.second); });
}

std::vector<NodeId> Selection::Nodes(const Graph& graph) const {
  std::vector<NodeId> nodes;
  std::ranges::transform(stages, std::back_inserter(nodes), EndOf);
  for (const auto& [id, stage] : tasks) {
    if (!graph.IsExpanded(stage)) nodes.push_back(EndOf(stage));
  }
  for (NodeId id = 0; id < graph.dag().size(); ++id) {
    if (graph.dag()[id].is_task() && tasks.contains(graph.task(id).id)) nodes.push_back(id);
  }
  return nodes;
}

}  // namespace fanmill::pipeline
