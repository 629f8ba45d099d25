// Finds the files of --send and --each, in local and in remote folders. R222
#ifndef FANMILL_BATCH_OPTIONS_INPUT_FILES_H_
#define FANMILL_BATCH_OPTIONS_INPUT_FILES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "batch/options/remote.h"

namespace fanmill::cli {

// Lists the inputs of tasks whose values have been read before its creation.
class InputLister {
 public:
  // The spec outlives it. Only the first lister of a stream lists a folder to find many names.
  explicit InputLister(const pb::Spec& spec, bool is_first = false);

  // Asks for the objects of many tasks at once, so that List need not.
  absl::Status Foresee(const std::vector<std::string>& paths, const TransferWatch& watch);
  // Works as ListFiles does. kInvalidArgument concerns only these paths, and any other error the
  // store. It returns when no other bytes can get the versions of the objects.
  absl::StatusOr<pb::FileList> List(const std::vector<std::string>& paths,
                                    const TransferWatch& watch);

 private:
  ObjectIndex& Index() { return own_ ? *own_ : IndexOfObjects(spec_.files().remote()); }

  const pb::Spec& spec_;
  std::optional<ObjectIndex> own_;
};

inline absl::StatusOr<pb::FileList> ListInputs(const pb::Spec& spec,
                                               const std::vector<std::string>& paths,
                                               const TransferWatch& watch = WatchRemoteWork) {
  return InputLister(spec).List(paths, watch);
}

// Returns the sorted files that match, or the folders if the glob ends in a slash. Fails if there
// is none. Prints a notice on the special files that it skips, and on the matches that it takes
// although they fit a glob of --exclude. Without `follows_links`, as in the runs of older versions,
// it skips broken links and those at **.
absl::StatusOr<std::vector<std::string>> MatchesOfEach(const pb::Spec& spec,
                                                       const std::string& glob,
                                                       const std::vector<std::string>& excluded,
                                                       bool follows_links);

// Returns nullopt if the path is no file.
std::optional<uint64_t> SizeOfInput(const pb::Spec& spec, std::string_view path);

// Returns the entry of a source with this version.
pb::FileEntry EntryOfObject(const std::string& path, uint64_t size, int64_t time_s);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_INPUT_FILES_H_
