// Distinguishes an edit of the file of --pipe-part from growth or a new time. The checksums cover
// all of a file of up to 32 MiB, and samples of a larger one. R197
#ifndef FANMILL_LIB_TRANSFER_PART_FILE_H_
#define FANMILL_LIB_TRANSFER_PART_FILE_H_

#include <span>
#include <string>

#include "absl/status/statusor.h"
#include "lib/files/block.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

// Sets `part_sums` for the first `part_file_bytes`. Returns false with errno set.
bool SumPartFile(int fd, v1::Files& files);

// Returns an error if the file has changed in these ranges or at its old end. Otherwise it returns
// a warning for the user, or "". It reads the file only if the size or the time differs.
absl::StatusOr<std::string> CheckPartFile(int fd, const v1::Files& files,
                                          std::span<const BlockRange> ranges);

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_PART_FILE_H_
