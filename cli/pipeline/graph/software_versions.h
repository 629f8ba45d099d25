// SoftwareVersions: the environments and images of a pipeline. Each has one version in a run, which
// it has at the start of the driver.
#ifndef FANMILL_CLI_PIPELINE_GRAPH_SOFTWARE_VERSIONS_H_
#define FANMILL_CLI_PIPELINE_GRAPH_SOFTWARE_VERSIONS_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "cli/pipeline/file/definition.h"
#include "lib/software/pack.h"

namespace fanmill::pipeline {

class SoftwareVersions {
 public:
  // Packs the software of the settings, and names its files in their spec.
  absl::Status Read(Settings& settings);
  // Looks at the disk, and returns the software that has changed since Read. With `in_place`, equal
  // bytes with a new time are a change too, because a task may have seen others in between.
  Words FindChanged(bool in_place);
  // Returns an error if FindChanged has found the software of the settings.
  absl::Status Check(const Settings& settings) const;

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
    bool has_changed = false;
    std::string new_file = {};  // empty: none is known
  };

  std::map<std::string, Version> versions_;  // by Settings::software
};

// Returns the software's part of a key. An image without files counts only by its name.
Digest SoftwareDigest(const Settings& settings);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_GRAPH_SOFTWARE_VERSIONS_H_
