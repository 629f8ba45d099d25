// The order for temporary files: all inputs of one reader come before those of the next one.
#ifndef FANMILL_PIPELINE_GRAPH_DEPTH_FIRST_H_
#define FANMILL_PIPELINE_GRAPH_DEPTH_FIRST_H_

#include <vector>

#include "absl/functional/function_ref.h"
#include "pipeline/graph/dag.h"

namespace fanmill::pipeline {

// Returns the open tasks that lead to a reader of temporary files, in the order of a depth-first
// search that follows their ranks. `order` has the nodes with parents first.
std::vector<NodeId> OrderDepthFirst(const Dag& dag, const std::vector<NodeId>& order,
                                    absl::FunctionRef<bool(NodeId task)> is_temporary);
// Exchanges the ranks among the tasks, so that they descend.
void RankInOrder(Dag& dag, const std::vector<NodeId>& tasks);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_DEPTH_FIRST_H_
