// The notices and the hints of batches, for the stages of a pipeline. Each line names its stage.
#ifndef FANMILL_PIPELINE_DRIVER_STAGE_ADVICE_H_
#define FANMILL_PIPELINE_DRIVER_STAGE_ADVICE_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "lib/client/cluster.h"
#include "pipeline/driver/site.h"
#include "pipeline/graph/graph.h"

namespace fanmill::pipeline {

Words NoticesOfStages(const Graph& graph, client::Cluster& cluster);

// Collects the hints for the first failures of each stage.
class StageHints {
 public:
  void OnFailure(Project& project, NodeId id, const client::Result& result, Site& site);
  Words Lines() const;

 private:
  std::map<uint32_t, size_t> failures_;                            // by the stage
  std::map<std::pair<uint32_t, std::string>, std::string> lines_;  // by the stage and the cause
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_STAGE_ADVICE_H_
