// Project: a pipeline's file together with its record and its graph. A graph only moves forward, so
// a run that has to make a deleted product again takes a further round, with a new graph.
#ifndef FANMILL_PIPELINE_GRAPH_PROJECT_H_
#define FANMILL_PIPELINE_GRAPH_PROJECT_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pipeline/graph/object_deleter.h"
#include "pipeline/graph/reuse.h"
#include "pipeline/graph/software_versions.h"

namespace fanmill::pipeline {

// Returns the path of a file in .fanmill/ beside the pipeline's file.
std::string PathOfOwnFile(const std::string& file, const char* suffix);

absl::StatusOr<FileDescriptor> OpenPipeline(const std::string& path, const std::string& shown);

class Project {
 public:
  // Reads the pipeline of the order from `text`, which is its file or a copy. It writes only to the
  // cache, but an activation may write to its environment. The caller still has to check
  // Graph::FirstFault.
  static absl::StatusOr<std::unique_ptr<Project>> Load(const rows::Order& order,
                                                       const std::string& text,
                                                       const std::string& shown);

  Project(Definition read, Record recorded, uint64_t run);

  // Ends all tasks that are reusable without a run, and passes each decision until `take` returns
  // false. The other tasks stay ready.
  void Preview(absl::FunctionRef<bool(NodeId, const Decision&)> take);
  // Returns true if further deleted products have to be made again, which takes a new round.
  // REQUIRES: Temporaries::Require has seen each ready task that has to run.
  bool NeedsRound();
  // Replaces the graph and the two members behind it, in their places. All NodeIds become void.
  absl::Status BeginRound();
  // Tries a write in each remote folder whose tasks may run. If they may also be reusable, a
  // refusal gives only a notice.
  absl::Status CheckTargets();
  // Returns how often this process has needed a round for the product.
  int RoundsFor(const std::string& path) const {
    return rounds_.contains(path) ? rounds_.at(path) : 0;
  }

  Definition pipeline;
  Record record;
  ObjectDeleter deleter{record.folder()};
  Wishes wishes;
  std::set<std::string> remade;  // the deleted products that this round makes again
  Versions versions{pipeline.folder, record};
  SoftwareVersions software;
  Graph graph{pipeline, record};
  Temporaries temporaries{graph, record, wishes.until};
  Copies copies{graph, record, versions};
  Reuse reuse{graph, record, versions, software, temporaries, copies, wishes, remade};

 private:
  absl::Status Select(const rows::Order& order, bool is_driver);
  absl::Status ReadSoftware(bool activates);
  void KeepGoals();
  void ReadTables();

  std::optional<Definition> original_;  // A graph consumes parts of its definition.
  std::map<std::string, int> rounds_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_PROJECT_H_
