// The lines of `plan` about the expected work and time.
#ifndef FANMILL_CLI_PIPELINE_PLAN_COSTS_H_
#define FANMILL_CLI_PIPELINE_PLAN_COSTS_H_

#include <cstdint>
#include <string>

#include "pipeline/costs/capacity.h"
#include "pipeline/costs/costs.h"

namespace fanmill::pipeline {

// Returns "" if no task may run, or if nothing is known. REQUIRES: the costs are current.
std::string PlanCostsText(const Graph& graph, const Costs& costs, uint32_t slots,
                          const Fleet& fleet);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_PLAN_COSTS_H_
