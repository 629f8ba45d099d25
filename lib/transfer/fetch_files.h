// Brings the files of a list from the store to a folder.
#ifndef FANMILL_LIB_TRANSFER_FETCH_FILES_H_
#define FANMILL_LIB_TRANSFER_FETCH_FILES_H_

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "lib/transfer/prefetcher.h"
#include "lib/transfer/target_folder.h"

namespace fanmill {

using WriteFile = absl::FunctionRef<absl::Status(const pb::FileEntry& file, FillFile fill)>;

// Calls `write` for each local file of the oldest task, with the `fill` for WriteGroup::Write.
// Stops at the first error.
absl::Status FetchFiles(Prefetcher& ahead, const pb::FileList& list, const TargetFolder& target,
                        WriteFile write);

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_FETCH_FILES_H_
