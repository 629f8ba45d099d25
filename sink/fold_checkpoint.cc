// How a fold is saved and loaded: all that it knows, so that what is loaded goes on as what was
// saved would have. Times are saved as ages, since no clock outlives its process.
#include <algorithm>
#include <utility>

#include "sink/batch_fold.h"

namespace fanmill {

pb::FoldHead BatchFold::Head(Instant now) const {
  pb::FoldHead head;
  *head.mutable_summary() = Summary(now);
  head.set_sealed(sealed_);
  head.set_clock_runs(clock_runs_);
  if (clock_runs_) head.set_start_age_us(static_cast<uint64_t>((now - started_at_).count()));
  head.set_last_terminal_row(last_terminal_row_);
  failure_kinds_.Save(*head.mutable_failures());
  return head;
}

void BatchFold::Save(CheckpointWriter& writer) const {
  ok_.Save([&](const pb::BitmapPage& page) {
    *writer.Fold(batch_, page.ByteSizeLong()).add_ok() = page;
  });
  failed_.Save([&](const pb::BitmapPage& page) {
    *writer.Fold(batch_, page.ByteSizeLong()).add_failed() = page;
  });
  attempts_.Save([&](const pb::KeptAttempt& attempt) {
    *writer.Fold(batch_, attempt.ByteSizeLong()).add_attempts() = attempt;
  });
  parts_.Save([&](const pb::KeptOutput& output) {
    *writer.Fold(batch_, output.ByteSizeLong()).add_outputs() = output;
  });
  SaveSkipped([&](const pb::SkippedRow& skipped) {
    *writer.Fold(batch_, skipped.ByteSizeLong()).add_skipped() = skipped;
  });
  writer.AddDetails(batch_, details_.Save());
}

void BatchFold::SaveSkipped(absl::FunctionRef<void(const pb::SkippedRow&)> take) const {
  for (const auto& [row, indexes] : skipped_) {
    pb::SkippedRow skipped;
    skipped.set_row(row);
    skipped.mutable_index()->Add(indexes.begin(), indexes.end());
    take(skipped);
  }
}

bool BatchFold::Load(Instant now, const pb::FoldCheckpoint& saved) {
  if (saved.has_head()) LoadHead(now, saved.head());
  bool sound = true;
  for (const pb::BitmapPage& page : saved.ok()) sound &= ok_.Load(page);
  for (const pb::BitmapPage& page : saved.failed()) sound &= failed_.Load(page);
  for (const pb::KeptAttempt& attempt : saved.attempts()) attempts_.Load(attempt);
  for (const pb::KeptOutput& output : saved.outputs()) parts_.Load(output);
  for (const pb::SkippedRow& skipped : saved.skipped()) Skip(skipped);
  details_.Load(saved.details());
  return sound;
}

void BatchFold::LoadHead(Instant now, const pb::FoldHead& head) {
  const pb::BatchSummary& summary = head.summary();
  const auto ago = [now](uint64_t age_us) { return now - Micros(static_cast<int64_t>(age_us)); };
  stamp_ = summary.stamp();
  opened_ = summary.opened();
  sealed_ = head.sealed();
  closed_ = summary.closed();
  cancelled_ = summary.cancelled();
  halted_ = summary.halted();
  tasks_ = summary.tasks();
  cancelled_tasks_ = summary.cancelled_tasks();
  late_ = summary.late();
  own_directory_hosts_ = {summary.own_directory_hosts().begin(),
                          summary.own_directory_hosts().end()};
  keeping_hosts_ = {summary.keeping_hosts().begin(), summary.keeping_hosts().end()};
  totals_ = RunTotals::Unpack(summary);
  clock_runs_ = head.clock_runs();
  if (clock_runs_) {
    started_at_ = ago(head.start_age_us());
    ended_at_ = ago(summary.end_age_us());
  }
  last_terminal_row_ = head.last_terminal_row();
  failure_kinds_.Load(head.failures());
  if (head.forgotten_row() == 0) return;
  ok_ = SparseBitmap::Shed(summary.ok());
  failed_ = SparseBitmap::Shed(summary.failed());
}

}  // namespace fanmill
