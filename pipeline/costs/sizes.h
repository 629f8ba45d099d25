// SizeMeter: the Sizes of each task. The bytes of the sources flow down the graph, so a task has a
// size before its inputs exist. A source counts once for each path on which it arrives.
#ifndef FANMILL_PIPELINE_COSTS_SIZES_H_
#define FANMILL_PIPELINE_COSTS_SIZES_H_

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "pipeline/costs/rule.h"
#include "pipeline/graph/graph.h"

namespace fanmill::pipeline {

class SizeMeter {
 public:
  // The arguments outlive it.
  SizeMeter(const Graph& graph, const Record& record);

  // `order` has all nodes, with parents first.
  void MeasureAll(std::vector<NodeId> order);
  // REQUIRES: MeasureAll has seen the task.
  void MeasureAgain(NodeId task);

  // The unknown values of a stage have the sum of its tasks.
  const Sizes& operator[](NodeId id) const { return nodes_[id].sizes; }
  // Returns true if other tasks of its stage read all its inputs too, so that only values differ.
  bool IsVariant(NodeId task) const { return nodes_[task].is_variant; }
  // Returns true once after each change of the task's sizes.
  bool TakeChange(NodeId task) { return std::exchange(nodes_[task].has_changed, false); }

 private:
  // Only a task's inputs of the last kind that it has count for its size.
  enum class Kind : uint8_t {
    kProgram,
    kShared,    // The stage names it, as it does a reference.
    kGathered,  // The stage names it, but it stems from the inputs of single tasks.
    kChosen,    // A value names it, but for all tasks.
    kOfSeveral,
    kOwn,
  };

  struct Node {
    Sizes sizes;
    Kind kind = Kind::kProgram;
    bool is_counted = false;  // The disk has given `sizes.inputs` of these files.
    bool is_variant = false;
    bool has_changed = true;
  };

  void MeasureFiles(NodeId id);
  void MeasureTask(NodeId id);
  void MeasureValues(NodeId id);
  void MeasureEnd(NodeId id);
  Kind KindOf(NodeId files, bool is_gathered) const;
  int64_t BytesOnDisk(const Input& input) const;
  int64_t PartsOf(NodeId maker, uint32_t stage);

  const Graph& graph_;
  const Dag& dag_ = graph_.dag();
  const Record& record_;
  std::deque<Node> nodes_;
  std::vector<std::set<std::string>> literals_;           // by the stage
  std::map<std::pair<NodeId, uint32_t>, int64_t> parts_;  // of the nodes with many children
  int64_t all_sources_ = 0;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_COSTS_SIZES_H_
