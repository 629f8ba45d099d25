// LinkedFolders: finds the second name of a product whose folder is a link to another place in the
// pipeline's folder. It does not follow a link that is itself a product.
#ifndef FANMILL_CLI_PIPELINE_GRAPH_LINKED_FOLDERS_H_
#define FANMILL_CLI_PIPELINE_GRAPH_LINKED_FOLDERS_H_

#include <optional>
#include <string>
#include <unordered_map>

#include "cli/pipeline/graph/record.h"

namespace fanmill::pipeline {

class LinkedFolders {
 public:
  // The arguments outlive it. REQUIRES: the path of the folder has no link.
  LinkedFolders(const std::string& top, const Record& record) : top_(top), record_(record) {}

  // Both return nothing if there is no other name. Only the folders before a wildcard count.
  std::optional<std::string> RealPath(const std::string& path);
  std::optional<std::string> RealPattern(const std::string& pattern);

 private:
  // A folder ends in a slash, or is empty.
  const std::string& RealFolder(const std::string& folder);

  const std::string& top_;
  const Record& record_;
  std::unordered_map<std::string, std::string> known_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_GRAPH_LINKED_FOLDERS_H_
