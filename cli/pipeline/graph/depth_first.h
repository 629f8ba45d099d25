// The order for temporary files: all inputs of one reader come before those of the next one.
#ifndef FANMILL_CLI_PIPELINE_GRAPH_DEPTH_FIRST_H_
#define FANMILL_CLI_PIPELINE_GRAPH_DEPTH_FIRST_H_

#include <vector>

#include "absl/functional/function_ref.h"
#include "cli/pipeline/graph/dag.h"

namespace fanmill::pipeline {

// Exchanges the ranks among the open tasks that lead to a reader of temporary files, so that they
// follow a depth-first search. `order` has the nodes with parents first.
void RankDepthFirst(Dag& dag, const std::vector<NodeId>& order,
                    absl::FunctionRef<bool(NodeId task)> is_temporary);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_GRAPH_DEPTH_FIRST_H_
