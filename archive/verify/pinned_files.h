// Opens the three journals of a cluster as of one instant, without stopping their writers.
#ifndef FANMILL_ARCHIVE_VERIFY_PINNED_FILES_H_
#define FANMILL_ARCHIVE_VERIFY_PINNED_FILES_H_

#include <array>

#include "absl/status/statusor.h"
#include "archive/verify/prove.h"
#include "archive/verify/row_file.h"

namespace fanmill::verify {

struct Files {
  RowFile book;
  RowFile manifest;
  RowFile ledger;
  std::array<RowFile*, 3> all() { return {&book, &manifest, &ledger}; }
};

// Returns kNotFound if a file is missing, and kAborted if another try may succeed.
absl::StatusOr<Files> OpenPinned(const States& states);

}  // namespace fanmill::verify

#endif  // FANMILL_ARCHIVE_VERIFY_PINNED_FILES_H_
