// Selection: the stages and tasks that an option such as --until names.
#ifndef FANMILL_PIPELINE_GRAPH_SELECTION_H_
#define FANMILL_PIPELINE_GRAPH_SELECTION_H_

#include <map>
#include <set>
#include <string>
#include <vector>

#include "pipeline/graph/graph.h"

namespace fanmill::pipeline {

struct Selection {
  // Takes each name of a stage, a task or a product that the graph knows, in this order of
  // preference. The other names stay in the list.
  void Take(Graph& graph, Words& names);
  // Takes the ids of a TOML file's tasks, even if their stages have unknown values.
  void TakeIds(const Definition& pipeline, Words& names);

  bool empty() const { return stages.empty() && tasks.empty(); }
  bool Has(const Graph& graph, NodeId task) const {
    return stages.contains(graph.dag()[task].stage) || tasks.contains(graph.task(task).id);
  }
  // Returns true if a stage of its tasks has unknown values.
  bool HasLateTask(const Graph& graph) const;
  // Returns its nodes. The end of such a stage stands for its tasks.
  std::vector<NodeId> Nodes(const Graph& graph) const;

  std::set<uint32_t> stages;
  std::map<std::string, uint32_t> tasks;  // the stage of each id
};

// The part of an order that decides which tasks run. It holds in all rounds.
struct Wishes {
  uint64_t run = 0;
  Selection forced;
  Selection until;
  Selection accepted;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_SELECTION_H_
