// Finds the files that another version of a task's literal folders has left in them. They would
// make a folder differ from the one that the task has returned.
#ifndef FANMILL_PIPELINE_GRAPH_FOLDER_REST_H_
#define FANMILL_PIPELINE_GRAPH_FOLDER_REST_H_

#include <string>

#include "pipeline/graph/graph.h"

namespace fanmill::pipeline {

struct FolderRest {
  Words own;  // Another success of the task has written them, and they still have its bytes.
  // No task of this copy has written these objects. Only a label shows that another copy has.
  Words unknown;
};

// Returns the literal one of the patterns that has the path, or "".
std::string LiteralAbove(const Words& patterns, const std::string& path);

FolderRest FindRestOfFolders(Graph& graph, const Record& record, NodeId task,
                             const FileSet& products);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_FOLDER_REST_H_
