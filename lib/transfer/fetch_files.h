// Brings the files of a list from the store to a folder, with few round trips.
#ifndef FANMILL_LIB_TRANSFER_FETCH_FILES_H_
#define FANMILL_LIB_TRANSFER_FETCH_FILES_H_

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "lib/transfer/download.h"
#include "lib/transfer/target_folder.h"

namespace fanmill {

using FillFile = absl::FunctionRef<absl::Status(int fd)>;
using WriteFile = absl::FunctionRef<absl::Status(const pb::FileEntry& file, FillFile fill)>;

// Calls `write` for each local file, with the `fill` for TargetFolder::Write. Stops at the first
// error.
absl::Status FetchFiles(const Downloader& store, const pb::FileList& list,
                        const TargetFolder& target, WriteFile write);

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_FETCH_FILES_H_
