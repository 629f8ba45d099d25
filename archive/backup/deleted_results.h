// Erases the remains of deleted results from the copy of a ledger, because they may show a secret.
#ifndef FANMILL_ARCHIVE_BACKUP_DELETED_RESULTS_H_
#define FANMILL_ARCHIVE_BACKUP_DELETED_RESULTS_H_

#include <string>

#include "absl/status/status.h"

namespace fanmill::backup {

// Needs space for a second copy beside the file. The file stays usable after an error.
absl::Status EraseDeletedResults(const std::string& ledger);

}  // namespace fanmill::backup

#endif  // FANMILL_ARCHIVE_BACKUP_DELETED_RESULTS_H_
