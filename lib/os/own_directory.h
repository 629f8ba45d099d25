// Directories of state. Their files decide which commands run and hold what is private, so only
// their owner may write there.
#ifndef FANMILL_LIB_OS_OWN_DIRECTORY_H_
#define FANMILL_LIB_OS_OWN_DIRECTORY_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace fanmill {

enum class MadeFor { kAnything, kFanmill };

// Errors use these names for the directory, and for the setting that chooses it.
struct DirectoryNames {
  const char* noun = "state directory";
  const char* setting = "--state DIR";
};

// Makes the directory (0700), and what is above it, if it is missing. Refuses an existing one that
// belongs to another user than root, or that other users can write to. The function does not change
// such a directory, because others may need it as it is. `made_for`: one that only Fanmill uses,
// such as `run`, is closed to others instead, unless they have put something there. Earlier
// versions made some of these with the umask, which often lets the group write.
//
// Directories above are not checked. A user who can write there can put another directory in place
// of this one, but that one belongs to the wrong user.
absl::Status MakeOwnDirectory(const std::string& path, MadeFor made_for = MadeFor::kAnything,
                              DirectoryNames names = {});

// The same checks for a directory that exists.
absl::Status CheckOwnDirectory(const std::string& path, MadeFor made_for = MadeFor::kAnything,
                               DirectoryNames names = {});

// "could not use the state directory PATH: WHY"
absl::Status UnusableState(const std::string& path, std::string_view why);
// Likewise for an errno, with what to do about it.
absl::Status UnusableState(const std::string& path, int error, DirectoryNames names = {});

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_OWN_DIRECTORY_H_
