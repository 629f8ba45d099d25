// TargetFolder: writes the files that tasks have returned. A file appears whole or not at all, and
// never outside the folder. If two tasks return one path with different bytes, the first keeps the
// name. Thread-safe.
#ifndef FANMILL_LIB_TRANSFER_TARGET_FOLDER_H_
#define FANMILL_LIB_TRANSFER_TARGET_FOLDER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/files/content.h"
#include "lib/os/file.h"
#include "lib/transfer/watch.h"

namespace fanmill {

class TargetFolder {
 public:
  // With `is_synced`, a file is on the disk before it gets its name. `on_conflict` gets a sentence
  // for each conflict.
  TargetFolder(std::string path, bool is_synced,
               std::function<void(const std::string&)> on_conflict)
      : path_(std::move(path)), is_synced_(is_synced), on_conflict_(std::move(on_conflict)) {}

  // Creates the folder if it is missing, and checks that it is writable.
  absl::Status Open();
  // `fill` writes the bytes to a descriptor; it may return CannotWrite. `number` is the task's, as
  // users see it. kPermissionDenied: this file cannot be written, but others may.
  // REQUIRES: Open has succeeded, and the path is clean.
  absl::Status Write(const pb::FileEntry& file, uint64_t number, const TransferWatch& watch,
                     absl::FunctionRef<absl::Status(int fd)> fill);
  absl::Status CannotWrite(const std::string& path, int error) const;
  // Records that an earlier process has written the path for this task.
  void NoteWritten(const std::string& path, uint64_t number);
  // Makes the names of all files so far durable.
  absl::Status Sync();

 private:
  absl::StatusOr<FileDescriptor> OpenFolderOf(const std::string& path) const;

  const std::string path_;
  const bool is_synced_;
  const std::function<void(const std::string&)> on_conflict_;
  FileDescriptor root_;
  std::mutex mutex_;
  std::map<std::string, uint64_t> writers_;  // the task that has returned each path
  std::set<std::string> unsynced_;           // folders
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_TARGET_FOLDER_H_
