// FileSet: private copies of a task's files at one moment, which no process changes any more.
#ifndef FANMILL_WORKER_FILES_FILE_SET_H_
#define FANMILL_WORKER_FILES_FILE_SET_H_

#include <unistd.h>

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "lib/os/stamp.h"
#include "lib/transfer/parcel.h"

namespace fanmill {

// Successive sets share the copy of a file that has not changed.
struct FileCopy {
  FileCopy() = default;
  FileCopy(const FileCopy&) = delete;
  ~FileCopy() { unlink(path.c_str()); }

  pb::FileEntry entry;           // Its content has a name only with `parcel`, or for a link.
  std::string path;              // empty for a link or a folder
  Stamp original;                // when it was copied
  std::optional<Parcel> parcel;  // absent: not hashed yet
};

using FileSet = std::map<std::string, std::shared_ptr<FileCopy>>;  // by their paths for the task

inline pb::FileList ListOf(const FileSet& files) {
  pb::FileList list;
  for (const auto& [path, copy] : files) {
    *(S_ISDIR(copy->original.mode) ? list.add_folders() : list.add_files()) = copy->entry;
  }
  return list;
}

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_FILE_SET_H_
