// The lines about likely mistakes that are no faults.
#ifndef FANMILL_CLI_PIPELINE_GRAPH_NOTICES_H_
#define FANMILL_CLI_PIPELINE_GRAPH_NOTICES_H_

#include "cli/pipeline/graph/leftovers.h"

namespace fanmill::pipeline {

Words NoticesOf(Project& project, const Leftovers& leftovers);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_GRAPH_NOTICES_H_
