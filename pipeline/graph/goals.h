// Finds the nodes that the goals of --until need. A stage with unknown values has no edges yet, so
// the patterns of its paths decide which of the tasks above it may matter.
#ifndef FANMILL_PIPELINE_GRAPH_GOALS_H_
#define FANMILL_PIPELINE_GRAPH_GOALS_H_

#include <vector>

#include "pipeline/graph/graph.h"

namespace fanmill::pipeline {

// Returns a flag for each node. REQUIRES: each open input has the edges that are known by now.
std::vector<bool> FindNeeded(Graph& graph, std::vector<NodeId> goals);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_GOALS_H_
