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
  bool is_in_use = false;  // A tool needs it, so only a copy returns.
};

// The folder of a task that has ended.
struct EndedFolder {
  std::string path;
  std::span<const FoundFile> found;  // all that it has, sorted by path
  SentCopies& copies;                // It loses the copies that return.
  mode_t default_mode;               // of a folder that the worker makes
  mode_t task_mode;                  // of a folder that the task makes
  bool is_lenient;                   // A path that cannot return is no error.
};

// An error names a path that is missing or cannot return. `returned` may have others nevertheless.
absl::Status TakeReturned(const EndedFolder& folder, const ReturnPatterns& patterns,
                          bool has_succeeded, Returned& returned);

// Returns true if the task has not changed the bytes of the copy, which lies at `path`.
bool IsUnchangedCopy(SentCopy& copy, const std::string& path, const Stamp& now);
// Returns a file that the task has written and that looks like a result, or "".
std::string FirstLikelyResult(const EndedFolder& folder, const ReturnPatterns& patterns,
                              std::span<const PathPattern> checkpoints);
// Returns true if a pattern matches the path, or a folder above it.
bool AnyMatches(std::span<const PathPattern> patterns, const std::string& path);

absl::Status CannotReturn(const std::string& path, const std::string& why);

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_RETURN_LIST_H_
