// RowLog: a file of appended rows. It starts with a line that has the format's number. Each row has
// its size and its CRC32C, both of 4 bytes and little-endian. A damaged row ends the file.
#ifndef FANMILL_PIPELINE_GRAPH_ROW_LOG_H_
#define FANMILL_PIPELINE_GRAPH_ROW_LOG_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/os/file.h"

namespace fanmill::pipeline {

// Returns kNotFound if the file is missing.
absl::StatusOr<std::string> ReadWholeFile(const std::string& path);

// Returns an error with FileFault::kTarget.
absl::Status DiskError(const std::string& path, int error);

// Returns true if a row may have this time or duration. Sums of such numbers do not overflow.
inline bool IsRecordedTime(int64_t us) { return us >= 0 && us <= 10'000'000'000'000'000; }

class RowLog {
 public:
  static constexpr std::string_view kHead = "fanmill rows 1\n";
  static constexpr size_t kFrameBytes = 8;

  // Where a row stands in the file, with its size and its checksum.
  struct Place {
    uint64_t offset;
    uint64_t bytes;
  };

  // The head is a constant.
  explicit RowLog(std::string path, std::string_view head = kHead)
      : path_(std::move(path)), head_(head) {}

  // Call it first. A missing file has no rows, and a newer format is an error.
  absl::Status Read(absl::FunctionRef<void(std::string_view)> take);
  // It creates the file, and cuts off a damaged end.
  absl::Status Open(mode_t mode);
  // The row waits in memory until Flush. Returns its place, or nullopt before Open.
  std::optional<Place> Add(std::string_view row);
  // Returns "" if the row is damaged or cannot be read.
  std::string RowAt(Place place) const;
  absl::Status Flush();
  absl::Status Sync() const;  // It may run beside the other methods.

  static void Frame(std::string_view row, std::string& to);
  // Passes each intact row, and returns the bytes behind the last one.
  static std::string_view Split(std::string_view bytes,
                                absl::FunctionRef<void(std::string_view)> take);
  // Returns true if the first line is `head`, but with another number at its end.
  static bool HasOtherNumber(std::string_view bytes, std::string_view head);
  const std::string& path() const { return path_; }
  uint64_t size() const { return size_; }

 private:
  const std::string path_;
  const std::string_view head_;
  FileDescriptor file_;
  uint64_t size_ = 0;
  std::string waiting_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_ROW_LOG_H_
