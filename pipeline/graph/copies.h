// Copies: reuse across the copies of a project. A task whose products are all remote leaves its
// success beside them, and any copy with the same key finds it there.
#ifndef FANMILL_PIPELINE_GRAPH_COPIES_H_
#define FANMILL_PIPELINE_GRAPH_COPIES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "pipeline/graph/graph.h"
#include "pipeline/graph/shared_record.h"
#include "pipeline/graph/versions.h"

namespace fanmill::pipeline {

class Copies {
 public:
  // The arguments outlive it, but the graph may be replaced in its place.
  Copies(Graph& graph, Record& record, Versions& versions);

  // These two return false if no copy has left any success in the remote folder.
  bool MayHave(NodeId task);
  bool MayHaveAny(const std::string& remote_folder);
  // Returns a success with the key whose products are intact. A missing temporary product counts as
  // intact, unless it is in `remade`. A success with other bytes than this copy knows counts even
  // then, because its maker may have run the readers too.
  std::optional<rows::SharedSuccess> Find(NodeId task, const std::string& key,
                                          const std::set<std::string>& remade);
  // Returns the success that has made these objects, unless this copy knows them as its own.
  std::optional<rows::SharedSuccess> FindMaker(NodeId task, const FileSet& products);
  // Gives the products their versions, and completes the task's own success. Returns true if
  // another folder has made them. REQUIRES: the graph has admitted them.
  bool Adopt(NodeId task, const rows::SharedSuccess& shared, rows::Success& success);

  // Call it for each task that has run or is reused.
  void OnSuccess(NodeId task, const rows::Success& success);
  void OnNewRound();
  // Stores those successes that the remote folders lack. It needs no request if the record shows
  // that none is new, and an error only adds a notice.
  void Share();

  const Words& notices() const { return notices_; }

 private:
  const RemoteFolder* FolderFor(NodeId task) const;
  SharedRecord& RecordIn(const RemoteFolder& folder);
  void Foresee(const SharedRecord& shared);
  bool FitsReturns(NodeId task, const rows::SharedSuccess& shared) const;
  enum class Match { kNo, kByLabel, kYes };
  Match Compare(const rows::SharedSuccess::Product& product) const;
  bool IsIntact(const rows::SharedSuccess::Product& product);
  std::optional<rows::SharedSuccess> Describe(NodeId task, const rows::Success& success) const;
  bool IsDead(const RemoteFolder& folder, const rows::SharedSuccess& shared) const;
  uint64_t MarkFor(const rows::Success& success) const;

  Graph& graph_;
  Record& record_;
  const ProjectFolder& folder_ = record_.folder();
  Versions& versions_;
  const uint64_t maker_;
  const Duration began_;                         // since 1970
  std::map<std::string, SharedRecord> records_;  // by the paths of their folders
  std::vector<std::pair<NodeId, Digest>> offered_;
  uint64_t offered_mark_ = 0;
  Words notices_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_COPIES_H_
