// Distinguishes an edit of the file of --pipe-part from growth or a new time. The checksums cover
// all of a file of up to 32 MiB, and samples of a larger one. R197
#ifndef FANMILL_LIB_TRANSFER_PART_FILE_H_
#define FANMILL_LIB_TRANSFER_PART_FILE_H_

#include <sys/stat.h>

#include <cstdint>
#include <span>

#include "absl/status/status.h"
#include "lib/files/block.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

int64_t ChangedNs(const struct stat& status);  // since 1970

// These write and compare the size, both times and the inode.
void SetPartStamp(const struct stat& status, v1::Files& files);
bool HasPartStamp(const struct stat& status, const v1::Files& files);

// Sets `part_sums` for the first `part_file_bytes`. Returns false with errno set.
bool SumPartFile(int fd, v1::Files& files);

// Returns an error if the file may have changed in these ranges or at its old end. It reads the
// file only if its stamp differs.
absl::Status CheckPartFile(int fd, const v1::Files& files, std::span<const BlockRange> ranges);

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_PART_FILE_H_
