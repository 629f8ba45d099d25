// ProjectFolder: the files of a pipeline by their paths, on the disk or in a remote folder. An
// object has a stamp too, which covers its URL and its version. Thread-safe.
//
// A failed request ends all further ones, and Stat and Names return its error. A stamp or a version
// then seems to be missing, so the caller has to check `fault` before it acts on these.
#ifndef FANMILL_PIPELINE_GRAPH_PROJECT_FOLDER_H_
#define FANMILL_PIPELINE_GRAPH_PROJECT_FOLDER_H_

#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/remote/file_source.h"
#include "pipeline/graph/file_version.h"

namespace fanmill::pipeline {

// Returns the number that stands for the object's URL in its stamp.
uint64_t InodeOfObject(const RemoteFolder& folder, const std::string& path);

class ProjectFolder {
 public:
  explicit ProjectFolder(std::string path) : path_(std::move(path)) {}
  void SetRemotes(const pb::Remotes& remotes);

  const std::string& path() const { return path_; }
  bool has_remote() const { return index_ != nullptr; }
  bool IsRemote(std::string_view path) const { return source_.IsRemote(path); }
  // Returns null for a local path.
  const RemoteFolder* RemoteOf(std::string_view path) const {
    return has_remote() ? RemoteFolderOf(index_->store().remotes(), path) : nullptr;
  }
  // Such a folder need not exist on the disk.
  bool IsAboveRemote(std::string_view path) const { return source_.IsAboveRemote(path); }
  absl::Status fault() const;

  // These two work as in FileSource.
  absl::StatusOr<PathFacts> Stat(const std::string& path) const;
  absl::StatusOr<std::vector<ListedName>> Names(const std::string& folder) const;

  Stamp StampOf(const std::string& path) const;
  Stamp OwnStampOf(const std::string& path) const;  // It does not follow a link.
  bool Has(const std::string& path) const { return OwnStampOf(path).mode != 0; }
  // These work as the functions of file_version.h do. The digest of an object covers only its
  // stamp.
  absl::StatusOr<FileVersion> ReadVersion(const std::string& path) const;
  FileVersion PresentVersion(const std::string& path, const FileVersion& known) const;
  bool HasVersion(const std::string& path, const FileVersion& version) const;

  // Adds the file at the path, or the folder with all its content, without versions. A link to a
  // file counts as that file.
  absl::Status ListProduct(const std::string& path, FileSet& files) const;

  // These work as in ObjectIndex, and need no remote folder.
  void Foresee(std::span<const std::string> patterns, ObjectIndex::Reach reach) const;
  void Refresh() const;

  // The rest serves only remote paths.
  ObjectIndex& index() const { return *index_; }
  Stamp StampOfObject(const std::string& path, uint64_t size, int64_t time_s) const;
  // Makes the request, unless one has failed. Any error but kInvalidArgument becomes the fault.
  absl::Status Ask(absl::FunctionRef<absl::Status()> request) const;

 private:
  struct Fault {
    std::mutex mutex;
    absl::Status status;
  };

  std::string path_;
  ObjectIndex* index_ = nullptr;
  FileSource source_{path_};
  std::unique_ptr<Fault> fault_ = std::make_unique<Fault>();
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_PROJECT_FOLDER_H_
