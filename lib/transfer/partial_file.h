// PartialFile: a file that is being written under a temporary name. A lock shows that its writer
// lives, so the next writer of the same name waits for it, or replaces what a dead one has left.
#ifndef FANMILL_LIB_TRANSFER_PARTIAL_FILE_H_
#define FANMILL_LIB_TRANSFER_PARTIAL_FILE_H_

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "lib/os/file.h"
#include "lib/transfer/watch.h"

namespace fanmill {

// In a cache, a partial file has the name of its entry and this suffix.
inline constexpr char kPartSuffix[] = ".part";

class PartialFile {
 public:
  // Returns null with errno set, to EWOULDBLOCK if another writer has the name. The folder's
  // descriptor outlives the file.
  static std::unique_ptr<PartialFile> TryCreate(int folder, std::string name, mode_t mode);
  PartialFile(const PartialFile&) = delete;
  ~PartialFile();  // deletes the file unless it was renamed

  int fd() const { return file_.get(); }  // for writing, until Rename
  const std::string& name() const { return name_; }
  // Returns false with errno set.
  bool Rename(const std::string& name);

 private:
  PartialFile(int folder, std::string name, FileDescriptor file)
      : folder_(folder), name_(std::move(name)), file_(std::move(file)) {}

  const int folder_;
  std::string name_;  // empty: renamed
  FileDescriptor file_;
};

// Copies all bytes to an empty file, and keeps the holes. It makes a reflink where the file system
// has them. Returns false with errno set, to ECANCELED if the watch ends the copy.
bool CopyBytes(int from, int to, const TransferWatch& watch);

// Appends the bytes. With `is_sparse`, blocks of zeros become holes. Returns false with errno set.
bool AppendBytes(int fd, std::string_view bytes, bool is_sparse);

// Returns false with errno set. A time of 0 is none, and changes nothing.
bool SetModified(int fd, int64_t modified_ns);

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_PARTIAL_FILE_H_
