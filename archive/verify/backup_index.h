// The index of a backup lists its files with their sizes and checksums. It detects accidents, not
// forgeries. Each function returns kInvalidArgument for an incomplete or damaged backup.
#ifndef FANMILL_ARCHIVE_VERIFY_BACKUP_INDEX_H_
#define FANMILL_ARCHIVE_VERIFY_BACKUP_INDEX_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace fanmill::verify {

struct BackupFile {
  std::string name;  // relative to the backup
  uint64_t bytes = 0;
  uint32_t sum = 0;
  bool operator==(const BackupFile&) const = default;
};

struct BackupIndex {
  int64_t time_s = 0;       // the instant that the journals show, since 1970
  uint32_t last_batch = 0;  // the highest number that was used or skipped
  std::vector<BackupFile> files;

  std::string Text() const;
  // Returns kNotFound if the folder has no index.
  static absl::StatusOr<BackupIndex> Read(const std::string& backup);
};

// Reads a file of the folder. Unless `copy_folder` is empty, it also writes a private copy there,
// without a sync. Returns kNotFound if the file is missing.
absl::StatusOr<BackupFile> ScanFile(const std::string& folder, const std::string& name,
                                    const std::string& copy_folder = "");
// Works like ScanFile, and compares the file with its entry.
absl::Status CheckBackupFile(const std::string& backup, const BackupFile& file,
                             const std::string& copy_folder = "");
// Checks all files, if the folder has an index.
absl::Status CheckIfBackup(const std::string& folder);

// Returns "cannot VERB PATH: REASON", with the cure.
absl::Status BackupFileError(const char* verb, const std::string& path, int error);

}  // namespace fanmill::verify

#endif  // FANMILL_ARCHIVE_VERIFY_BACKUP_INDEX_H_
