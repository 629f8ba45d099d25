// RowStore: the rows of one journal in a SQLite file. A row is found damaged by its checksum
// (SQLite alone gives back a flipped bit without a word), and a file that lost its end by LastRow.
// Large rows lie in segments beside the file (FILE-large/), which a database would be slow with.
// Not thread-safe.
#ifndef FANMILL_LIB_JOURNAL_ROW_STORE_H_
#define FANMILL_LIB_JOURNAL_ROW_STORE_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/core/local.h"
#include "lib/journal/checkpoint_store.h"
#include "lib/journal/database.h"
#include "lib/journal/forgetting.h"
#include "lib/journal/last_row.h"
#include "lib/journal/segments.h"

namespace fanmill {

enum class Durability {
  kFull,  // a commit survives a crash of the machine
  kOs,    // of the process alone
};

// The schema that this version writes; a file of a newer one is refused.
inline constexpr uint64_t kRowStoreSchema = 12;
// A row above this goes into a segment.
inline constexpr uint64_t kRowInlineBytesMax = 64 << 10;

// So much of the file is given back to the disk at a time. A commit waits for it for some
// milliseconds.
inline constexpr uint64_t kShrinkBytes = 4 << 20;

class RowStore {
 public:
  // `what`: whose rows these are ("ledger"); a file of another kind is refused. `alone`: as of
  // Database.
  static absl::StatusOr<RowStore> Open(const std::string& file, const std::string& what,
                                       Durability durability, bool alone = false);

  // One transaction. After an error of Commit nothing since Begin is there.
  absl::Status Begin();
  absl::Status Commit(uint64_t unfreed_max = 0);  // as in Segments::Settle
  void Rollback();
  bool has_unfreed() const { return segments_.has_unfreed(); }
  void FreeDropped(bool ignores_hold = false) { segments_.FreeDropped(ignores_hold); }

  // A private row goes into a segment, because SQLite leaves copies of deleted rows in its pages
  // and in its log. REQUIRES: as for JournalWrite::is_private.
  absl::Status Write(uint64_t sequence, uint32_t batch, bool is_frame, std::string_view bytes,
                     bool is_private = false);
  // The rows named; or all of the batch, of which `bytes` are reckoned to be free from now on.
  // Those are deleted by and by, each time in a transaction of its own.
  absl::Status Forget(uint32_t batch, const std::vector<uint64_t>& rows, uint64_t bytes);
  bool forgets() const { return !forgetting_->idle(); }
  absl::Status ForgetSome();

  // Returns the bytes in the file that new rows can take without making it longer.
  uint64_t CountFreeBytes();
  // Of rows that Forget has yet to delete.
  uint64_t promised_bytes() const { return forgetting_->promised_bytes(); }
  // Whether the last count found enough that the file can get shorter.
  bool can_shrink() const { return shrinks_ && free_bytes_ > kShrinkBytes; }
  // Gives some of that back to the disk. Not inside a transaction.
  absl::Status Shrink();
  // Writes the file again without free space. For a run's file, which Shrink cannot make shorter.
  // Not inside a transaction.
  absl::Status Compact() { return database_.Run("VACUUM"); }

  struct Page {
    std::vector<JournalRow> rows;
    uint64_t next = 0;     // read on from here; 0: there are no more
    uint64_t damaged = 0;  // rows that are not what was written: they come without their bytes
  };
  // In order from `from` on, until so many bytes; a larger row comes alone. batch 0: of all.
  absl::StatusOr<Page> Read(uint32_t batch, uint64_t from, uint64_t bytes_max);

  // Makes the index anew by which rows of one batch are found. Nothing checks what that says, but a
  // flipped bit in it shows mostly: in Read as damage, or as an error of kDataLoss.
  absl::Status MendIndex() { return database_.Run("REINDEX rows"); }

  uint64_t last() const { return last_; }  // sequence of the last row ever written
  // So many rows at its end were committed once, and were gone when it was opened.
  uint64_t lost() const { return lost_; }
  // Of all rows and checkpoints, what they cost beside included.
  uint64_t bytes() const {
    return bytes_ - std::min(bytes_, promised_bytes()) + checkpoints_->bytes();
  }
  CheckpointStore& checkpoints() { return *checkpoints_; }  // inside transactions of this store
  FileLoss FindLostSegment(size_t count) { return segments_.FindLoss(count); }

 private:
  RowStore(Database database, const std::string& file, Durability durability)
      : database_(std::move(database)),
        segments_(file + "-large"),
        last_row_(LastRow::Open(file)),
        durability_(durability) {}
  absl::Status CheckKind(const std::string& file, const std::string& what, bool alone);
  absl::Status UpgradeFrom(uint64_t schema, const std::string& what);
  absl::Status ReadTotals();
  absl::Status RecoverSegments();
  absl::Status EraseFirstRecord(const Forgetting::Slice& slice);
  absl::Status DropLarge(Statement& of);
  // Nothing: its segment has lost it.
  absl::StatusOr<std::optional<std::string>> LargeBytes(uint64_t sequence);

  Database database_;
  Segments segments_;
  LastRow last_row_;
  Durability durability_;
  std::vector<Statement> statements_;
  std::optional<Forgetting> forgetting_;        // once it is open
  std::optional<CheckpointStore> checkpoints_;  // likewise
  uint64_t last_ = 0;
  uint64_t lost_ = 0;
  uint64_t bytes_ = 0;
  uint64_t counted_ = 0;      // through this row the file has the totals
  bool deletes_ = false;      // this transaction does
  uint64_t last_before_ = 0;  // the transaction
  uint64_t bytes_before_ = 0;
  bool shrinks_ = true;  // until one try gave nothing back
  uint64_t free_bytes_ = 0;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_JOURNAL_ROW_STORE_H_
