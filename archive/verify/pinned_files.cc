#include "archive/verify/pinned_files.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace fanmill::verify {
namespace {

// Limits the tries to find an instant without a write. Each takes less than a millisecond.
constexpr int kInstantsTriedMax = 2000;

absl::StatusOr<Files> Open(const States& states) {
  absl::StatusOr<RowFile> book = RowFile::Open(states.controller + "/controller/book.db", "book");
  if (!book.ok()) return book.status();
  absl::StatusOr<RowFile> manifest =
      RowFile::Open(states.ventilator + "/ventilator/manifest.db", "manifest");
  if (!manifest.ok()) return manifest.status();
  absl::StatusOr<RowFile> ledger = RowFile::Open(states.sink + "/sink/ledger.db", "ledger");
  if (!ledger.ok()) return ledger.status();
  return Files{*std::move(book), *std::move(manifest), *std::move(ledger)};
}

absl::StatusOr<std::string> Versions(Files& files) {
  std::string versions;
  for (RowFile* file : files.all()) {
    const absl::StatusOr<std::string> version = file->Version();
    if (!version.ok()) return version.status();
    absl::StrAppend(&versions, *version, ";");
  }
  return versions;
}

// Pins all three files while no server writes. Each file has rows whose cause is in another one, so
// no order of the pins would be safe by itself.
absl::Status PinTogether(Files& files) {
  for (int tried = 0; tried < kInstantsTriedMax; ++tried) {
    const absl::StatusOr<std::string> before = Versions(files);
    if (!before.ok()) return before.status();
    for (RowFile* file : files.all()) {
      if (absl::Status pinned = file->Pin(); !pinned.ok()) return pinned;
    }
    const absl::StatusOr<std::string> after = Versions(files);
    if (!after.ok()) return after.status();
    if (*before == *after) return absl::OkStatus();
    for (RowFile* file : files.all()) {
      if (absl::Status unpinned = file->Unpin(); !unpinned.ok()) return unpinned;
    }
  }
  return absl::AbortedError("the files change too often to be read as of one instant");
}

}  // namespace

absl::StatusOr<Files> OpenPinned(const States& states) {
  absl::StatusOr<Files> files = Open(states);
  if (!files.ok()) return files;
  if (absl::Status pinned = PinTogether(*files); !pinned.ok()) return pinned;
  return files;
}

}  // namespace fanmill::verify
