#include "archive/verify/file_check.h"

#include "absl/strings/str_cat.h"

namespace fanmill::verify {
namespace {

constexpr size_t kGapsShownMax = 5;

}  // namespace

bool FileCheck::Take(const Row& row, Findings& findings) {
  Skip(next_, row.sequence);
  next_ = row.sequence + 1;
  if (!row.sound) {
    findings.Add(Rule::kDamaged, file_, row, "the row is damaged: its checksum does not match");
    return false;
  }
  batches_.insert(row.batch);
  return true;
}

void FileCheck::Skip(uint64_t begin, uint64_t end) {
  if (begin >= end) return;
  missing_ += end - begin;
  if (gaps_.size() < kGapsShownMax) {
    gaps_.emplace_back(begin, end);
  } else {
    more_gaps_ = true;
  }
}

void FileCheck::End(uint64_t last, uint64_t committed) {
  last_ = last;
  committed_ = committed;
  Skip(next_, last + 1);
}

void FileCheck::JudgeGaps(bool forgot, Findings& findings) const {
  if (committed_ > last_) {
    findings.Add({.rule = Rule::kLast,
                  .file = file_,
                  .row = last_ + 1,
                  .what = absl::StrCat("committed rows are missing from here to the end: ",
                                       committed_ - last_)});
  }
  if (missing_ == 0 || forgot) return;
  std::string rows;
  for (const auto& [begin, end] : gaps_) {
    absl::StrAppend(&rows, rows.empty() ? "" : ", ", begin);
    if (end - begin > 1) absl::StrAppend(&rows, "..", end - 1);
  }
  findings.Add({.rule = Rule::kGap,
                .file = file_,
                .row = gaps_.front().first,
                .what = absl::StrCat(missing_ == 1 ? "the row is missing (" : "rows are missing (",
                                     rows, more_gaps_ ? ", ..." : "",
                                     "), and no deleted batch explains the gap")});
}

}  // namespace fanmill::verify
