#include "sink/releases.h"

#include <algorithm>

#include "lib/core/task_set.h"
#include "sink/result_columns.h"

namespace fanmill {

void Releases::Passed(const LedgerRow& row, const BatchFold& fold) {
  const bool results = row.envelope != nullptr && row.envelope->has_results();
  if (row.envelope != nullptr && !results) return;                // a part: until it is used
  if (row.record != nullptr && row.record->has_closed()) return;  // it alone tells of the end
  if (Keeps(row.bytes)) return;
  if (results && !row.envelope->results().status().empty()) {
    const pb::ResultChunk& chunk = row.envelope->results();
    ForEachTask(chunk.tasks(), [&](uint64_t index, uint64_t task) {
      if (StatusAt(chunk, index) == pb::OK || fold.ok().Test(task)) return;
      if (fold.IsFirst(row.sequence, index)) {
        steps_.push_back({Step::kAttemptFailed, row.sequence, row.bytes, task});
      }
    });
  } else if (row.record != nullptr && row.record->has_final_failed()) {
    steps_.push_back(
        {Step::kTaskFailed, row.sequence, row.bytes, row.record->final_failed().task()});
  }
  steps_.push_back({Step::kUsed, row.sequence, row.bytes});
}

void Releases::PartUsed(uint64_t row, uint64_t bytes) {
  if (!Keeps(bytes)) steps_.push_back({Step::kUsed, row, bytes});
}

// Once a row goes, all after it go too: what stays is the beginning of what was read.
bool Releases::Keeps(uint64_t bytes) {
  const bool keeps = bytes <= keeps_;
  keeps_ = keeps ? keeps_ - bytes : 0;
  return keeps;
}

void Releases::Take(const Step& step, SpentRows& spent) {
  switch (step.what) {
    case Step::kAttemptFailed:
      if (!attempts_.emplace(step.task, step.row).second) return;
      ++owed_.try_emplace(step.row, Owed{0, step.bytes}).first->second.verdicts;
      return;
    case Step::kTaskFailed:
      for (auto attempt = attempts_.lower_bound({step.task, 0});
           attempt != attempts_.end() && attempt->first == step.task;
           attempt = attempts_.erase(attempt)) {
        const uint64_t row = attempt->second;
        if (--owed_[row].verdicts > 0) continue;
        spent.Add(row, owed_[row].bytes);
        owed_.erase(row);
      }
      return;
    case Step::kUsed:
      if (!owed_.contains(step.row)) spent.Add(step.row, step.bytes);
      return;
  }
}

void Releases::AskedFrom(uint64_t cursor) {
  steps_.resize(cursor < answered_ ? steps_before_ : steps_answered_);
  steps_before_ = steps_answered_ = steps_.size();
}

void Releases::TakeSpent(SpentRows& spent) {
  for (const Step& step : steps_) Take(step, spent);
  steps_.clear();
  steps_before_ = steps_answered_ = 0;
  for (const uint64_t row : spent.rows) gone_ = std::max(gone_, row);
}

}  // namespace fanmill
