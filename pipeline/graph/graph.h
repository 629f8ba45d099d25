// Graph: the tasks of a pipeline. It expands each stage when its values are known, and hands out
// the tasks whose inputs exist, the highest rank first. It neither runs a task nor writes a file.
#ifndef FANMILL_PIPELINE_GRAPH_GRAPH_H_
#define FANMILL_PIPELINE_GRAPH_GRAPH_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "pipeline/graph/inputs.h"
#include "pipeline/graph/remote_paths.h"

namespace fanmill::pipeline {

inline constexpr Duration kCostMax = Seconds(30L * 24 * 3600);  // A million of them fit into a sum.

struct TaskNode : Task {
  Duration ready{0};  // This time and the next two count from 1970.
  Duration start{0};
  Duration end{0};  // 0: it has not run
  Duration run{0};
  uint64_t identity = 0;  // of its execution, for `after`
  bool has_returns = false;
  bool is_accepted = false;  // by this run
  bool is_declared = false;  // `cost` is from `expect`; otherwise it changes during the run
};

class Graph {
 public:
  // The arguments outlive it. It takes the tasks out of the definition.
  Graph(Definition& pipeline, Record& record);

  // An error ends the graph's use.
  absl::Status Begin();
  // From now on, only the nodes that `find_needed` flags are wanted. After each expansion, it
  // decides about the new ones. REQUIRES: no task has failed.
  void KeepOnly(std::function<std::vector<bool>()> find_needed);
  // Returns the first fault of a wanted input or stage. Such a fault only fails its tasks.
  absl::Status FirstFault() const;

  // Gives each open node the sum of the weights on its longest path to the end. Until then, its
  // rank is 0. `order` has the nodes with parents first.
  void Rank(const std::vector<NodeId>& order, absl::FunctionRef<Duration(NodeId)> weight_of);
  // Corrects the rank of a taken task, unless temporary files decide the order.
  void ShiftRank(NodeId task, Duration change);
  bool has_ranks() const { return ranked_ == dag_.size(); }

  std::optional<NodeId> TakeReady();
  bool has_ready() const { return !ready_.empty(); }
  void MarkSent(NodeId task);
  // Makes a taken task ready again, whether it was sent or not.
  void PutBack(NodeId task);
  // Gives the paths to the task, unless they are inputs or products of another one.
  absl::Status Admit(NodeId task, const FileSet& products, Record::Kind kind);
  // Only records that the path is of the task's stage, also under its name behind links.
  void Mark(NodeId task, const std::string& path, Record::Kind kind);
  void End(NodeId task, Vertex::State state);
  void Fail(NodeId id, const std::string& cause, const std::string& log = "");
  // A link that a task returns may lead a goal to a task that KeepOnly has dropped. Call it when no
  // further task can run.
  void FailBlockedGoal();
  std::vector<NodeId> TakeSucceeded() { return dag_.TakeSucceeded(); }

  const Definition& pipeline() const { return pipeline_; }
  const Dag& dag() const { return dag_; }
  const Inputs& inputs() const { return inputs_; }
  FileTree& tree() { return tree_; }
  const RemotePaths& remote() const { return remote_; }
  TaskNode& task(NodeId id) { return tasks_[dag_[id].index]; }
  const TaskNode& task(NodeId id) const { return tasks_[dag_[id].index]; }
  const Settings& SettingsOf(NodeId id) const { return pipeline_.settings[task(id).settings]; }
  std::string LogOf(NodeId id) const { return logs_.contains(id) ? logs_.at(id) : ""; }
  // Returns the task that returns the path or a folder above it, or kNoNode if none is known.
  NodeId ProducerOf(std::string_view path);
  bool has_temporary() const { return has_temporary_; }
  bool IsExpanded(uint32_t stage) const { return dag_[ValuesOf(stage)].has_succeeded(); }
  // Returns true if it is expanded, and lacks no value.
  bool IsComplete(uint32_t stage) const {
    return IsExpanded(stage) && inputs_.MissingOf(stage) == nullptr;
  }
  // These count the tasks with the settings: all, and those that may still be sent.
  uint32_t TasksWith(uint32_t settings) const { return counts_[settings].all; }
  uint32_t UnsentWith(uint32_t settings) const { return counts_[settings].unsent; }
  const std::vector<rows::Failure>& failures() const { return failures_; }
  uint64_t ok_count() const { return ok_count_; }  // of the tasks that have run
  uint64_t failed_count() const { return failed_count_; }

 private:
  struct Counts {
    uint32_t all = 0;
    uint32_t unsent = 0;
  };

  void BeginStage(uint32_t index);
  absl::Status BeginPlain();
  absl::Status Expand(uint32_t stage);
  absl::Status AddTask(NewTask& made, NodeId& id);
  void AwaitNamedProducts(NodeId id);
  NodeId InputOf(std::string pattern, uint32_t settings, uint32_t line, Input::Use use);
  absl::Status AddLog(NodeId id, const std::string& path);
  absl::Status Claim(NodeId id, const FileAt& file, const std::string& name);
  void Settle();
  void DropUnneeded();
  void Advance(NodeId id);
  void CountUnsent();
  absl::Status CheckCycle() const;
  std::string NameOf(NodeId id) const;
  std::string Conflict(NodeId task, NodeId rival, const std::string& path) const;

  Definition& pipeline_;
  Record& record_;
  FileTree tree_;
  Dag dag_;
  Inputs inputs_;
  RemotePaths remote_{pipeline_, record_};
  std::deque<TaskNode> tasks_;
  std::vector<Counts> counts_;
  const bool has_temporary_;
  std::unordered_map<NodeId, std::string> logs_;
  NodeId advanced_ = 0;                             // The nodes from here on are new.
  std::function<std::vector<bool>()> find_needed_;  // empty: all nodes are wanted
  NodeId judged_ = 0;                               // It has not seen the nodes from here on.
  bool has_counts_ = false;
  NodeId ranked_ = 0;  // the number of nodes at the last Rank
  std::vector<NodeId> depth_first_;
  std::vector<std::pair<Duration, NodeId>> ready_;  // a heap of negative ranks
  std::map<uint32_t, absl::Status> stage_faults_;
  std::vector<rows::Failure> failures_;
  uint64_t ok_count_ = 0;
  uint64_t failed_count_ = 0;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_GRAPH_H_
