// Chooses the files, links and folders that a task returns, and takes them out of its folder.
// R184, R185
#ifndef FANMILL_WORKER_FILES_RETURN_LIST_H_
#define FANMILL_WORKER_FILES_RETURN_LIST_H_

#include <span>
#include <string>

#include "absl/status/status.h"
#include "lib/files/paths.h"
#include "worker/files/sent_copy.h"

namespace fanmill {

struct FoundFile {
  std::string path;
  Stamp stamp;
};

// The folder of a task that has ended.
struct EndedFolder {
  std::string path;
  std::span<const FoundFile> found;  // all that it has, sorted by path
  SentCopies& copies;                // It loses the copies that return.
  mode_t default_mode;               // of a folder that the worker makes
  mode_t task_mode;                  // of a folder that the task makes
};

// An error names a path that is missing or cannot return. `returned` may have others nevertheless.
absl::Status TakeReturned(const EndedFolder& folder, const ReturnPatterns& patterns,
                          bool has_succeeded, Returned& returned);

absl::Status CannotReturn(const std::string& path, const std::string& why);

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_RETURN_LIST_H_
