#include "archive/backup/deleted_results.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <vector>

#include "lib/journal/checkpoint_store.h"
#include "lib/journal/database.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "proto/records.pb.h"

namespace fanmill::backup {
namespace {

// The journal has yet to delete these rows, and reads only their lengths.
constexpr char kZeroForgottenRows[] =
    "UPDATE rows SET bytes = zeroblob(length(bytes)) WHERE sequence IN"
    " (SELECT sequence FROM forgetting CROSS JOIN rows USING(batch) WHERE sequence <= through)";
// Finds a row of the batch ?1, or the row ?2 that has replaced them.
constexpr char kFindRowOfFold[] =
    "SELECT 1 FROM rows WHERE batch = ?1"
    " AND sequence > ifnull((SELECT through FROM forgetting WHERE batch = ?1), 0)"
    " UNION ALL SELECT 1 FROM rows WHERE sequence = ?2";

// Drops the details of the batches that were deleted after the checkpoint. A later row has the
// part of them that stays. R68
absl::Status DropOutdatedDetails(const Database& database, CheckpointStore& store,
                                 uint64_t through) {
  const absl::StatusOr<CheckpointStore::State> state = store.Check(through);
  if (!state.ok() || *state != CheckpointStore::State::kSound) return state.status();
  Statement find = database.Prepare(kFindRowOfFold);
  absl::StatusOr<bool> is_current = true;  // A fold may continue in the next piece.
  for (uint32_t number = 0, count = 1; number < count; ++number) {
    absl::StatusOr<JournalCheckpoint> piece = store.Read(through, number);
    if (!piece.ok()) return piece.status();
    count = piece->pieces;
    v1::LedgerCheckpoint saved;
    if (!saved.ParseFromString(std::string(piece->bytes.bytes)))
      return absl::DataLossError("this version cannot read the ledger's checkpoint");
    for (v1::FoldCheckpoint& fold : *saved.mutable_folds()) {
      if (fold.has_head()) {
        is_current = find.Bind(1, fold.batch()).Bind(2, fold.head().forgotten_row()).Step();
        if (!is_current.ok()) return is_current.status();
        find.Reset();
      }
      if (!*is_current) fold.clear_details();
    }
    piece->bytes = Frame::Own(saved.SerializeAsString());
    if (absl::Status written = store.Write(*piece); !written.ok()) return written;
  }
  return absl::OkStatus();
}

absl::Status WriteCleanCopy(const std::string& ledger, const std::string& copy) {
  absl::StatusOr<Database> database = Database::Open(ledger, /*synchronous=*/true, /*alone=*/true);
  if (!database.ok()) return database.status();
  absl::StatusOr<CheckpointStore> store = CheckpointStore::Open(*database);
  if (!store.ok()) return store.status();
  const absl::StatusOr<std::vector<uint64_t>> checkpoints = store->List();
  if (!checkpoints.ok()) return checkpoints.status();
  absl::Status status = database->Run("BEGIN");
  for (const uint64_t through : *checkpoints) {
    if (status.ok()) status = DropOutdatedDetails(*database, *store, through);
  }
  if (status.ok()) status = database->Run(kZeroForgottenRows);
  if (status.ok()) status = database->Run("COMMIT");
  if (!status.ok()) return status;
  // SQLite leaves deleted rows in the unused parts of its pages.
  return database->Prepare("VACUUM INTO CAST(?1 AS TEXT)").Bind(1, copy).Run();
}

}  // namespace

absl::Status EraseDeletedResults(const std::string& ledger) {
  // SQLite would read a name that begins with "file:" as a URI.
  const std::string copy = (ledger.starts_with('/') ? "" : "./") + ledger + ".clean";
  const FileDescriptor file(open(copy.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file.get() < 0) return absl::UnavailableError(ErrorText(errno));
  absl::Status status = WriteCleanCopy(ledger, copy);
  if (status.ok() && std::rename(copy.c_str(), ledger.c_str()) != 0)
    status = absl::UnavailableError(ErrorText(errno));
  if (!status.ok()) unlink(copy.c_str());
  return status;
}

}  // namespace fanmill::backup
