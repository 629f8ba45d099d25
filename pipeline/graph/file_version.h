// FileVersion: the bytes and the executable bit of a file at one time. These functions have no
// state, so any thread may call them.
#ifndef FANMILL_PIPELINE_GRAPH_FILE_VERSION_H_
#define FANMILL_PIPELINE_GRAPH_FILE_VERSION_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/os/clock.h"
#include "lib/os/stamp.h"
#include "lib/transfer/parcel.h"
#include "pipeline/file/digest.h"

namespace fanmill::pipeline {

inline constexpr uint64_t kLargeFileBytes = 4 << 20;  // It takes milliseconds to hash.

struct FileVersion {
  Stamp stamp;  // If it is young, it does not prove the digest.
  Digest digest;
};

// The path of a folder ends in a slash, and a folder has no version.
struct FileAt {
  bool is_folder() const { return path.ends_with('/'); }
  bool is_file() const { return !is_folder() && link.empty(); }

  std::string path;
  FileVersion version = {};
  std::string link = {};  // the target of a product that is a link, which has no version either
  bool is_kept = false;   // A task has returned the bytes that the file had already.
};

// It changes with the name or the stamp of any of several files.
struct StampSum {
  void Add(const std::string& name, const Stamp& stamp);

  uint64_t sum = 0;
  Duration changed{0};  // the time of the last change, since 1970
  bool is_young = false;
};

using FileSet = std::vector<FileAt>;

inline std::string PathIn(const std::string& folder, const std::string& path) {
  return path.starts_with('/') ? path : folder + "/" + path;
}

// A broken link exists too.
inline bool Exists(const std::string& path) {
  return Stamp::OfName(AT_FDCWD, path.c_str()).mode != 0;
}

Digest FileDigest(const pb::Content& content, bool is_executable);

absl::StatusOr<FileVersion> ReadVersion(const std::string& path);

// Returns `known` if its stamp proves it, and otherwise reads the file. An error gives no version.
FileVersion PresentVersion(const std::string& path, const FileVersion& known);

// These return the short forms by which the record knows what a task has written. None is 0.
// `link` is the target of the link through which the task has written the file, or "".
uint64_t MarkOf(const Digest& digest, const std::string& link = "");
uint64_t MarkOfLink(const std::string& target);

// Reads an input into the parcel, and describes it. Fails if it no longer has its version.
absl::Status ReadInput(const std::string& folder, const FileAt& file, const TransferWatch& watch,
                       Parcel& parcel, pb::FileEntry& entry);

// Returns true if the file still has this digest. It reads the file only if the stamp leaves a
// doubt.
bool HasVersion(const std::string& path, const FileVersion& version);

absl::Status InputHasChanged(const std::string& path);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_FILE_VERSION_H_
