// A pin protects a database, but not its segments, and it makes the server's log grow. Therefore
// the large rows are copied ahead, without a pin. A pinned round then adds the newer ones and the
// databases. If one of those rows vanishes, the next round adds only what is still missing.
#include "archive/backup/journal_copy.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "archive/backup/contents.h"
#include "archive/backup/deleted_results.h"
#include "archive/verify/pinned_files.h"
#include "lib/journal/database.h"
#include "lib/journal/segments.h"
#include "lib/terminal/command.h"

namespace fanmill::backup {
namespace {

constexpr int kRoundsMax = 100;

// The copy of one journal. Its segments are written again, without the holes of the originals.
class JournalCopy {
 public:
  JournalCopy(const Journal& journal, const std::string& target)
      : file_(journal.FileIn(target)), segments_(journal.SegmentsIn(target)) {}

  absl::Status List(verify::RowFile& source) {
    absl::StatusOr<std::vector<verify::LargeRow>> rows = source.ListLarge();
    if (!rows.ok()) return rows.status();
    listed_ = *std::move(rows);
    return absl::OkStatus();
  }

  // Copies the listed rows that are new. If one has vanished, it returns kAborted after the others.
  absl::Status CopyLarge(verify::RowFile& source) {
    absl::Status vanished;
    for (const verify::LargeRow& row : listed_) {
      if (spans_.contains(row.head.sequence)) continue;
      const absl::StatusOr<std::string> bytes = source.ReadLarge(row);
      if (!bytes.ok() && !absl::IsAborted(bytes.status())) return bytes.status();
      vanished.Update(bytes.status());
      if (!bytes.ok() || bytes->empty()) continue;
      const absl::StatusOr<SegmentSpan> span = segments_.Append(*bytes);
      if (!span.ok()) return span.status();
      spans_[row.head.sequence] = *span;
    }
    return vanished;
  }

  absl::Status CopyDatabase(verify::RowFile& source) {
    const absl::StatusOr<bool> has_large = source.HasTable("large");
    if (!has_large.ok()) return has_large.status();
    has_large_ = *has_large;
    unlink(file_.c_str());
    return source.CopyTo(file_);
  }

  void DropUnlisted() {
    const auto sequence_of = [](const verify::LargeRow& row) { return row.head.sequence; };
    std::erase_if(spans_, [&](const auto& entry) {
      if (std::ranges::binary_search(listed_, entry.first, {}, sequence_of)) return false;
      segments_.Drop(entry.second);
      return true;
    });
    segments_.Settle();
  }

  // Points the database to the new segments. No file has the number 0, which remains for the rows
  // that the server was about to delete, or had lost.
  absl::Status Finish() {
    if (!has_large_) return absl::OkStatus();
    absl::StatusOr<Database> database = Database::Open(file_, /*synchronous=*/true, /*alone=*/true);
    if (!database.ok()) return database.status();
    absl::Status status = database->Run("BEGIN; UPDATE large SET segment = 0");
    Statement update =
        database->Prepare("UPDATE large SET segment = ?2, offset = ?3 WHERE sequence = ?1");
    for (const auto& [sequence, span] : spans_) {
      if (!status.ok()) return status;
      status = update.Bind(1, sequence).Bind(2, span.segment).Bind(3, span.offset).Run();
    }
    if (!status.ok()) return status;
    status = database->Run("COMMIT; PRAGMA incremental_vacuum; PRAGMA wal_checkpoint(TRUNCATE)");
    return status.ok() ? segments_.Sync() : status;
  }

 private:
  std::string file_;
  Segments segments_;
  std::vector<verify::LargeRow> listed_;
  std::map<uint64_t, SegmentSpan> spans_;  // by the sequence of each copied row
  bool has_large_ = false;
};

using Copies = std::array<JournalCopy, kJournals.size()>;

// Takes this step for each journal, until it fails.
absl::Status ForAll(Copies& copies, verify::Files& files,
                    absl::Status (JournalCopy::*step)(verify::RowFile&)) {
  for (size_t i = 0; i < copies.size(); ++i) {
    if (absl::Status done = (copies[i].*step)(*files.all()[i]); !done.ok()) return done;
  }
  return absl::OkStatus();
}

absl::Status CopyAhead(const std::string& state, const Journal& journal, JournalCopy& copy) {
  absl::StatusOr<verify::RowFile> file = verify::RowFile::Open(journal.FileIn(state), journal.kind);
  if (!file.ok()) return file.status();
  absl::Status status = file->Pin();
  if (status.ok()) status = copy.List(*file);
  if (status.ok()) status = file->Unpin();
  if (status.ok()) status = copy.CopyLarge(*file);
  return absl::IsAborted(status) ? absl::OkStatus() : status;
}

absl::StatusOr<std::time_t> CopyPinned(const std::string& state, Copies& copies) {
  std::vector<FileDescriptor> holds;
  holds.reserve(kJournals.size());
  for (const Journal& journal : kJournals) holds.push_back(HoldSegments(journal.FolderIn(state)));
  absl::StatusOr<verify::Files> files = verify::OpenPinned({state, state, state});
  if (!files.ok()) return files.status();
  const std::time_t instant = std::time(nullptr);
  absl::Status status = ForAll(copies, *files, &JournalCopy::List);
  if (status.ok()) status = ForAll(copies, *files, &JournalCopy::CopyLarge);
  holds.clear();
  if (status.ok()) status = ForAll(copies, *files, &JournalCopy::CopyDatabase);
  if (!status.ok()) return status;
  return instant;
}

}  // namespace

absl::StatusOr<std::time_t> CopyJournals(const std::string& state, const std::string& target) {
  Copies copies = {JournalCopy(kBook, target), JournalCopy(kManifest, target),
                   JournalCopy(kLedger, target)};
  for (size_t i = 0; i < copies.size(); ++i) {
    absl::Status copied = CopyAhead(state, kJournals[i], copies[i]);
    if (!copied.ok()) return copied;
  }
  absl::StatusOr<std::time_t> instant = absl::AbortedError("");
  for (int round = 0; round < kRoundsMax && absl::IsAborted(instant.status()); ++round) {
    instant = CopyPinned(state, copies);
    for (JournalCopy& copy : copies) copy.DropUnlisted();
  }
  if (absl::IsAborted(instant.status())) {
    return absl::UnavailableError(
        absl::StrCat(instant.status().message(), " (tried ", kRoundsMax,
                     " times); try again when the cluster is less busy, or use a faster disk"));
  }
  if (!instant.ok()) return instant;
  if (absl::Status erased = EraseDeletedResults(kLedger.FileIn(target)); !erased.ok())
    cli::Say(absl::StrCat("the backup may contain remains of pruned results: ", erased.message()));
  for (JournalCopy& copy : copies) {
    if (absl::Status finished = copy.Finish(); !finished.ok()) return finished;
  }
  return instant;
}

}  // namespace fanmill::backup
