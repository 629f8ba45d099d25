#include "archive/verify/proving.h"

#include <set>
#include <utility>

#include "lib/core/limits.h"

namespace fanmill::verify {

FileCheck& Proving::RowsOf(File file) {
  switch (file) {
    case File::kBook:
      return book_rows_;
    case File::kManifest:
      return manifest_rows_;
    default:
      return ledger_rows_;
  }
}

void Proving::TakeReleased(const Row& row) {
  if (row.sound) ledger_.TakeReleased(row);
}

void Proving::Take(File file, const Row& row) {
  if (file == File::kLedger && (row.batch == kPieceRows || row.batch == kStoreRecordRows)) {
    has_files_ |= ledger_rows_.Take({row.sequence, 0, row.is_frame, row.sound, {}}, findings_);
    return;
  }
  if (file == File::kManifest && !manifest_rows_.batches().contains(row.batch)) {
    pb::ManifestRecord first;
    has_files_ |=
        first.ParseFromArray(row.bytes.data(), static_cast<int>(row.bytes.size())) &&
        (first.opened().spec().has_files() || first.opened().spec().software().has_files());
  }
  if (!RowsOf(file).Take(row, findings_)) return;
  switch (file) {
    case File::kBook:
      return book_.Take(row, findings_);
    case File::kManifest:
      return manifest_.Take(row, findings_);
    case File::kLedger:
      return ledger_.Take(row, findings_);
  }
}

void Proving::End(File file, uint64_t last, uint64_t committed) {
  RowsOf(file).End(last, committed);
}

bool Proving::Knows(uint32_t batch) const {
  if (batch == 0) return false;
  if (book_.Find(batch) != nullptr || ledger_rows_.batches().contains(batch)) return true;
  // The values of an old batch are deleted a moment after its results. R135
  const ManifestBatch* const left = manifest_.Find(batch);
  if (left != nullptr && left->closed_row != 0 && book_.forgot_batches()) return false;
  return manifest_rows_.batches().contains(batch);
}

Evidence Proving::Of(uint32_t batch) const {
  Evidence evidence;
  evidence.batch = batch;
  evidence.book = book_.Find(batch);
  evidence.manifest = manifest_.Find(batch);
  evidence.ledger = ledger_.Find(batch);
  evidence.manifest_has_gaps = manifest_rows_.missing() > 0;
  evidence.ledger_has_gaps = ledger_rows_.missing() > 0;
  return evidence;
}

// The rows of a batch go after its end, all at once: from the ledger to make room (R68), which then
// says so, and then from the manifest (R135). The book says so too when it lets go of old members
// and reports. A running batch loses rows if it drops its values (R203), or if a job restarts
// (R282).
void Proving::JudgeGaps() {
  bool ledger_forgot = ledger_.forgot() || book_.forgot_batches() || has_files_;
  bool manifest_forgot =
      book_.forgot_batches() || manifest_.forgot_tokens() || manifest_.deleted_rows();
  for (const auto& [batch, told] : book_.batches()) {
    if (told.report_row == 0) continue;
    const bool is_left = ledger_rows_.batches().contains(batch);
    ledger_forgot |= !is_left || (wanted_.Has(batch) && WasDropped(Of(batch)));
    manifest_forgot |= !manifest_rows_.batches().contains(batch);
  }
  for (const uint32_t batch : ledger_rows_.batches()) {
    manifest_forgot |= batch != 0 && !manifest_rows_.batches().contains(batch);
  }
  book_rows_.JudgeGaps(book_.forgot(), findings_);
  manifest_rows_.JudgeGaps(manifest_forgot, findings_);
  ledger_rows_.JudgeGaps(ledger_forgot, findings_);
}

Proofs Proving::Conclude() {
  JudgeGaps();
  std::set<uint32_t> batches = wanted_.batches;
  if (batches.empty()) {
    for (const auto& [batch, told] : book_.batches()) batches.insert(batch);
    batches.insert(manifest_rows_.batches().begin(), manifest_rows_.batches().end());
    batches.insert(ledger_rows_.batches().begin(), ledger_rows_.batches().end());
  }
  Proofs proofs;
  for (const uint32_t batch : batches) {
    if (Knows(batch)) proofs.batches.push_back(CheckBatch(Of(batch), findings_));
  }
  proofs.findings = std::move(findings_);
  return proofs;
}

}  // namespace fanmill::verify
