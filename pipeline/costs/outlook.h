// StageOutlook: the sum of the expectations for some tasks of one stage.
#ifndef FANMILL_PIPELINE_COSTS_OUTLOOK_H_
#define FANMILL_PIPELINE_COSTS_OUTLOOK_H_

#include <cstdint>
#include <span>

#include "pipeline/costs/costs.h"

namespace fanmill::pipeline {

struct StageOutlook {
  double work = 0;  // seconds times CPUs
  uint64_t tasks = 0;
  uint64_t unknown = 0;  // So many nodes have no cost.
  bool is_declared = true;
  Guess guess = rows::NO_GUESS;  // It ignores doubts about a small part of the work.
  double growth = 0;             // This field and the next ones are the highest among the tasks.
  uint64_t peak_bytes = 0;
  uint32_t cpus = 0;
  uint64_t memory_bytes = 0;
};

StageOutlook OutlookOf(const Graph& graph, const Costs& costs, std::span<const NodeId> nodes);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_COSTS_OUTLOOK_H_
