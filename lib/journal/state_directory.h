// StateDirectory: the one place on disk where a role keeps what must outlive it. It belongs to one
// process at a time, has an id of its own for ever, and counts the starts: each opening raises the
// epoch, durably, before anybody hears of it.
#ifndef FANMILL_LIB_JOURNAL_STATE_DIRECTORY_H_
#define FANMILL_LIB_JOURNAL_STATE_DIRECTORY_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "lib/os/file.h"
#include "lib/os/known_backups.h"

namespace fanmill {

class StateDirectory {
 public:
  // Makes the directory if it is missing, as MakeOwnDirectory does. Errors are sentences for a
  // person: not the user's own, held by another process, on a network file system, read-only, full,
  // damaged. Without `synced` the epoch is raised for a crash of the process alone.
  static absl::StatusOr<StateDirectory> Open(const std::string& path, bool synced = true);
  // Whether a process holds it.
  static bool IsHeld(const std::string& path);
  // Compares two texts of the file `identity`. Returns false if one of them is damaged.
  static bool IsOlderOrOther(const std::string& identity, const std::string& last);

  // Creates `lock` and `identity` again if they were deleted or replaced. Returns true if one was.
  absl::StatusOr<bool> Mend();
  std::string IdentityText() const;

  const std::string& path() const { return path_; }
  uint64_t id() const { return id_; }        // random, not 0
  uint64_t epoch() const { return epoch_; }  // 1 at the first start
  // Returns the epoch with the time of this start. It rises even if the clock goes back. R217
  uint64_t dated_epoch() const;

 private:
  StateDirectory(std::string path, FileDescriptor lock)
      : path_(std::move(path)), lock_(std::move(lock)) {}
  absl::Status RaiseEpoch(bool synced);

  std::string path_;
  FileDescriptor lock_;  // held as long as this lives, and no longer than the process
  FileDescriptor hold_;  // against the system's cleaner
  uint64_t id_ = 0;
  uint64_t epoch_ = 0;
  uint64_t time_ = 0;  // as EpochAt takes it
};

// Returns the inode number, or 0 for a missing file.
uint64_t InodeAt(const std::string& path);
bool IsOpenFileAt(int fd, const std::string& path);

// This file marks a state that `fanmill restore` still writes.
inline constexpr char kRestoringFile[] = "fanmill-restoring";
// Returns an error if a cluster's directory has it or is a backup. No server starts there. R238
absl::Status CheckNoBackup(const std::string& state);

// Chunk ids keep the epoch in 24 bits: that many starts, one a second, take half a year.
inline constexpr uint64_t kEpochMax = (uint64_t{1} << 24) - 1;

}  // namespace fanmill

#endif  // FANMILL_LIB_JOURNAL_STATE_DIRECTORY_H_
