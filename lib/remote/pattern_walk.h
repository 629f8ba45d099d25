// Finds the paths of a FileSource that a pattern matches. The pattern's WalkRules decide on links
// and hidden names.
#ifndef FANMILL_LIB_REMOTE_PATTERN_WALK_H_
#define FANMILL_LIB_REMOTE_PATTERN_WALK_H_

#include <map>
#include <span>
#include <string>

#include "absl/status/statusor.h"
#include "lib/files/paths.h"
#include "lib/remote/file_source.h"

namespace fanmill {

struct WalkResult {
  std::map<std::string, PathFacts> matches;   // files and folders
  std::map<std::string, PathFacts> unusable;  // They match, but their kind is kOther.
};

// With `takes_contents`, it adds all below each matching folder, except for the excluded paths.
struct WalkOptions {
  bool takes_contents = false;
  std::span<const PathPattern> excluded = {};
};

// kInvalidArgument starts with the path that it cannot read, or that closes a loop of links. Any
// other error concerns a store.
absl::StatusOr<WalkResult> WalkPattern(const FileSource& source, const PathPattern& pattern,
                                       const WalkOptions& options = {});

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_PATTERN_WALK_H_
