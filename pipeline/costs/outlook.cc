#include "pipeline/costs/outlook.h"

#include <algorithm>
#include <map>

#include "lib/core/duration_text.h"
#include "lib/core/needs.h"
#include "pipeline/costs/forecast.h"

namespace fanmill::pipeline {

StageOutlook OutlookOf(const Graph& graph, const Costs& costs, std::span<const NodeId> nodes) {
  constexpr double kGuessedPartMin = 0.1;
  StageOutlook outlook;
  std::map<Guess, double> guessed;
  for (const NodeId id : nodes) {
    const StageModel& model = costs.model(graph.dag()[id].stage);
    const pb::Needs& needs = NeedsOfNode(graph, id);
    outlook.tasks += costs.TasksOf(id);
    outlook.is_declared &= graph.dag()[id].is_task() && graph.task(id).is_declared;
    outlook.growth = std::max(outlook.growth, model.GrowthOf(costs.SizesOf(id)));
    outlook.peak_bytes =
        std::max(outlook.peak_bytes,
                 static_cast<uint64_t>(std::min(model.PeakBytes(costs.SizesOf(id)), 1e18)));
    outlook.cpus = std::max(outlook.cpus, CpusOf(needs));
    outlook.memory_bytes = std::max(outlook.memory_bytes, needs.memory_bytes());
    if (!costs.Expected(id) || costs.TasksOf(id) == 0) ++outlook.unknown;
    const Estimate expected = costs.Expected(id).value_or(Estimate());
    const double seconds = InSeconds(CostOfSeconds(expected.value));
    const double count =
        static_cast<double>(std::max<uint64_t>(costs.TasksOf(id), 1)) * CpusOf(needs);
    outlook.work += seconds * count;
    guessed[expected.guess] += expected.high * count;
  }
  for (const auto& [guess, work] : guessed) {
    if (work >= kGuessedPartMin * outlook.work) outlook.guess = guess;
  }
  return outlook;
}

}  // namespace fanmill::pipeline
