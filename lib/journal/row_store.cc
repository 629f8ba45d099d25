#include "lib/journal/row_store.h"

#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/journal/crc32c.h"
#include "lib/os/cleaner.h"

namespace fanmill {
namespace {

// Of all rows the totals are written down only when some were deleted, or so many came: each commit
// would write a page more.
constexpr uint64_t kUncountedRowsMax = 1024;
// "Fmil", in the header of the file.
constexpr int kApplicationId = 0x466d696c;

enum : size_t {
  kWrite,
  kForgetOne,
  kSizeOfOne,
  kReadAll,
  kReadBatch,
  kSetTotals,
  kWriteLarge,
  kReadLarge,
  kLargeOfSlice,
  kFirstRecordOfSlice,
  kForgetLarge,
  kCountFreePages
};
constexpr const char* kSql[] = {
    "INSERT INTO rows(sequence, batch, is_frame, crc, bytes) VALUES(?1, ?2, ?3, ?4, ?5)",
    "DELETE FROM rows WHERE sequence = ?1 AND batch = ?2",
    "SELECT count(*), ifnull(sum(length(bytes)), 0) FROM rows WHERE sequence = ?1 AND batch = ?2",
    "SELECT sequence, batch, is_frame, crc, bytes FROM rows WHERE sequence >= ?1 ORDER BY sequence",
    "SELECT sequence, batch, is_frame, crc, bytes FROM rows "
    "WHERE batch = ?2 AND sequence >= ?1 ORDER BY sequence",
    "UPDATE journal SET last = ?1, bytes = ?2",
    "INSERT INTO large(sequence, segment, offset, length) VALUES(?1, ?2, ?3, ?4)",
    "SELECT sequence, segment, offset, length FROM large WHERE sequence = ?1",
    "SELECT sequence, segment, offset, length FROM rows"
    " CROSS JOIN large USING(sequence) WHERE batch = ?1 AND sequence <= ?2",
    ("SELECT segment, offset, length FROM (SELECT sequence, is_frame FROM rows"
     " WHERE batch = ?1 AND sequence <= ?2 ORDER BY sequence LIMIT 1)"
     " CROSS JOIN large USING(sequence) WHERE NOT is_frame"),
    "DELETE FROM large WHERE sequence = ?1",
    "PRAGMA freelist_count",
};

constexpr const char* kTables =
    "CREATE TABLE journal(what TEXT NOT NULL, last INTEGER NOT NULL, bytes INTEGER NOT NULL);"
    "CREATE TABLE rows(sequence INTEGER PRIMARY KEY, batch INTEGER NOT NULL,"
    " is_frame INTEGER NOT NULL, crc INTEGER NOT NULL, bytes BLOB NOT NULL);";
// Not where nobody else reads the file: that is the journal of a run, which has one batch, and each
// commit would write a page more.
constexpr const char* kBatchIndex = "CREATE INDEX of_batch ON rows(batch, sequence);";
// Where the bytes of those rows lie that have none themselves. Since schema 2.
constexpr const char* kLargeTable =
    "CREATE TABLE large(sequence INTEGER PRIMARY KEY, segment INTEGER NOT NULL,"
    " offset INTEGER NOT NULL, length INTEGER NOT NULL);";
// Since schema 3; all that is in the file was counted at each start before. Since schema 4 the last
// rows may not be counted there yet.
std::string CountedBytes() {
  return absl::StrCat(
      "ALTER TABLE journal ADD COLUMN bytes INTEGER NOT NULL DEFAULT 0;"
      "UPDATE journal SET bytes = (SELECT ",
      kJournalRowBytes,
      " * count(*) + ifnull(sum(length(bytes)), 0) FROM rows)"
      " + (SELECT ifnull(sum(length), 0) FROM large);");
}

// Of all that a row says, so that a flipped number is found as well.
uint32_t SumOf(uint64_t sequence, uint32_t batch, bool is_frame, std::string_view bytes) {
  char head[13];
  std::memcpy(head, &sequence, 8);
  std::memcpy(head + 8, &batch, 4);
  head[12] = is_frame ? 1 : 0;
  return Crc32c(bytes, Crc32c({head, sizeof head}));
}

}  // namespace

absl::StatusOr<RowStore> RowStore::Open(const std::string& file, const std::string& what,
                                        Durability durability, bool alone) {
  absl::StatusOr<Database> database = Database::Open(file, durability == Durability::kFull, alone);
  if (!database.ok()) return database.status();
  RowStore store(*std::move(database), file, durability);
  if (absl::Status kind = store.CheckKind(file, what, alone); !kind.ok()) return kind;
  if (absl::Status read = store.ReadTotals(); !read.ok()) return read;
  if (absl::Status recovered = store.RecoverSegments(); !recovered.ok()) return recovered;
  if (durability == Durability::kFull && !alone) store.database_.LayOutLog();
  for (const char* ending : {"", "-wal", "-shm", "-last"}) KeepWithFolder(file + ending);
  store.lost_ = std::max(store.last_row_.Read(), store.last_) - store.last_;
  return store;
}

// Makes the tables in a fresh file.
absl::Status RowStore::CheckKind(const std::string& file, const std::string& what, bool alone) {
  Statement version = database_.Prepare("PRAGMA user_version");
  if (absl::StatusOr<bool> row = version.Step(); !row.ok()) return row.status();
  const uint64_t schema = version.Number(0);
  version.Reset();
  if (schema > kRowStoreSchema) {
    return absl::FailedPreconditionError(
        absl::StrCat(file, " was written by a newer version of Fanmill (schema ", schema,
                     ", this version supports ", kRowStoreSchema,
                     "); use the newer version, or another --state"));
  }
  if (schema == 0) {
    return database_.Run(absl::StrCat("BEGIN; PRAGMA application_id = ", kApplicationId,
                                      "; PRAGMA user_version = ", kRowStoreSchema, ";", kTables,
                                      alone ? "" : kBatchIndex, kLargeTable,
                                      CheckpointStore::kTable, Forgetting::kTable,
                                      "INSERT INTO journal VALUES('", what, "', 0, 0); COMMIT"));
  }
  Statement kind = database_.Prepare("SELECT what FROM journal");
  const absl::StatusOr<bool> row = kind.Step();
  if (!row.ok()) return row.status();
  const std::string kept = *row ? kind.Blob(0) : "";
  kind.Reset();
  if (kept == what) return UpgradeFrom(schema, what);
  return absl::FailedPreconditionError(
      absl::StrCat(file, " is a ", kept, ", not a ", what, "; give each process its own --state"));
}

absl::Status RowStore::UpgradeFrom(uint64_t schema, const std::string& what) {
  if (schema == kRowStoreSchema) return absl::OkStatus();
  const std::string tables =
      schema < 3 ? absl::StrCat(CheckpointStore::kTable, Forgetting::kTable, CountedBytes()) : "";
  // These checkpoints may lack the owners of batches. The rows have them, and all other facts.
  const char* const checkpoints =
      schema < 12 && what == "manifest" ? "DELETE FROM checkpoints;" : "";
  return database_.Run(absl::StrCat("BEGIN; PRAGMA user_version = ", kRowStoreSchema, ";",
                                    schema < 2 ? kLargeTable : "", tables, checkpoints, "COMMIT"));
}

absl::Status RowStore::ReadTotals() {
  for (const char* sql : kSql) statements_.push_back(database_.Prepare(sql));
  Statement totals = database_.Prepare(absl::StrCat(
      "SELECT last, max(last, ifnull((SELECT max(sequence) FROM rows), 0)),"
      " bytes + (SELECT ",
      kJournalRowBytes,
      " * count(*) + ifnull(sum(length(rows.bytes)), 0) FROM rows WHERE sequence > last)"
      " + (SELECT ifnull(sum(length), 0) FROM large WHERE sequence > last) "
      "FROM journal"));
  if (absl::StatusOr<bool> row = totals.Step(); !row.ok()) return row.status();
  counted_ = totals.Number(0);
  last_ = totals.Number(1);
  bytes_ = totals.Number(2);
  absl::StatusOr<Forgetting> forgetting = Forgetting::Open(database_);
  if (!forgetting.ok()) return forgetting.status();
  forgetting_.emplace(*std::move(forgetting));
  absl::StatusOr<CheckpointStore> checkpoints = CheckpointStore::Open(database_);
  if (!checkpoints.ok()) return checkpoints.status();
  checkpoints_.emplace(*std::move(checkpoints));
  return absl::OkStatus();
}

absl::Status RowStore::RecoverSegments() {
  Statement all = database_.Prepare("SELECT segment, offset, length FROM large ORDER BY sequence");
  std::vector<SegmentSpan> spans;
  while (true) {
    const absl::StatusOr<bool> row = all.Step();
    if (!row.ok()) return row.status();
    if (!*row) break;
    spans.push_back({all.Number(0), all.Number(1), all.Number(2)});
  }
  return segments_.Recover(spans);
}

absl::Status RowStore::Begin() {
  last_before_ = last_;
  bytes_before_ = bytes_;
  deletes_ = false;
  forgetting_->Begin();
  return database_.Run("BEGIN IMMEDIATE");
}

absl::Status RowStore::Commit(uint64_t unfreed_max) {
  if (durability_ == Durability::kFull) {
    if (absl::Status synced = segments_.Sync(); !synced.ok()) return synced;
  }
  const bool count = deletes_ || last_ - counted_ >= kUncountedRowsMax;
  absl::Status committed =
      count ? statements_[kSetTotals].Bind(1, last_).Bind(2, bytes_).Run() : absl::OkStatus();
  if (committed.ok()) committed = database_.Run("COMMIT");
  if (!committed.ok()) return committed;
  database_.FitLog();
  if (count) counted_ = last_;
  segments_.Settle(unfreed_max);
  if (last_ != last_before_) last_row_.Write(last_);
  return committed;
}

void RowStore::Rollback() {
  last_ = last_before_;
  bytes_ = bytes_before_;
  forgetting_->Rollback();
  (void)database_.Run("ROLLBACK");  // SQLite has done so already after some errors
  segments_.Rollback();
}

absl::Status RowStore::Write(uint64_t sequence, uint32_t batch, bool is_frame,
                             std::string_view bytes, bool is_private) {
  last_ = sequence;
  bytes_ += bytes.size() + kJournalRowBytes;
  statements_[kWrite]
      .Bind(1, sequence)
      .Bind(2, batch)
      .Bind(3, is_frame ? 1 : 0)
      .Bind(4, SumOf(sequence, batch, is_frame, bytes));
  if (bytes.size() <= kRowInlineBytesMax && !is_private)
    return statements_[kWrite].Bind(5, bytes).Run();
  const absl::StatusOr<SegmentSpan> span = segments_.Append(bytes);
  if (!span.ok()) return span.status();
  if (durability_ == Durability::kFull) segments_.BeginSync(*span);
  absl::Status written = statements_[kWriteLarge]
                             .Bind(1, sequence)
                             .Bind(2, span->segment)
                             .Bind(3, span->offset)
                             .Bind(4, span->size)
                             .Run();
  if (!written.ok()) return written;
  return statements_[kWrite].Bind(5, "").Run();
}

absl::Status RowStore::Forget(uint32_t batch, const std::vector<uint64_t>& rows, uint64_t bytes) {
  if (rows.empty()) return forgetting_->Add(batch, last_, bytes);
  deletes_ = true;
  for (const uint64_t row : rows) {
    Statement& size = statements_[kSizeOfOne].Bind(1, row).Bind(2, batch);
    if (absl::StatusOr<bool> found = size.Step(); !found.ok()) return found.status();
    const uint64_t freed = size.Number(0) * kJournalRowBytes + size.Number(1);
    size.Reset();
    bytes_ -= std::min(freed, bytes_);
    absl::Status dropped = DropLarge(statements_[kReadLarge].Bind(1, row));
    if (dropped.ok()) dropped = statements_[kForgetOne].Bind(1, row).Bind(2, batch).Run();
    if (!dropped.ok()) return dropped;
  }
  return absl::OkStatus();
}

absl::Status RowStore::ForgetSome() {
  const uint64_t before = bytes_;
  deletes_ = true;
  const absl::StatusOr<Forgetting::Slice> slice = forgetting_->Next();
  if (!slice.ok()) return slice.status();
  if (absl::Status erased = EraseFirstRecord(*slice); !erased.ok()) return erased;
  absl::Status dropped =
      DropLarge(statements_[kLargeOfSlice].Bind(1, slice->batch).Bind(2, slice->through));
  if (!dropped.ok()) return dropped;
  bytes_ -= std::min(slice->bytes, bytes_);
  return forgetting_->Delete(*slice, before - bytes_);
}

// The row may be private. It is erased before the commit, because a restart would no longer know
// its place. An earlier commit has already made it unreadable.
absl::Status RowStore::EraseFirstRecord(const Forgetting::Slice& slice) {
  Statement& first = statements_[kFirstRecordOfSlice].Bind(1, slice.batch).Bind(2, slice.through);
  const absl::StatusOr<bool> row = first.Step();
  if (!row.ok() || !*row) return row.status();
  const bool is_erased = segments_.Erase({first.Number(0), first.Number(1), first.Number(2)});
  first.Reset();
  // The journal waits and retries, as it does on a full disk.
  return is_erased ? absl::OkStatus() : absl::ResourceExhaustedError("a backup reads the row");
}

uint64_t RowStore::CountFreeBytes() {
  Statement& count = statements_[kCountFreePages];
  const absl::StatusOr<bool> row = count.Step();
  free_bytes_ = row.ok() && *row ? count.Number(0) * kDatabasePageBytes : 0;
  count.Reset();
  return free_bytes_;
}

// SQLite cuts the file only when the log goes into it. If a reader prevents that, the next time
// does.
absl::Status RowStore::Shrink() {
  absl::Status shrunk = database_.Run(
      absl::StrCat("PRAGMA incremental_vacuum(", kShrinkBytes / kDatabasePageBytes, ")"));
  if (shrunk.ok()) shrunk = database_.Run("PRAGMA wal_checkpoint");
  if (!shrunk.ok()) return shrunk;
  const uint64_t before = free_bytes_;
  shrinks_ = CountFreeBytes() < before;  // a run's file never does, nor one of an older version
  return shrunk;
}

absl::Status RowStore::DropLarge(Statement& of) {
  while (true) {
    const absl::StatusOr<bool> row = of.Step();
    if (!row.ok()) return row.status();
    if (!*row) return absl::OkStatus();
    const SegmentSpan span{of.Number(1), of.Number(2), of.Number(3)};
    if (absl::Status gone = statements_[kForgetLarge].Bind(1, of.Number(0)).Run(); !gone.ok()) {
      of.Reset();
      return gone;
    }
    segments_.Drop(span);
    bytes_ -= std::min(span.size, bytes_);
  }
}

absl::StatusOr<std::optional<std::string>> RowStore::LargeBytes(uint64_t sequence) {
  Statement& read = statements_[kReadLarge].Bind(1, sequence);
  const absl::StatusOr<bool> row = read.Step();
  if (!row.ok()) return row.status();
  if (!*row) return std::string();
  const SegmentSpan span{read.Number(1), read.Number(2), read.Number(3)};
  read.Reset();
  absl::StatusOr<std::string> bytes = segments_.Read(span);
  if (absl::IsDataLoss(bytes.status())) return std::nullopt;
  if (!bytes.ok()) return bytes.status();
  return *std::move(bytes);
}

absl::StatusOr<RowStore::Page> RowStore::Read(uint32_t batch, uint64_t from, uint64_t bytes_max) {
  Statement& read = statements_[batch == 0 ? kReadAll : kReadBatch];
  read.Bind(1, from);
  if (batch != 0) read.Bind(2, batch);
  Page page;
  uint64_t before = std::max(from, uint64_t{1}) - 1;
  for (uint64_t bytes = 0;;) {
    const absl::StatusOr<bool> more = read.Step();
    if (!more.ok()) return more.status();
    if (!*more) return page;
    const uint64_t sequence = read.Number(0);
    const auto owner = static_cast<uint32_t>(read.Number(1));
    if (sequence <= before) {  // a damaged index, or a damaged number
      ++page.damaged;
      continue;
    }
    before = sequence;
    if (forgetting_->Covers(owner, sequence)) continue;
    if (bytes > bytes_max) {  // the first row alone: the next need not be read to know that
      page.next = sequence;
      break;
    }
    std::optional<std::string> text = read.Blob(4);
    if (text->empty()) {
      absl::StatusOr<std::optional<std::string>> large = LargeBytes(sequence);
      if (!large.ok()) {
        read.Reset();
        return large.status();
      }
      text = *std::move(large);
    }
    bytes += (text.has_value() ? text->size() : 0) + kJournalRowBytes;
    if (!page.rows.empty() && bytes > bytes_max) {
      page.next = sequence;
      break;
    }
    const bool is_frame = read.Number(2) != 0;
    if (text.has_value() && SumOf(sequence, owner, is_frame, *text) != read.Number(3)) text.reset();
    if (!text.has_value()) ++page.damaged;
    page.rows.push_back(
        {sequence, owner, is_frame, Frame::Own(std::move(text).value_or(std::string()))});
  }
  read.Reset();
  return page;
}

}  // namespace fanmill
