// The temporary folders of one worker. They lie in the directory of the cache, so that they can
// have hard links to its files. A lock shows that the worker lives, and the next worker on the host
// deletes the folders of a dead one. The files that its tasks have written are kept.
#ifndef FANMILL_WORKER_FILES_WORK_FOLDER_H_
#define FANMILL_WORKER_FILES_WORK_FOLDER_H_

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/os/file.h"
#include "worker/files/kept_files.h"

namespace fanmill {

// Deletes the file or folder, also if a task has taken the permissions from its folders.
void RemoveTree(const std::string& path);

struct Confinement;

// It creates nothing before the first NewFolder. Thread-safe.
class WorkRoot {
 public:
  explicit WorkRoot(std::string cache) : cache_(std::move(cache)) {}
  // A further root of the worker, for the confined tasks of one owner. `confinement` outlives it.
  WorkRoot(const WorkRoot& worker, const Confinement& confinement)
      : cache_(worker.cache_), kept_(worker.kept_), confinement_(&confinement) {}
  ~WorkRoot() { Remove(); }

  absl::StatusOr<std::string> NewFolder();
  // Returns an unused path beside the folders, which is valid only after the first NewFolder.
  std::string NewName();
  // Returns a path to the same place that leaves room for the name of a Unix socket, if it can.
  std::string ShortPath(const std::string& path);
  // Runs work on the folders of tasks. A confined task can replace any file there by a link. Such
  // work therefore reaches only this root and the `sources`, and can add kept files. R302
  absl::Status Guard(absl::FunctionRef<absl::Status()> work,
                     const std::vector<std::string>& sources = {});
  void RemoveThoseOfTheDead();
  void Remove();

  const std::string& cache() const { return cache_; }
  const Confinement* confinement() const { return confinement_; }  // null: the worker's own root
  KeptFiles& kept() { return *kept_; }
  // Returns the error for an errno in the cache: kResourceExhausted if its disk is full.
  absl::Status Error(int error) const;

 private:
  absl::Status Open();
  absl::Status GuardRoot(const std::string& root, absl::FunctionRef<absl::Status()> work,
                         const std::vector<std::string>& sources) const;
  void RemoveRoot(const std::string& root);

  const std::string cache_;
  const std::shared_ptr<KeptFiles> kept_ = std::make_shared<KeptFiles>(cache_);
  const Confinement* const confinement_ = nullptr;
  std::mutex mutex_;
  std::string path_;
  FileDescriptor lock_;
  FileDescriptor cache_hold_;  // against the system's cleaner
  FileDescriptor shortcut_hold_;
  uint64_t folders_ = 0;
};

// A folder that exists from the first call of Make until the object's end.
class WorkFolder {
 public:
  explicit WorkFolder(WorkRoot& root) : root_(root) {}
  WorkFolder(const WorkFolder&) = delete;
  ~WorkFolder() { Remove(); }

  absl::Status Make();
  void Remove();
  const std::string& path() const { return path_; }  // empty: it does not exist
  WorkRoot& root() const { return root_; }

 private:
  WorkRoot& root_;
  std::string path_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_WORK_FOLDER_H_
