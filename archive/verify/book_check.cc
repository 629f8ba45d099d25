#include "archive/verify/book_check.h"

#include <string>

#include "absl/strings/str_cat.h"

namespace fanmill::verify {
namespace {

// Why it is no row of a book; null: it is one.
const char* WhyUnreadable(const Row& row, pb::BookRecord& record) {
  if (row.is_frame) return "the row has a message instead of a controller record";
  if (!record.ParseFromArray(row.bytes.data(), static_cast<int>(row.bytes.size()))) {
    return "the record cannot be decoded";
  }
  switch (record.fact_case()) {
    case pb::BookRecord::FACT_NOT_SET:
      return "this version does not know the type of the record";
    case pb::BookRecord::kBatch:
      return record.batch().batch() == row.batch ? nullptr : "the record belongs to another batch";
    case pb::BookRecord::kReport:
      return record.report().batch() == row.batch ? nullptr : "the report belongs to another batch";
    default:
      return nullptr;
  }
}

bool IsTheSame(const pb::BatchSummary& a, const pb::BatchSummary& b) {
  return a.ok() == b.ok() && a.failed() == b.failed() &&
         a.cancelled_tasks() == b.cancelled_tasks() && a.cancelled() == b.cancelled();
}

}  // namespace

const BookBatch* BookCheck::Find(uint32_t batch) const {
  const auto found = batches_.find(batch);
  return found == batches_.end() ? nullptr : &found->second;
}

void BookCheck::Take(const Row& row, Findings& findings) {
  if (const char* why = WhyUnreadable(row, record_)) {
    return findings.Add(Rule::kUnreadable, File::kBook, row, why);
  }
  if (record_.has_batch()) batches_.try_emplace(row.batch);
  if (record_.has_report()) Report(row, findings);
  if (record_.has_bygone()) {
    forgot_ = true;
    forgot_batches_ |= record_.bygone().ended().step_size() > 0;
  }
}

// R97
void BookCheck::Report(const Row& row, Findings& findings) {
  const pb::BatchReport& report = record_.report();
  BookBatch& batch = batches_[row.batch];
  if (batch.report_row == 0) {
    batch.report_row = row.sequence;
    batch.phase = report.phase();
    if (!wanted_.Has(row.batch)) return;
    batch.withdrawn = report.withdrawn();
    batch.summary.set_tasks(report.summary().tasks());
    batch.summary.set_ok(report.summary().ok());
    batch.summary.set_failed(report.summary().failed());
    batch.summary.set_cancelled(report.summary().cancelled());
    batch.summary.set_cancelled_tasks(report.summary().cancelled_tasks());
    return;
  }
  if (!wanted_.Has(row.batch)) return;
  if (IsTheSame(report.summary(), batch.summary) && report.phase() == batch.phase) return;
  findings.Add(Rule::kCounts, File::kBook, row,
               absl::StrCat("the report differs from the one in row ", batch.report_row));
}

}  // namespace fanmill::verify
