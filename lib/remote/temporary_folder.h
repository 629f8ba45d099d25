// TemporaryFolder: a private folder that exists as long as the object does.
#ifndef FANMILL_LIB_REMOTE_TEMPORARY_FOLDER_H_
#define FANMILL_LIB_REMOTE_TEMPORARY_FOLDER_H_

#include <cstdlib>
#include <filesystem>
#include <string>

#include "lib/os/file.h"

namespace fanmill {

class TemporaryFolder {
 public:
  // After a failure, the paths lie in /dev/null, so each use of them fails.
  TemporaryFolder() {
    if (mkdtemp(path_.data()) == nullptr) path_.clear();
  }
  TemporaryFolder(const TemporaryFolder&) = delete;
  ~TemporaryFolder() {
    std::error_code ignored;
    if (exists()) std::filesystem::remove_all(path_, ignored);
  }

  bool exists() const { return !path_.empty(); }
  std::string operator/(const std::string& name) const {
    return (exists() ? path_ : "/dev/null") + "/" + name;
  }

 private:
  std::string path_ = TemporaryDirectory() + "/fanmill-remote-XXXXXX";
};

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_TEMPORARY_FOLDER_H_
