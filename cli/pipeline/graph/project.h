// Project: a pipeline's file together with its record and its graph.
#ifndef FANMILL_CLI_PIPELINE_GRAPH_PROJECT_H_
#define FANMILL_CLI_PIPELINE_GRAPH_PROJECT_H_

#include <cstdint>
#include <memory>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "cli/pipeline/graph/reuse.h"
#include "cli/pipeline/graph/software_versions.h"

namespace fanmill::pipeline {

// Returns the path of a file in .fanmill/ beside the pipeline's file.
std::string PathOfOwnFile(const std::string& file, const char* suffix);

absl::StatusOr<FileDescriptor> OpenPipeline(const std::string& path, const std::string& shown);

struct Project {
  // Reads the pipeline of the order from `text`, which is its file or a copy. It writes only to the
  // cache, but an activation may write to its environment. The caller still has to check
  // Graph::FirstFault.
  static absl::StatusOr<std::unique_ptr<Project>> Load(const rows::Order& order,
                                                       const std::string& text,
                                                       const std::string& shown);

  Project(Definition read, Record recorded, uint64_t run, std::set<uint32_t> forced);

  Definition pipeline;
  Record record;
  Versions versions{pipeline.folder, record};
  SoftwareVersions software;
  Graph graph{pipeline, record};
  Reuse reuse;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_GRAPH_PROJECT_H_
