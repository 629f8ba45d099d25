// The figures of a run's summary: the stages, the times, and the chain that has decided them.
#ifndef FANMILL_PIPELINE_COSTS_SUMMARY_H_
#define FANMILL_PIPELINE_COSTS_SUMMARY_H_

#include "pipeline/costs/capacity.h"
#include "pipeline/costs/costs.h"

namespace fanmill::pipeline {

// REQUIRES: the summary has its slots, its workers and its begin. The costs are current, or have
// not begun.
void Summarise(const Graph& graph, const Costs& costs, Duration now, rows::Summary& summary);

// Returns the forecast that `plan` would make now. It updates the costs of unknown values.
// REQUIRES: the costs are current.
rows::FirstForecast ForecastAsPlanned(const Graph& graph, Costs& costs, const Fleet& fleet,
                                      uint32_t slots);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_COSTS_SUMMARY_H_
