// A file of NAME=VALUE lines, as --remote-env takes it. The values are secrets, so no error repeats
// any text of the file. No shell reads the file, and nothing in it is expanded.
#ifndef FANMILL_LIB_OS_VARIABLES_FILE_H_
#define FANMILL_LIB_OS_VARIABLES_FILE_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace fanmill {

inline constexpr size_t kVariablesFileBytesMax = 32 << 10;

// Returns the value of a variable of this process, or "" if it is not set.
std::string OwnVariable(const std::string& name);
// Takes NAME=VALUE. REQUIRES: this process has only one thread.
void SetOwnVariable(const std::string& entry);

// Returns true if NAME=VALUE may be the key of an object store.
bool IsRemoteSecret(std::string_view entry);

// A file of this name has one line: the absolute path of the file of variables.
inline constexpr char kVariablesPathFile[] = "/remote-env.path";
// Returns an empty text if `key_file` is empty.
std::string VariablesPathFileBeside(const std::string& key_file);
// Returns the file that such a file names. Any other path stays as it is.
absl::StatusOr<std::string> FollowPathFile(const std::string& path);

// Returns one NAME=VALUE for each name, with its last value. The error is kNotFound for a missing
// file, and otherwise kInvalidArgument. It never waits for a pipe. `path` may also be a
// kVariablesPathFile of this user or of root.
absl::StatusOr<std::vector<std::string>> ReadVariablesFile(const std::string& path);

// These read and parse the file of variables itself. The second uses `path` only in errors.
absl::StatusOr<std::string> ReadVariablesText(const std::string& path);
absl::StatusOr<std::vector<std::string>> ParseVariables(std::string_view text,
                                                        const std::string& path);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_VARIABLES_FILE_H_
