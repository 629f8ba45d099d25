// SoftwareVersions: the environments and images of a pipeline. Each has one version in a run, which
// it has at the start of the driver.
#ifndef FANMILL_PIPELINE_GRAPH_SOFTWARE_VERSIONS_H_
#define FANMILL_PIPELINE_GRAPH_SOFTWARE_VERSIONS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "lib/software/pack.h"
#include "pipeline/file/definition.h"
#include "pipeline/graph/graph.h"

namespace fanmill::pipeline {

class SoftwareVersions {
 public:
  // Packs the software of the settings, and names its files in their spec. With `activates`, it
  // first runs the activation scripts, which may change the software.
  absl::Status Read(Settings& settings, bool activates);
  // Looks at the disk, and returns the software that has changed since Read. With `in_place`, equal
  // bytes with a new time are a change too, because a task may have seen others in between.
  Words FindChanged(bool in_place);
  // Returns an error if FindChanged has found the software of the settings.
  absl::Status Check(const Settings& settings) const;
  // Returns the software's part of a key in a record of the first PackFormat.
  Digest FirstDigest(const Settings& settings);
  // Returns the editable packages among the task's sent files. REQUIRES: the task is ready.
  const SentEditables& SentWith(const Graph& graph, NodeId task);
  void ForgetGraph() {
    matters_.clear();
    sent_.clear();
  }

 private:
  struct Times {
    PackWatch Watch();

    uint64_t sum = 0;  // of all files
    int64_t newest_ns = 0;
    std::string newest;  // the path of that file
  };
  struct Version {
    pb::Software software;
    Times times;
    std::vector<Editable> editables;
    bool has_changed = false;
    std::string new_file = {};  // empty: none is known
    std::optional<Digest> first_digest = {};
    std::set<std::string, std::less<>> file_names = {};  // of the editables, without their folders
  };

  std::map<std::string, Version> versions_;  // by Settings::software
  // These two keep the cost of SentWith low. An input matters if it has one of the `file_names`.
  std::map<std::pair<const Version*, NodeId>, bool> matters_;
  std::map<std::tuple<const Version*, std::vector<NodeId>, bool>, SentEditables> sent_;
};

// Returns the software's part of a key. An image without files counts only by its name.
Digest SoftwareDigest(const Settings& settings);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_SOFTWARE_VERSIONS_H_
