// WrittenMarks: recognises a file that has the name and the bytes with which a task has returned
// it. The mark is an attribute of the file. A file system without attributes has the marks in
// .fanmill/written. A lost mark only makes the file count as the user's. Thread-safe. R186
#ifndef FANMILL_LIB_TRANSFER_WRITTEN_MARKS_H_
#define FANMILL_LIB_TRANSFER_WRITTEN_MARKS_H_

#include <cstdint>
#include <mutex>
#include <string>
#include <unordered_set>
#include <utility>

#include "lib/files/content.h"
#include "lib/os/file.h"

namespace fanmill {

enum class Mark : uint8_t {
  kNone,
  kResult,
  kUnfinished,  // a checkpoint, or a file of a stopped attempt
  kOfSent,      // A task has returned a sent file, so it may still have the user's only copy.
};

class WrittenMarks {
 public:
  explicit WrittenMarks(std::string folder) : folder_(std::move(folder)) {}

  // It reads the file only if `content` lacks its name. REQUIRES: the owner may write the file.
  void Put(int fd, const std::string& name, const pb::Content& content, Mark mark);
  // It reads a file that may have a mark. It does not follow a link.
  Mark Find(const std::string& path, const std::string& name);

 private:
  // Returns true if the list has any mark.
  bool ReadList();

  const std::string folder_;
  std::mutex mutex_;
  FileDescriptor list_;
  uint64_t read_bytes_ = 0;
  std::unordered_set<std::string> listed_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_WRITTEN_MARKS_H_
