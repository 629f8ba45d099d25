#include "cli/local/reopened_batch.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "cli/local/embedded_cluster.h"
#include "lib/os/clock.h"
#include "sink/batch_fold.h"
#include "sink/commit.h"

namespace fanmill::cli {
namespace {

constexpr uint64_t kLedgerPageBytes = 4 << 20;

absl::Status ForEachRow(RowStore& store, absl::FunctionRef<void(const JournalRow&)> on_row) {
  for (uint64_t next = 1; next != 0;) {
    absl::StatusOr<RowStore::Page> page = store.Read(0, next, kLedgerPageBytes);
    if (!page.ok()) return page.status();
    for (const JournalRow& row : page->rows) on_row(row);
    next = page->next;
  }
  return absl::OkStatus();
}

// Adds what the row says about the batch and the ends of its tasks, as a sink does when it starts.
void Fold(const LedgerRow& row, BatchFold& fold) {
  if (row.envelope != nullptr && row.envelope->has_results()) {
    fold.ApplyResults(row.sequence, row.envelope->results(), row.arrived);
  } else if (row.envelope != nullptr) {
    fold.ApplyPart(row.sequence, row.envelope->output());
  } else if (row.record->has_opened()) {
    fold.Open(row.arrived);
  } else if (row.record->has_sealed()) {
    fold.Seal(row.record->sealed().tasks());
  } else if (row.record->has_final_failed()) {
    fold.ApplyFinalFailed(row.sequence, row.record->final_failed(), row.arrived,
                          row.record->attempt().row());
  } else if (row.record->has_closed()) {
    fold.ApplyClosed(row.record->closed(), row.arrived);
  }
}

// The tasks of `released` that have no end in `fold`.
RangeSet GoneOf(const v1::ReleasedFact& released, const BatchFold& fold) {
  RangeSet gone;
  for (const v1::Ranges* packed : {&released.ok(), &released.failed()}) {
    RangeSet tasks;
    RangeSet::Unpack(*packed, UINT64_MAX, &tasks);
    for (const auto& [begin, end] : tasks.ranges()) {
      for (uint64_t task = begin; task < end; ++task) {
        if (!fold.IsTerminal(task)) gone.Add(task);
      }
    }
  }
  return gone;
}

}  // namespace

absl::StatusOr<RowStore> ReopenedBatch::Open(const char* journal) const {
  return RowStore::Open(JournalIn(directory_, journal), journal, durability_, true);
}

absl::StatusOr<ReopenedBatch> ReopenedBatch::Read(const std::string& directory,
                                                  Durability durability, uint32_t batch) {
  ReopenedBatch read(directory, durability, batch);
  std::error_code error;
  if (batch == 0 || !std::filesystem::exists(JournalIn(directory, kLedger), error)) return read;
  absl::StatusOr<RowStore> ledger = read.Open(kLedger);
  if (!ledger.ok()) return ledger.status();
  BatchFold fold(batch);
  absl::Status all = ForEachRow(*ledger, [&](const JournalRow& row) {
    const std::optional<LedgerRow> parsed = ParseRow(row, Now());
    if (!parsed.has_value()) return;
    const v1::LedgerRecord* record = parsed->record.get();
    if (record != nullptr && record->has_released() && record->released().batch() == batch) {
      read.released_ = record->released();
      read.released_row_ = row.sequence;
    }
    if (row.batch != batch) return;
    if (record != nullptr && record->has_sealed()) read.sealed_row_ = row.sequence;
    if (record != nullptr && record->has_closed()) {
      read.closed_row_ = row.sequence;
    } else {
      read.result_rows_.push_back(row.sequence);
    }
    Fold(*parsed, fold);
  });
  if (!all.ok()) return all;
  read.gone_ = GoneOf(read.released_, fold);
  fold.ApplyReleased(read.released_, Now());
  read.ends_ = fold.Released();
  read.is_complete_ = fold.IsComplete();
  absl::StatusOr<RowStore> manifest = read.Open(kManifest);
  if (!manifest.ok()) return manifest.status();
  const absl::StatusOr<RowStore::Page> tasks = manifest->Read(batch, 1, 1);
  if (!tasks.ok()) return tasks.status();
  read.has_tasks_ = !tasks->rows.empty();
  return read;
}

RangeSet ReopenedBatch::EndedTasks() const {
  RangeSet ended;
  RangeSet failed;
  RangeSet::Unpack(ends_.ok(), UINT64_MAX, &ended);
  RangeSet::Unpack(ends_.failed(), UINT64_MAX, &failed);
  for (const auto& [begin, end] : failed.ranges()) ended.Add(begin, end);
  return ended;
}

// The end leaves the manifest before the ledger: the ventilator writes it again if the sink still
// has it. The seal leaves the ledger first: with it, the sink refuses results of added tasks.
absl::Status ReopenedBatch::Reopen(bool keep_ends, bool keep_seal) const {
  using Manifest = v1::ManifestRecord;
  absl::Status done = DropFromManifest({Manifest::kClosed, Manifest::kForgotten});
  std::vector<uint64_t> deleted = {closed_row_, keep_seal ? 0 : sealed_row_};
  std::erase(deleted, uint64_t{0});
  v1::ReleasedFact released = released_;
  if (!keep_ends) released.clear_ok(), released.clear_failed();
  if (!keep_seal) released.clear_sealed(), released.clear_tasks();
  if (done.ok()) done = RewriteLedger(deleted, released, false);
  return keep_seal || !done.ok() ? done : DropFromManifest({Manifest::kSealed});
}

// The row that closed the batch alone says how it ended.
absl::Status ReopenedBatch::DropResults() const { return RewriteLedger(result_rows_, ends_, true); }

// `released` takes the place of the newest such row. Checkpoints know what is taken back, so that
// they go too.
absl::Status ReopenedBatch::RewriteLedger(const std::vector<uint64_t>& deleted,
                                          const v1::ReleasedFact& released, bool compact) const {
  absl::StatusOr<RowStore> ledger = Open(kLedger);
  if (!ledger.ok()) return ledger.status();
  absl::Status done = ledger->Begin();
  if (done.ok()) done = ledger->checkpoints().DropAll();
  if (done.ok() && !deleted.empty()) done = ledger->Forget(batch_, deleted, 0);
  if (done.ok() && released_row_ != 0) done = ledger->Forget(0, {released_row_}, 0);
  if (done.ok() && released.batch() != 0) {
    v1::LedgerRecord record;
    *record.mutable_released() = released;
    done = ledger->Write(ledger->last() + 1, 0, false, record.SerializeAsString());
  }
  if (done.ok()) done = ledger->Commit();
  return done.ok() && compact ? ledger->Compact() : done;
}

// Deletes the rows that say one of these things of the batch.
absl::Status ReopenedBatch::DropFromManifest(
    std::initializer_list<v1::ManifestRecord::FactCase> facts) const {
  absl::StatusOr<RowStore> manifest = Open(kManifest);
  if (!manifest.ok()) return manifest.status();
  std::vector<std::pair<uint32_t, uint64_t>> rows;  // each with its owner
  absl::Status done = ForEachRow(*manifest, [&](const JournalRow& row) {
    v1::ManifestRecord record;
    const std::string_view bytes = row.bytes.bytes;
    const bool parsed = record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
    if (!parsed || record.batch() != batch_) return;
    if (std::ranges::count(facts, record.fact_case()) > 0)
      rows.emplace_back(row.batch, row.sequence);
  });
  if (!done.ok() || rows.empty()) return done;
  done = manifest->Begin();
  for (const auto& [owner, row] : rows) {
    if (done.ok()) done = manifest->Forget(owner, {row}, 0);
  }
  return done.ok() ? manifest->Commit() : done;
}

}  // namespace fanmill::cli
