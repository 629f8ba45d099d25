// Replacer: makes room for returned files. It deletes only what a task has written, and sets all
// else aside in the private folder .fanmill/replaced. Each error has a FileFault. R186
#ifndef FANMILL_LIB_TRANSFER_REPLACER_H_
#define FANMILL_LIB_TRANSFER_REPLACER_H_

#include <mutex>
#include <string>
#include <utility>

#include "absl/status/status.h"

namespace fanmill {

// Returns the path of .fanmill in the folder, and creates it if that is possible.
std::string MakeOwnFolder(const std::string& folder);

// All paths are relative to its folder. A subclass knows what the tasks have written.
class Replacer {
 public:
  // All threads that write to the folder share the mutex.
  Replacer(std::string folder, std::recursive_mutex& mutex)
      : folder_(std::move(folder)), mutex_(mutex) {}
  virtual ~Replacer() = default;

  // Removes any file or returned link that stands where the path needs a folder.
  absl::Status ClearFolders(const std::string& path);
  // Removes the file, link or folder.
  absl::Status Clear(const std::string& path) { return Remove(path, path); }

 protected:
  std::string Whole(const std::string& path) const;

 private:
  // Fails if the file has to stay, although `product` needs its place.
  virtual absl::Status CheckRemoval(const std::string& path, const std::string& product) = 0;
  // Returns true if a task has written the file or link as it is now. It is then deleted.
  virtual bool MayDelete(const std::string& path) = 0;
  // The user's link may lead to another disk, but that of a task may lead to sources.
  virtual bool IsLinkOfTask(const std::string& path) = 0;
  virtual void OnSetAside(const std::string& path, const std::string& new_path) = 0;

  absl::Status Remove(const std::string& top, const std::string& product);
  absl::Status SetAside(const std::string& path, const std::string& top);
  // Returns the new path, or "" with errno set.
  std::string MoveInto(std::string store, const std::string& name, const std::string& path);

  const std::string folder_;
  std::recursive_mutex& mutex_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_REPLACER_H_
