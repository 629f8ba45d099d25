#include "archive/verify/manifest_check.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/range_algebra.h"
#include "lib/core/range_set.h"
#include "lib/core/sharing.h"
#include "lib/core/validate.h"

namespace fanmill::verify {
namespace {

// Why it is no row of a manifest; null: it is one.
const char* WhyUnreadable(const Row& row, pb::ManifestRecord& record) {
  if (row.is_frame) return "the row has a message instead of a ventilator record";
  if (!record.ParseFromArray(row.bytes.data(), static_cast<int>(row.bytes.size()))) {
    return "the record cannot be decoded";
  }
  if (record.has_forgotten() && row.batch == 0) return nullptr;
  if (record.batch() == 0 || record.batch() != row.batch)
    return "the record belongs to another batch";
  switch (record.fact_case()) {
    case pb::ManifestRecord::kAppended:
      if (record.appended().batch() != row.batch)
        return "the record appends tasks to another batch";
      return WhyInvalid(record.appended());
    case pb::ManifestRecord::kSealed:
      return record.sealed().batch() == row.batch ? nullptr : "the record seals another batch";
    case pb::ManifestRecord::kClosed:
      return record.closed().batch() == row.batch ? nullptr : "the record closes another batch";
    case pb::ManifestRecord::kSteered:
      if (record.steered().batch() != row.batch) return "the record steers another batch";
      return RangeSet::IsValid(record.steered().tasks(), kTasksPerBatchMax)
                 ? nullptr
                 : "the record has invalid ranges of tasks";
    case pb::ManifestRecord::FACT_NOT_SET:
      return "this version does not know the type of the record";
    default:
      return nullptr;
  }
}

}  // namespace

const ManifestBatch* ManifestCheck::Find(uint32_t batch) const {
  const auto found = batches_.find(batch);
  return found == batches_.end() ? nullptr : &found->second;
}

void ManifestCheck::Take(const Row& row, Findings& findings) {
  const bool opens = row.batch > newest_;  // Batches are opened in the order of their numbers.
  newest_ = std::max(newest_, row.batch);
  if ((opens || jobs_.contains(row.batch)) && WhyUnreadable(row, record_) == nullptr) {
    if (record_.opened().spec().has_job()) jobs_.insert(row.batch);
    deleted_rows_ |= record_.opened().spec().drops_values() || record_.restarted().attempt() > 1;
  }
  if (!wanted_.Has(row.batch) && row.batch != 0) return;
  if (const char* why = WhyUnreadable(row, record_)) {
    return findings.Add(Rule::kUnreadable, File::kManifest, row, why);
  }
  if (row.batch != 0) return Apply(row, findings);
  ++tokens_;
}

void ManifestCheck::Apply(const Row& row, Findings& findings) {
  const auto [at, fresh] = batches_.try_emplace(row.batch);
  ManifestBatch& batch = at->second;
  if (fresh != record_.has_opened()) {
    findings.Add(Rule::kOpened, File::kManifest, row,
                 fresh ? "the batch was not opened before this row"
                       : "this row opens the batch a second time");
  }
  switch (record_.fact_case()) {
    case pb::ManifestRecord::kOpened:
      batch.drops_values = record_.opened().spec().drops_values();
      return;
    case pb::ManifestRecord::kAppended:
      return Append(row, batch, findings);
    case pb::ManifestRecord::kSealed:
      return Seal(row, batch, findings);
    case pb::ManifestRecord::kSteered:
    case pb::ManifestRecord::kHalted:
      return Steer(row, batch, findings);
    case pb::ManifestRecord::kClosed:
      if (batch.closed_row != 0) {
        return findings.Add(
            Rule::kAfterClosed, File::kManifest, row,
            absl::StrCat("this row closes the batch again, after row ", batch.closed_row));
      }
      batch.closed_row = row.sequence;
      batch.closed = record_.closed();
      return;
    default:
      return;
  }
}

// R81
void ManifestCheck::Append(const Row& row, ManifestBatch& batch, Findings& findings) const {
  const pb::AppendTasks& append = record_.appended();
  if (batch.seal_row != 0 || batch.closed_row != 0) {
    return findings.Add(Rule::kAppended, File::kManifest, row,
                        absl::StrCat("this row appends tasks after row ",
                                     batch.seal_row != 0 ? batch.seal_row : batch.closed_row,
                                     batch.seal_row != 0 ? " sealed" : " closed", " the batch"));
  }
  if (append.first() < batch.tasks || (append.first() > batch.tasks && !batch.drops_values)) {
    findings.Add(Rule::kAppended, File::kManifest, row,
                 absl::StrCat("this row appends tasks from task ", append.first() + 1,
                              " on, but the rows before it end with task ", batch.tasks));
  }
  batch.tasks = append.first() + append.count();
}

// R154, R155, R156
void ManifestCheck::Steer(const Row& row, ManifestBatch& batch, Findings& findings) const {
  if (IsAboutSharing(record_.steered())) return;  // It may follow the end. R297
  if (batch.closed_row != 0) {
    return findings.Add(
        Rule::kAfterClosed, File::kManifest, row,
        absl::StrCat("this row steers the batch after row ", batch.closed_row, " closed it"));
  }
  if (record_.steered().action() == pb::SteerBatch::WITHDRAW_TASKS) {
    RangeSet tasks;
    RangeSet::Unpack(record_.steered().tasks(), kTasksPerBatchMax, &tasks);
    batch.withdrawn = Unite(std::move(batch.withdrawn), tasks);
  }
  if (batch.drops_values || RangeSet::IsValid(record_.steered().tasks(), batch.tasks)) return;
  findings.Add(Rule::kStray, File::kManifest, row,
               absl::StrCat("this row cancels a task that does not exist: the rows before it have ",
                            CountText(batch.tasks, "task")));
}

// R83
void ManifestCheck::Seal(const Row& row, ManifestBatch& batch, Findings& findings) const {
  const uint64_t tasks = record_.sealed().tasks();
  if (batch.seal_row != 0) {
    return findings.Add(Rule::kSealed, File::kManifest, row,
                        absl::StrCat("this row seals the batch again, after row ", batch.seal_row));
  }
  batch.seal_row = row.sequence;
  if (tasks == batch.tasks) return;
  findings.Add(Rule::kSealed, File::kManifest, row,
               absl::StrCat("this row seals the batch at ", CountText(tasks, "task"),
                            ", but the rows before it have ", batch.tasks));
}

}  // namespace fanmill::verify
