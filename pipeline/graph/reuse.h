// Reuse: computes the key of a task, and decides whether a recorded success still holds.
#ifndef FANMILL_PIPELINE_GRAPH_REUSE_H_
#define FANMILL_PIPELINE_GRAPH_REUSE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pipeline/graph/accept_rule.h"
#include "pipeline/graph/copies.h"
#include "pipeline/graph/decision.h"
#include "pipeline/graph/graph.h"
#include "pipeline/graph/implied_inputs.h"
#include "pipeline/graph/software_versions.h"
#include "pipeline/graph/temporaries.h"
#include "pipeline/graph/versions.h"

namespace fanmill::pipeline {

class Reuse {
 public:
  // The arguments outlive it. A success of the same run holds even for a forced task. The deleted
  // products in `remade` do not count as present, until their tasks succeed.
  Reuse(Graph& graph, Record& record, Versions& versions, SoftwareVersions& software,
        Temporaries& temporaries, Copies& copies, const Wishes& wishes,
        std::set<std::string>& remade)
      : graph_(graph),
        record_(record),
        versions_(versions),
        software_(software),
        temporaries_(temporaries),
        copies_(copies),
        wishes_(wishes),
        remade_(remade) {}

  // Makes the forced tasks stay forced if this run does not get to their success.
  void VoidForced();
  Decision Decide(NodeId task);
  // The same, but a new task gets no key, which spares reading its inputs.
  Decision DecideWithoutKey(NodeId task);
  // Returns a large file of the task's last success that is being hashed, or "".
  std::string HashOldProducts(NodeId task);
  // Returns the reason as far as it is known while the task waits for others.
  Reason Foresee(NodeId task);
  // Records the success of a task, with the times of its node, and ends it.
  void Succeed(NodeId task, const FileSet& products, const rows::Sample& sample);

  // REQUIRES: Decide has succeeded for a reader of these files.
  std::shared_ptr<const FileSet> FilesOf(NodeId input);
  Words OutsideFilesOf(NodeId task) { return implied_.OutsideFilesOf(task); }
  bool RunsAnyway(NodeId task) const {
    return !graph_.task(task).has_returns || wishes_.forced.Has(graph_, task);
  }
  // Returns objects that another copy has added to the returned folders of finished tasks.
  Words FindAddedObjects();
  // Returns the tasks that --accept has left out, although they have their products.
  const std::map<NodeId, Reason>& not_accepted() const { return accept_rule_.refused(); }

 private:
  bool IsReadable(NodeId input);
  Decision CheckSuccess(NodeId id);
  Decision TakeOwn(NodeId id);
  std::optional<Decision> TakeShared(NodeId id, bool is_known, bool is_stale);
  std::string FindRest(NodeId id, const FileSet& products);
  Decision RunFor(Reason reason) const;
  std::optional<Decision> Accept(NodeId id);
  Decision Undecided(const absl::Status& why) const;
  absl::StatusOr<FileVersion> VersionOf(const std::string& path);
  absl::StatusOr<FileVersion> VersionIn(NodeId input, const std::string& path);
  absl::Status Describe(NodeId id, rows::Success& success);
  bool HasImplied(NodeId id) const {
    return graph_.pipeline().is_strict && graph_.task(id).has_returns;
  }
  std::optional<Reason> FindStaleImplied() const;
  bool HasFirstFormat(NodeId id, const rows::Success& success);
  void Upgrade(NodeId id, rows::Success& success);
  absl::StatusOr<Digest> DigestOf(NodeId id);
  absl::StatusOr<std::optional<Reason>> CheckProducts(NodeId id, FileSet& products);
  bool IsDeleted(NodeId id, const std::string& path) const;
  Reason Compare(NodeId id, const rows::Success& last, const rows::Success& now);
  std::string ChangedFile(const rows::Hashed& last, const rows::Hashed& now);
  void End(NodeId id, const rows::Success& success);

  Graph& graph_;
  Record& record_;
  Versions& versions_;
  SoftwareVersions& software_;
  Temporaries& temporaries_;
  Copies& copies_;
  const Wishes& wishes_;
  std::set<std::string>& remade_;
  AcceptRule accept_rule_{graph_, record_};
  ImpliedInputs implied_{graph_, record_, versions_};
  std::vector<std::pair<NodeId, Digest>> with_remote_folders_;  // and the keys of these tasks
  std::string awaited_;  // the last file for which VersionOf has returned kUnavailable
  rows::Success now_;    // These two keep their memory from task to task.
  rows::Success last_;
  // The rest has only the nodes of several files or tasks.
  std::set<NodeId> readable_;
  std::unordered_map<NodeId, Digest> digests_;
  std::unordered_map<NodeId, std::string> awaited_by_;
  std::unordered_map<NodeId, std::weak_ptr<const FileSet>> sets_;
  std::map<std::string, std::string> changed_files_;  // by the two digests
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_REUSE_H_
