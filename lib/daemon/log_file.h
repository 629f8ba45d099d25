// A log file that takes the place of stdout and stderr, so that it also has the last words of a
// process that crashes. logrotate renames the file and sends SIGHUP; the process then continues in
// a new file under the old name.
#ifndef FANMILL_LIB_DAEMON_LOG_FILE_H_
#define FANMILL_LIB_DAEMON_LOG_FILE_H_

#include <string>

#include "absl/status/status.h"

namespace fanmill {

// Appends stdout and stderr to the file from now on, and makes `path` absolute and free of links.
// From then on SIGHUP is blocked, also if it was ignored before, and its receiver calls ReopenLog.
// Does nothing if `path` is empty. To be called before any thread exists.
absl::Status OpenLog(std::string& path);

// Opens the file at `path` again, and creates it if it is missing. Does not follow a link. If this
// fails, the output continues in the old file.
absl::Status ReopenLog(const std::string& path);

}  // namespace fanmill

#endif  // FANMILL_LIB_DAEMON_LOG_FILE_H_
