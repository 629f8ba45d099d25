// A stage's recipe is a hash of all that is likely to change its time for the same inputs.
#ifndef FANMILL_PIPELINE_COSTS_RECIPE_H_
#define FANMILL_PIPELINE_COSTS_RECIPE_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "pipeline/graph/graph.h"

namespace fanmill::pipeline {

// Returns one for each stage. None is 0.
std::vector<uint32_t> RecipesOf(const Graph& graph);

// Returns true if the path is a program of the stage, whose size has no effect on its time.
bool IsProgramOf(const Stage& stage, const std::string& path);
// Returns the clean patterns of `send` and `watch` that have no placeholder.
std::set<std::string> LiteralInputsOf(const Definition& pipeline, const Stage& stage);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_COSTS_RECIPE_H_
