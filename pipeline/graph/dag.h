// Dag: nodes that wait for each other. It knows nothing of files, and uses no recursion.
#ifndef FANMILL_PIPELINE_GRAPH_DAG_H_
#define FANMILL_PIPELINE_GRAPH_DAG_H_

#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "pipeline/graph/file_tree.h"

namespace fanmill::pipeline {

struct Vertex {
  enum class Type : uint8_t {
    kTask,
    kFiles,   // a path or a glob, which all its readers share
    kValues,  // the values of a stage; it stands for the tasks until they are known
    kEnd,     // the success of a whole stage, or of its tasks that return into one folder
  };
  enum class State : uint8_t { kWaiting, kSent, kReused, kDone, kFailed, kSkipped };

  using Ids = absl::InlinedVector<NodeId, 4>;

  bool is_task() const { return type == Type::kTask; }
  bool is_open() const { return state <= State::kSent; }
  bool has_succeeded() const { return state == State::kReused || state == State::kDone; }

  Type type;
  State state = State::kWaiting;
  bool is_wanted = true;     // --until needs it
  bool is_tolerant = false;  // It waits only for the end of its parents, and not for their success.
  uint32_t stage = 0;
  uint32_t index = 0;    // of its task or its files
  uint32_t missing = 0;  // its parents that have not succeeded
  Duration rank{0};
  Ids parents = {};
  Ids children = {};
};

class Dag {
 public:
  NodeId Add(Vertex node);
  // The child is skipped if the parent cannot succeed any more.
  void Connect(NodeId parent, NodeId child);
  // A failure skips all descendants, down to the tolerant ones.
  void End(NodeId id, Vertex::State state);
  // Removes the edges from the node's open parents that are not wanted.
  void DropUnwantedParents(NodeId id);

  // These return the nodes that have lost their last missing parent, and the skipped ones.
  std::vector<NodeId> TakeReleased() { return std::exchange(released_, {}); }
  std::vector<NodeId> TakeSkipped() { return std::exchange(skipped_, {}); }

  // From now on, TakeSucceeded returns the nodes that have succeeded.
  void ListSuccesses() { lists_successes_ = true; }
  std::vector<NodeId> TakeSucceeded() { return std::exchange(succeeded_, {}); }

  // Returns the nodes with parents first, but none in or behind a cycle.
  std::vector<NodeId> InOrder() const;
  // Returns nodes of which each waits for the next one, and the last for the first.
  std::vector<NodeId> FindCycle() const;

  Vertex& operator[](NodeId id) { return nodes_[id]; }
  const Vertex& operator[](NodeId id) const { return nodes_[id]; }
  NodeId size() const { return nodes_.size(); }
  size_t edges() const { return edges_; }

 private:
  void Skip(std::vector<NodeId> ids);

  std::deque<Vertex> nodes_;
  std::vector<NodeId> released_;
  std::vector<NodeId> skipped_;
  std::vector<NodeId> succeeded_;
  bool lists_successes_ = false;
  size_t edges_ = 0;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_DAG_H_
