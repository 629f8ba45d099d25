// The times of a whole pipeline: those that it expects, and the chain that has decided the real
// one.
#ifndef FANMILL_CLI_PIPELINE_GRAPH_TIMING_H_
#define FANMILL_CLI_PIPELINE_GRAPH_TIMING_H_

#include <cstdint>

#include "cli/pipeline/graph/graph.h"

namespace fanmill::pipeline {

struct Forecast {
  Duration work{0};
  Duration time{0};
  bool is_partial = false;  // Some costs are unknown, and count as 0.
};

enum class Ahead {
  kWhole,  // all tasks that have run or may run, by their earlier costs
  kRest,   // the open tasks; a sent one with a start has been running since then
};

// Simulates the slots, with the highest rank first. It knows only `cpus` and `max-running`.
Forecast Simulate(const Graph& graph, uint32_t slots, Ahead ahead, Duration now = {});

// The driver does not learn when a task starts. This assumes that the highest ranks fill the slots.
void GuessStarts(Graph& graph, uint32_t slots, Duration now);

// Writes the stages, the chain and the times. REQUIRES: the summary has its slots and its begin.
void Summarise(const Graph& graph, Duration now, rows::Summary& summary);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_GRAPH_TIMING_H_
