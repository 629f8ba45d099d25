// SentCopy: a slot's own copy of a sent file, with the facts that show whether a task has changed
// it. The copy is a regular file that its owner may write. R184
#ifndef FANMILL_WORKER_FILES_SENT_COPY_H_
#define FANMILL_WORKER_FILES_SENT_COPY_H_

#include <map>
#include <string>

#include "absl/status/status.h"
#include "worker/files/file_supply.h"

namespace fanmill {

// Each `path` leads to the copy, and `now` is its current stamp.
struct SentCopy {
  // kAborted: the source has changed. REQUIRES: the path does not exist.
  absl::Status Write(const Source& source, const std::string& path, const WorkRoot& root,
                     const TransferWatch& watch);
  // Only a copy of a live file lacks its hash. REQUIRES: no task has changed it.
  absl::Status Hash(const std::string& path, const TransferWatch& watch);
  // Takes a lacking hash from the live file. Returns false if that file has changed.
  bool HashFromSource();
  bool IsHashed() const { return IsValid(entry.content()); }

  bool IsProvenBy(const Stamp& now) const { return now == stamp && !stamp.is_young; }
  // Returns true if it has the sent bytes. It reads them only if the stamp leaves a doubt.
  bool HasSentBytes(const std::string& path, const Stamp& now) const;
  // Returns true if it has the sent bytes and their time, and then takes the new stamp.
  bool KeepsData(const std::string& path, const Stamp& now);
  // Returns true if a live file may have changed since it was copied.
  bool IsOutdated(const Source& source) const;

  pb::FileEntry entry;
  bool is_own = false;  // It belongs to one task.
  Stamp stamp = {};
  std::string source_path = {};  // of a live file
  Stamp source_stamp = {};
};

using SentCopies = std::map<std::string, SentCopy>;  // by their paths in the task's folder

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_SENT_COPY_H_
