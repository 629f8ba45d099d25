// Private files for secrets. A file has a checksum instead of a temporary copy, so that a crash
// leaves no second file, and one unlink deletes the values. R237
#ifndef FANMILL_LIB_JOURNAL_SECRET_FILES_H_
#define FANMILL_LIB_JOURNAL_SECRET_FILES_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "lib/core/local.h"

namespace fanmill {

// Replaces the file with one of mode 0600. Empty bytes only delete it. kResourceExhausted: the disk
// is full.
absl::Status WriteSecretFile(const std::string& path, const std::string& bytes, bool is_synced);
// Returns "" if the file is missing, unreadable or damaged.
std::string ReadSecretFile(const std::string& path);

// A journal has such a file for each batch with secrets, in the folder JOURNAL-secrets.
absl::Status WriteJournalSecrets(const std::string& journal, const JournalSecrets& secrets,
                                 bool is_synced);
std::vector<JournalSecrets> ReadJournalSecrets(const std::string& journal);

}  // namespace fanmill

#endif  // FANMILL_LIB_JOURNAL_SECRET_FILES_H_
