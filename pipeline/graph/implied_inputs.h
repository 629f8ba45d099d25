// ImpliedInputs: the inputs that count for reuse although a task does not declare them. These are
// the files, programs and variables that its scripts name, its file of `each`, and the user's
// modules. A name may also be that of an output, which shows only when the task has ended.
#ifndef FANMILL_PIPELINE_GRAPH_IMPLIED_INPUTS_H_
#define FANMILL_PIPELINE_GRAPH_IMPLIED_INPUTS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/client/name_lookup.h"
#include "pipeline/graph/decision.h"
#include "pipeline/graph/graph.h"
#include "pipeline/graph/module_folders.h"
#include "pipeline/graph/versions.h"

namespace fanmill::pipeline {

class ImpliedInputs {
 public:
  // The arguments outlive it.
  ImpliedInputs(Graph& graph, Record& record, Versions& versions);

  // Finds the present versions. With kUnavailable, the large file `awaited` is being hashed.
  // REQUIRES: the declared inputs of the task have their versions.
  absl::Status Describe(NodeId task, rows::Implied& implied, std::string& awaited);
  // Call it after Describe, if the task has to run.
  void OnRun(NodeId task, const rows::Implied& implied);
  // Returns the inputs for the task's success. `last` has those of its success before.
  rows::Implied OnSuccess(NodeId task, const rows::Implied& last);
  // Returns the absolute paths of the inputs that a host would take from its own disk, for this
  // task and for further open ones with its settings. A program has its ProgramPath. R289
  Words OutsideFilesOf(NodeId task);

 private:
  using NamedPath = client::NamedPath;
  using NameLookup = client::NameLookup;
  using Names = client::Names;
  struct Scan {
    Names names;
    std::set<std::string> files;  // They are local, and not temporary.
  };
  struct Look {
    Words files;  // They exist, and no other task may still write them.
    StampSum stamps;
    std::optional<Digest> digest = {};
    bool is_folder = false;
  };
  struct Start {
    rows::Implied implied;
    std::map<std::string, uint64_t> stamps;  // by the names
  };

  NameLookup& LookupOf(NodeId task);
  NameLookup NewLookup(NodeId task);
  Names NamesOf(NodeId task);
  Names NamesOfScripts(NodeId task);
  Scan ScanOf(NodeId input, NameLookup& lookup);
  void AddOutsideFiles(NodeId task, const Names& names, Words& paths);
  void AddModuleFiles(const std::string& folder, Words& paths);
  bool IsScript(const std::string& path);
  bool IsIgnored(NodeId task, const NamedPath& named);
  bool IsProduct(const std::string& path);
  Look& LookAt(const NamedPath& named);
  absl::StatusOr<Digest> DigestOf(const NamedPath& named, std::string& awaited);
  std::optional<Digest> DigestOfModules(const NamedPath& named);
  const rows::Implied& ModulesOf(NodeId task);

  Graph& graph_;
  Record& record_;
  Versions& versions_;
  const std::string& folder_ = graph_.pipeline().folder;
  const Duration began_;  // since 1970
  ModuleFolders folders_;
  std::map<uint32_t, NameLookup> lookups_;       // by the settings
  std::map<uint32_t, rows::Implied> modules_;    // likewise
  std::map<std::string, Words> module_files_;    // by their folders
  std::unordered_map<NodeId, Scan> scanned_;     // the inputs that several tasks share
  std::unordered_map<std::string, Look> looks_;  // since the end of the last task
  std::map<std::string, uint64_t> stamps_;       // of the last Describe
  std::unordered_map<NodeId, Start> started_;
  std::set<std::pair<uint32_t, std::string>> written_;  // the stages and their undeclared outputs
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_IMPLIED_INPUTS_H_
