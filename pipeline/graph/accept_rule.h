// AcceptRule: finds the products that --accept STAGE must not take, because they are known to be
// stale. It forgives the script, the software, and the sources that all tasks of the stage share.
#ifndef FANMILL_PIPELINE_GRAPH_ACCEPT_RULE_H_
#define FANMILL_PIPELINE_GRAPH_ACCEPT_RULE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "pipeline/graph/decision.h"
#include "pipeline/graph/graph.h"

namespace fanmill::pipeline {

class AcceptRule {
 public:
  // The arguments outlive it.
  AcceptRule(const Graph& graph, const Record& record) : graph_(graph), record_(record) {}

  // Returns the reason why the task has to run. `now` has its present inputs and variables.
  std::optional<Reason> Check(NodeId task, const rows::Success& now, const FileSet& products);
  // Does the same for the products of another copy, whose success has only hashes.
  std::optional<Reason> Check(NodeId task, const rows::Success& now,
                              const rows::SharedSuccess& maker);
  const std::map<NodeId, Reason>& refused() const { return refused_; }

 private:
  // The newest file of an input that a task has written.
  struct Newest {
    std::string path;
    Stamp stamp;
    bool is_of_this_run = false;
  };

  bool FindMaker(NodeId task, const std::string& product, rows::Success& maker);
  std::optional<Reason> CompareInputs(NodeId task, const rows::Success& last,
                                      const rows::Success& now);
  std::optional<Reason> CompareOwnImplied(NodeId id, const rows::Implied& last,
                                          const rows::Success& now) const;
  std::string ChangedFile(NodeId input, const rows::Hashed& last, const rows::Hashed& now);
  bool IsShared(NodeId input);
  bool IsMerged(NodeId input) const;
  std::vector<NodeId> InputsOf(NodeId task) const;
  std::optional<Reason> FindNewerInput(NodeId task, const FileSet& products);
  const Newest& NewestOf(NodeId input);

  const Graph& graph_;
  const Record& record_;
  std::map<NodeId, Reason> refused_;
  std::optional<std::unordered_multimap<std::string, std::string>> makers_;  // ids, by products
  // The tasks of each stage that read each pattern. The empty pattern counts all tasks.
  std::map<uint32_t, std::unordered_map<std::string, size_t>> readers_;
  std::map<std::pair<NodeId, std::string>, std::string> changed_files_;  // by the old digest
  std::unordered_map<NodeId, Newest> newest_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_ACCEPT_RULE_H_
