// Finds the files below the paths of --send. It follows links, and reads no file.
#ifndef FANMILL_LIB_TRANSFER_LISTING_H_
#define FANMILL_LIB_TRANSFER_LISTING_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/files/content.h"

namespace fanmill {

// `paths` are relative to the spec's directory. The entries have sizes, times and modes,
// but their content has no name. It leaves out `.git` and the spec's excluded globs inside folders.
// kInvalidArgument names a path that is wrong, missing or unreadable, a device, a FIFO or a loop of
// links, or the limit that the files exceed.
absl::StatusOr<pb::FileList> ListFiles(const pb::Spec& spec, const std::vector<std::string>& paths);

// Returns the target of the link, or "" if the path is no link.
std::string LinkTargetAt(const std::string& path);

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_LISTING_H_
