// Finds the old products that no task returns any more, and the other files that inputs leave out.
#ifndef FANMILL_PIPELINE_GRAPH_LEFTOVERS_H_
#define FANMILL_PIPELINE_GRAPH_LEFTOVERS_H_

#include "pipeline/graph/project.h"

namespace fanmill::pipeline {

struct Leftovers {
  Words products;           // They still have the bytes that a task has written. Sorted.
  Words of_other_settings;  // the same, but other values of the parameters may return them
  FileTree::Omitted others;
};

// It spares the stages with unknown values. REQUIRES: no task runs.
Leftovers FindLeftovers(Project& project);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_LEFTOVERS_H_
