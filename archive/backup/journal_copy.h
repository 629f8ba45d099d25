// Copies the three journals as of one instant, while their servers write and delete rows. R238
#ifndef FANMILL_ARCHIVE_BACKUP_JOURNAL_COPY_H_
#define FANMILL_ARCHIVE_BACKUP_JOURNAL_COPY_H_

#include <ctime>
#include <string>

#include "absl/status/statusor.h"

namespace fanmill::backup {

// Returns that instant. A damaged row stays damaged in the copy. REQUIRES: `target` has an empty
// folder for each role.
absl::StatusOr<std::time_t> CopyJournals(const std::string& state, const std::string& target);

}  // namespace fanmill::backup

#endif  // FANMILL_ARCHIVE_BACKUP_JOURNAL_COPY_H_
