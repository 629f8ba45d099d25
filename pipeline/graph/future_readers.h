// FutureReaders: the paths and stages whose files are not known yet. It may name a reader that will
// not read the file, which only delays a deletion.
#ifndef FANMILL_PIPELINE_GRAPH_FUTURE_READERS_H_
#define FANMILL_PIPELINE_GRAPH_FUTURE_READERS_H_

#include <list>
#include <map>
#include <string>

#include "pipeline/graph/graph.h"

namespace fanmill::pipeline {

class FutureReaders {
 public:
  // The graph outlives it.
  explicit FutureReaders(Graph& graph) : graph_(graph) {}

  // Returns a node that may add readers to this product of the stage, or kNoNode.
  NodeId Find(const std::string& path, uint32_t stage);

 private:
  struct Reader {
    NodeId node;
    std::string pattern;
  };

  using ByEnd = std::map<std::string, std::list<Reader>, std::less<>>;  // by their LiteralEnd

  void AddNewNodes();
  void Add(NodeId node, const std::string& pattern);
  NodeId FindByName(const std::string& path, uint32_t stage);
  NodeId FindAmong(std::list<Reader>& readers, const std::string& path, uint32_t stage) const;
  bool IsKnown(NodeId node) const;

  Graph& graph_;
  NodeId added_ = 0;
  std::map<std::string, ByEnd, std::less<>> readers_;  // by their LiteralStart
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_FUTURE_READERS_H_
