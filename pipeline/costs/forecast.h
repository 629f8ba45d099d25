// Plays a pipeline on a Capacity, with the longest path first. Files travel in no time.
#ifndef FANMILL_PIPELINE_COSTS_FORECAST_H_
#define FANMILL_PIPELINE_COSTS_FORECAST_H_

#include "pipeline/costs/capacity.h"
#include "pipeline/costs/costs.h"

namespace fanmill::pipeline {

struct Forecast {
  Duration work{0};
  Duration time{0};
  bool is_partial = false;  // Some costs are unknown, and count as 0, or a task is overdue.
};

// All but the last cover the tasks that have run or may run.
enum class Times {
  kExpected,
  kDivided,  // as expected, but larger sources give a stage with unknown values more tasks
  kLow,      // likewise
  kHigh,
  kReal,
  kLeft,  // the open tasks by their present costs; a sent one has been running since its start
};

// REQUIRES: the costs are current.
Forecast Simulate(const Graph& graph, const Costs& costs, const Capacity& capacity, Times times,
                  Duration now = {});

// The driver does not learn when a task starts. This assumes that the highest ranks fill the room.
void GuessStarts(Graph& graph, const Capacity& capacity, Duration now);

// Returns the index of the settings of a task, or of a stage with unknown values.
uint32_t SettingsIndexOf(const Graph& graph, NodeId id);
const pb::Needs& NeedsOfNode(const Graph& graph, NodeId id);
// Returns a sum or a product of times, which stays far from an overflow.
Duration Bounded(double microseconds);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_COSTS_FORECAST_H_
