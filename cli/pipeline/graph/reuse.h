// Reuse: computes the key of a task, and decides whether a recorded success still holds.
#ifndef FANMILL_CLI_PIPELINE_GRAPH_REUSE_H_
#define FANMILL_CLI_PIPELINE_GRAPH_REUSE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/pipeline/graph/graph.h"
#include "cli/pipeline/graph/software_versions.h"
#include "cli/pipeline/graph/versions.h"

namespace fanmill::pipeline {

struct Reason {
  std::string_view
      word;  // new, command, variable, software, input, output, after, always or forced
  std::string detail = {};
};

class Reuse {
 public:
  // The references outlive it. A success of the same `run` holds even for a forced task.
  Reuse(Graph& graph, Record& record, Versions& versions, SoftwareVersions& software,
        std::set<uint32_t> forced, uint64_t run)
      : graph_(graph),
        record_(record),
        versions_(versions),
        software_(software),
        forced_(std::move(forced)),
        run_(run) {}

  // Makes the forced tasks stay forced if this run does not get to their success.
  void VoidForced();
  // Ends a ready task if its success holds. Otherwise it returns the reason, and the task's key.
  // The errors are those of Versions::Of, and the faults of the task.
  absl::StatusOr<std::optional<Reason>> Decide(NodeId task, Digest& key);
  // Returns the reason as far as it is known while the task waits for others.
  Reason Foresee(NodeId task);
  // Records the success of a task, with the times of its node, and ends it.
  void Succeed(NodeId task, const FileSet& products, bool are_synced);

  // REQUIRES: Decide has succeeded for a reader of these files.
  std::shared_ptr<const FileSet> FilesOf(NodeId input);
  bool RunsAnyway(NodeId task) const {
    return !graph_.task(task).has_returns || forced_.contains(graph_.dag()[task].stage);
  }

 private:
  absl::Status Describe(NodeId id, rows::Success& success);
  bool HasFirstFormat(NodeId id, const rows::Success& success);
  void Upgrade(NodeId id, rows::Success& success);
  absl::StatusOr<Digest> DigestOf(NodeId id);
  absl::StatusOr<std::string> FindChangedProduct(const rows::Success& success, FileSet& products);
  Reason Compare(NodeId id, const rows::Success& last, const rows::Success& now);
  std::string ChangedFile(const rows::Hashed& last, const rows::Hashed& now);
  void End(NodeId id, const rows::Success& success);

  Graph& graph_;
  Record& record_;
  Versions& versions_;
  SoftwareVersions& software_;
  const std::set<uint32_t> forced_;
  const uint64_t run_;
  rows::Success now_;  // These two keep their memory from task to task.
  rows::Success last_;
  // The rest has only the nodes of several files or tasks.
  std::unordered_map<NodeId, absl::StatusOr<Digest>> digests_;
  std::unordered_map<NodeId, std::weak_ptr<const FileSet>> sets_;
  std::map<std::string, std::string> changed_files_;  // by the two digests
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_GRAPH_REUSE_H_
