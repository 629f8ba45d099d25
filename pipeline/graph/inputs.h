// Inputs: the edges that follow from paths. Each path or glob is one node between the tasks that
// return its files and the tasks that read them.
#ifndef FANMILL_PIPELINE_GRAPH_INPUTS_H_
#define FANMILL_PIPELINE_GRAPH_INPUTS_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "pipeline/graph/dag.h"

namespace fanmill::pipeline {

// Each stage has two nodes, which come before all others.
inline NodeId ValuesOf(uint32_t stage) { return 2 * stage; }
inline NodeId EndOf(uint32_t stage) { return 2 * stage + 1; }

struct Input {
  enum class Use : uint8_t { kSend, kWatch, kEach, kArgFile };

  // REQUIRES: its node is done.
  std::span<const std::string> paths() const {
    return is_one_file ? std::span(&pattern, 1) : std::span(matches);
  }

  std::string pattern;
  uint32_t settings;
  uint32_t line;
  Use use;
  bool is_one_file = false;  // The pattern is its only path.
  Words matches = {};
  absl::Status fault = {};  // It fails the readers.
};

// The values that `each` lacks, because a task above has failed or lies outside --until.
struct MissingValues {
  Words globs;
  bool has_failure = false;
};

// Returns the reason why an input lacks a file that no task has written, and the cure. `stage` is
// its value in FileTree::Omitted.
std::string WhyLeftOut(const Definition& pipeline, int stage);

class Inputs {
 public:
  using NameOf = std::function<std::string(NodeId task)>;
  using ReturnsOfTask = std::function<Words(NodeId task)>;

  // The references outlive it.
  Inputs(const Definition& pipeline, Record& record, FileTree& tree, Dag& dag, NameOf name_of,
         ReturnsOfTask returns_of)
      : pipeline_(pipeline),
        record_(record),
        tree_(tree),
        dag_(dag),
        name_of_(std::move(name_of)),
        returns_of_(std::move(returns_of)) {}

  // Returns the node, which is new only at the first use.
  NodeId NodeOf(Input input);
  const Input& operator[](NodeId id) const { return inputs_[dag_[id].index]; }

  // Records that the task may return any match of the pattern.
  void AddOpen(NodeId task, const std::string& pattern);

  // Stops all readers of the products that the stage's missing tasks would have returned.
  // REQUIRES: the stage has its other tasks.
  void AddMissingTasks(uint32_t stage);
  // Returns null if the stage lacks no value so far.
  const MissingValues* MissingOf(uint32_t stage) const {
    return missing_.contains(stage) ? &missing_.at(stage) : nullptr;
  }
  // Returns globs for all products of the stage.
  Words GlobsOf(uint32_t stage) const;

  // Connects the node to all that may still change its files. If there is nothing, it is done.
  void Advance(NodeId id);

  // REQUIRES: the node is done.
  const TemporaryNames& TemporariesOf(NodeId id) const;
  // Returns the patterns with which an open node has continued behind links.
  const Words& BehindLinks(NodeId id) const;

  // Returns the stages above whose `return` may overlap a path of this stage. With
  // `needs_placeholder`, only the paths that differ among its tasks count.
  std::set<uint32_t> GuessParents(uint32_t index, bool needs_placeholder = false) const;

 private:
  // The tasks of a stage whose open patterns have the same LiteralStart.
  struct OpenReturn {
    NodeId node;              // the only task, or a node behind all of them
    Words patterns;           // of the first task
    bool is_missing = false;  // The node stands for the stage's missing tasks.
  };

  FileTree::Query QueryOf(const Input& input) const;
  void FindOpen(const std::string& pattern, uint32_t stages, std::vector<NodeId>& nodes);
  MissingValues TakeMissing(NodeId each, std::vector<NodeId>& parents) const;
  bool AdoptAsSource(const Input& input, const FileTree::Found& found);
  bool AdoptAsProducts(uint32_t stages, const FileTree::Found& found);
  absl::Status FaultOf(const Input& input, const FileTree::Found& found) const;
  absl::Status CheckInPlace(const FileTree::Omitted& omitted) const;

  const Definition& pipeline_;
  Record& record_;
  FileTree& tree_;
  Dag& dag_;
  const NameOf name_of_;
  const ReturnsOfTask returns_of_;
  std::deque<Input> inputs_;
  std::unordered_map<NodeId, TemporaryNames> temporaries_;
  std::unordered_map<NodeId, Words> behind_links_;
  std::unordered_multimap<std::string_view, NodeId> by_pattern_;
  std::multimap<std::string, OpenReturn, std::less<>> open_;  // by their LiteralStart
  std::map<uint32_t, MissingValues> missing_;                 // by the stage
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_INPUTS_H_
