// RemotePaths: checks the remote paths of new tasks, and collects them, so that their objects are
// requested together.
#ifndef FANMILL_PIPELINE_GRAPH_REMOTE_PATHS_H_
#define FANMILL_PIPELINE_GRAPH_REMOTE_PATHS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "pipeline/graph/inputs.h"

namespace fanmill::pipeline {

class RemotePaths {
 public:
  // The arguments outlive it.
  RemotePaths(const Definition& pipeline, Record& record) : pipeline_(pipeline), record_(record) {}

  // Call AddStage before the stage's values are known.
  absl::Status AddStage(uint32_t index);
  absl::Status AddTask(const NewTask& made);
  // Requests all that was added since the last call.
  void Foresee();
  // Downloads a remote arg-file.
  absl::Status FetchTable(const std::string& path, const std::string& to);

  // Returns the remote folders that get files from the tasks with these settings.
  std::set<std::string> TargetsOf(uint32_t settings) const {
    return targets_.contains(settings) ? targets_.at(settings) : std::set<std::string>();
  }
  // Returns true if a path of a known stage or task lies in the remote folder.
  bool IsUsed(const std::string& folder) const { return used_.contains(folder); }

 private:
  absl::Status Check(uint32_t index, uint32_t line, const Ties& ties);

  const Definition& pipeline_;
  Record& record_;
  Words products_;
  Words values_;
  Words inputs_;
  std::map<uint32_t, std::set<std::string>> targets_;
  std::set<std::string> used_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_REMOTE_PATHS_H_
