// TextFile: a file of lines that is written from its beginning, or gone on with, through a buffer.
#ifndef FANMILL_BATCH_OUTPUT_TEXT_FILE_H_
#define FANMILL_BATCH_OUTPUT_TEXT_FILE_H_

#include <functional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/os/file.h"

namespace fanmill::cli {

// "could not write PATH: no space left on device; free some space there", kUnavailable.
absl::Status CouldNotWrite(const std::string& path, int error);

class TextFile {
 public:
  enum class IfThere { kEmptyIt, kRefuse };

  static absl::StatusOr<TextFile> Create(std::string path, IfThere if_there);
  // Creates or empties a file that only its owner can read. A pipe or a device keeps its mode.
  static absl::StatusOr<TextFile> CreatePrivate(std::string path);
  // Shows every line of the one that is there, without its end. A last line that has none is cut
  // off: whoever wrote it died.
  static absl::StatusOr<TextFile> GoOn(std::string path,
                                       const std::function<void(std::string_view line)>& on_line);

  absl::Status Append(std::string_view text);
  absl::Status Flush();
  // Flushes, and waits for the disk; with `neighbours`, for everything else on that disk too.
  absl::Status Sync(bool neighbours = false);

 private:
  TextFile(std::string path, FileDescriptor file)
      : path_(std::move(path)), file_(std::move(file)) {}

  std::string path_;
  FileDescriptor file_;
  std::string buffer_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_TEXT_FILE_H_
