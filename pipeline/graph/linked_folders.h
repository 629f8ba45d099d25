// LinkedFolders: gives each folder of products one main name, although links give it several. For a
// folder outside, that is the first link that has led to it. A returned link does not count.
#ifndef FANMILL_PIPELINE_GRAPH_LINKED_FOLDERS_H_
#define FANMILL_PIPELINE_GRAPH_LINKED_FOLDERS_H_

#include <map>
#include <optional>
#include <string>
#include <unordered_map>

#include "pipeline/graph/record.h"

namespace fanmill::pipeline {

class LinkedFolders {
 public:
  // The arguments outlive it. REQUIRES: the path of the folder has no link.
  LinkedFolders(const std::string& top, const Record& record) : top_(top), record_(record) {}

  // Both return nothing if there is no other name. Only the folders before a wildcard count.
  std::optional<std::string> RealPath(const std::string& path);
  std::optional<std::string> RealPattern(const std::string& pattern);
  // Returns the main name of an existing folder, with a final slash, if it has one.
  std::optional<std::string> NameOf(const std::string& folder) const;
  bool has_links() const { return names_.size() > 1; }

 private:
  // A folder ends in a slash, or is empty.
  const std::string& RealFolder(const std::string& folder);

  const std::string& top_;
  const Record& record_;
  std::unordered_map<std::string, std::string> known_;
  std::map<std::string, std::string> names_ = {{top_ + "/", ""}};  // by their canonical paths
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_LINKED_FOLDERS_H_
