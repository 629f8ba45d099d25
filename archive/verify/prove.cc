#include "archive/verify/prove.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "archive/verify/pinned_files.h"
#include "archive/verify/proving.h"
#include "archive/verify/store_check.h"

namespace fanmill::verify {
namespace {

// How often the files may change too much while they are read.
constexpr int kReadingsMax = 5;

absl::Status Read(RowFile& rows, File file, Proving& proving, StoreCheck* store = nullptr) {
  absl::Status read = rows.ReadRows([&](const Row& row) {
    proving.Take(file, row);
    if (store != nullptr) store->Take(row);
  });
  if (!read.ok()) return read;
  const absl::StatusOr<uint64_t> last = rows.Last();
  if (last.ok()) proving.End(file, *last, rows.committed());
  return last.status();
}

absl::Status ReadAll(Files& files, Proving& proving) {
  if (absl::Status read = Read(files.book, File::kBook, proving); !read.ok()) return read;
  if (absl::Status read = Read(files.manifest, File::kManifest, proving); !read.ok()) return read;
  absl::Status released =
      files.ledger.ReadRows([&](const Row& row) { proving.TakeReleased(row); }, 0);
  if (!released.ok()) return released;
  StoreCheck store(files.ledger, proving.findings());
  absl::Status read = Read(files.ledger, File::kLedger, proving, &store);
  store.CheckIndex();
  for (const auto& [batch, closed_row] : proving.ledger().WithAttachments()) {
    if (read.ok()) read = store.CheckResults(batch, closed_row);
  }
  return read;
}

absl::Status NoBatch(const std::string& which, const States& states) {
  return absl::NotFoundError(absl::StrCat("there is no batch ", which, " in ", states.controller,
                                          "; to see all batches: fanmill verify all"));
}

absl::StatusOr<Proofs> ProveOnce(const States& states, const Wanted& wanted) {
  absl::StatusOr<Files> files = OpenPinned(states);
  if (!files.ok()) return files.status();
  Proving proving(wanted);
  if (absl::Status read = ReadAll(*files, proving); !read.ok()) return read;
  for (const uint32_t batch : wanted.batches) {
    if (!proving.Knows(batch)) return NoBatch(absl::StrCat(batch), states);
  }
  return proving.Conclude();
}

// An ended batch has its owner in the controller's report, and any other in the ventilator's file.
absl::StatusOr<uint32_t> FindNewestOnce(const std::string& owner, const States& states) {
  absl::StatusOr<Files> files = OpenPinned(states);
  if (!files.ok()) return files.status();
  uint32_t newest = 0;
  const auto parses_newer = [&newest](const Row& row, auto& record) {
    return row.sound && row.batch > newest &&
           record.ParseFromArray(row.bytes.data(), static_cast<int>(row.bytes.size()));
  };
  absl::Status read = files->book.ReadRows([&](const Row& row) {
    pb::BookRecord record;
    if (parses_newer(row, record) && record.report().owner() == owner) newest = row.batch;
  });
  read.Update(files->manifest.ReadRows([&](const Row& row) {
    pb::ManifestRecord record;
    if (parses_newer(row, record) && record.opened().spec().owner() == owner) newest = row.batch;
  }));
  if (!read.ok()) return read;
  if (newest == 0) return NoBatch(absl::StrCat("of ", owner), states);
  return newest;
}

// Calls `read` again while the files change too much during a reading.
template <typename Reader>
auto ReadStable(Reader read) -> decltype(read()) {
  auto result = read();
  for (int tried = 1; tried < kReadingsMax && absl::IsAborted(result.status()); ++tried) {
    result = read();
  }
  if (!absl::IsAborted(result.status())) return result;
  return absl::UnavailableError(absl::StrCat(std::string(result.status().message()), " (tried ",
                                             kReadingsMax, " times); try again later"));
}

}  // namespace

absl::StatusOr<uint32_t> NewestBatchOf(const std::string& owner, const States& states) {
  return ReadStable([&] { return FindNewestOnce(owner, states); });
}

absl::StatusOr<Proofs> Prove(const States& states, const Wanted& wanted) {
  return ReadStable([&] { return ProveOnce(states, wanted); });
}

}  // namespace fanmill::verify
