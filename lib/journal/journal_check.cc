#include "lib/journal/journal_check.h"

#include "lib/journal/state_directory.h"

namespace fanmill {

JournalCheck::JournalCheck(const std::string& file)
    : file_(file), inode_(InodeAt(file)), log_inode_(InodeAt(file + "-wal")) {}

FileLoss JournalCheck::FindLoss(RowStore& store, size_t segments) const {
  const bool has_file = InodeAt(file_) == inode_;
  if (!has_file || InodeAt(file_ + "-wal") != log_inode_)
    return {FileLoss::Kind::kOpen, file_ + (has_file ? "-wal" : "") + " was deleted or replaced"};
  FileLoss loss = store.FindLostSegment(segments);
  if (loss.exists() || store.lost() == 0) return loss;
  return {FileLoss::Kind::kPart, file_ + " lacked its newest rows at the last start"};
}

}  // namespace fanmill
