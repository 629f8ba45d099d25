// ModuleFolders: the versions of the user's modules, in the folders of PYTHONPATH and the like, and
// in an active venv or conda environment. A digest does not depend on the folder's place. While the
// stamps of its files stay the same, the record spares reading them.
#ifndef FANMILL_PIPELINE_GRAPH_MODULE_FOLDERS_H_
#define FANMILL_PIPELINE_GRAPH_MODULE_FOLDERS_H_

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "pipeline/graph/versions.h"

namespace fanmill::pipeline {

// Returns the sorted paths of the modules below the folder, relative to it.
Words ModulesIn(const std::string& folder);

class ModuleFolders {
 public:
  using IsProduct = std::function<bool(const std::string& absolute_path)>;

  // The versions outlive it.
  ModuleFolders(Versions& versions, IsProduct is_product)
      : versions_(versions), is_product_(std::move(is_product)) {}

  // These take absolute paths, and return nothing if they find no module.
  std::optional<Digest> OfFolders(const Words& folders);
  // It covers the editable packages too.
  std::optional<Digest> OfEnvironment(const std::string& prefix);
  // Asks the Python, as it starts in that folder, where it is installed. Returns "" for the
  // system's, and if it gives no answer.
  const std::string& PrefixOf(const std::string& python, const std::string& folder);
  // Forgets the digests if a package has appeared in an environment, or has left it.
  void NoticeInstalls();

 private:
  std::optional<Digest> OfFolder(const std::string& folder, const std::string& prefix);

  Versions& versions_;
  const IsProduct is_product_;
  std::map<std::string, std::optional<Digest>> known_;
  std::map<std::string, Stamp> package_folders_;
  std::map<std::pair<std::string, std::string>, std::string> prefixes_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_MODULE_FOLDERS_H_
