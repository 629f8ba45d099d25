// The lines about likely mistakes that are no faults.
#ifndef FANMILL_PIPELINE_GRAPH_NOTICES_H_
#define FANMILL_PIPELINE_GRAPH_NOTICES_H_

#include "pipeline/graph/leftovers.h"

namespace fanmill::pipeline {

Words NoticesOf(Project& project, const Leftovers& leftovers);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_NOTICES_H_
