// Files that contain a secret: the key of a cluster, or of a dashboard. The caller checks the text.
#ifndef FANMILL_LIB_NET_KEY_FILE_H_
#define FANMILL_LIB_NET_KEY_FILE_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace fanmill {

inline constexpr size_t kKeyFileBytesMax = 16 << 10;  // A ticket may stand in a whole mail.

// Creates the file, 0600, in one step. Never overwrites.
absl::Status CreateKeyText(const std::string& path, std::string_view text);

// Returns up to kKeyFileBytesMax bytes. Refuses symbolic links, files of other users, and files
// that others can read.
absl::StatusOr<std::string> ReadKeyText(const std::string& path);

// "cannot use the key file PATH: WHY; WHAT TO DO"
absl::Status UnusableKeyFile(const std::string& path, std::string_view why,
                             std::string_view what_to_do);

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_KEY_FILE_H_
