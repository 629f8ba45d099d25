// JournalCheck: notices that the files of an open journal were deleted or replaced. Writes to such
// a file still succeed, so no error shows it.
#ifndef FANMILL_LIB_JOURNAL_JOURNAL_CHECK_H_
#define FANMILL_LIB_JOURNAL_JOURNAL_CHECK_H_

#include <cstdint>
#include <string>

#include "lib/journal/file_loss.h"
#include "lib/journal/row_store.h"

namespace fanmill {

class JournalCheck {
 public:
  static constexpr size_t kSegmentsAtOnce = 256;

  // REQUIRES: the journal is open.
  explicit JournalCheck(const std::string& file);
  FileLoss FindLoss(RowStore& store, size_t segments) const;

 private:
  const std::string file_;
  const uint64_t inode_;
  const uint64_t log_inode_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_JOURNAL_JOURNAL_CHECK_H_
