#include "sink/end_rows.h"

#include <algorithm>
#include <iterator>

#include "lib/core/limits.h"

namespace fanmill {
namespace {

bool HasTaskBetween(const RangeSet& tasks, uint64_t first, uint64_t last) {
  const auto later = tasks.ranges().upper_bound(last);
  return later != tasks.ranges().begin() && std::prev(later)->second > first;
}

}  // namespace

void EndRows::Add(uint64_t row, uint64_t batch_bytes, uint64_t first_task, uint64_t last_task) {
  if (batch_bytes >= full_at_bytes_) {
    spans_.push_back({row, row, first_task, last_task, batch_bytes});
    full_at_bytes_ = batch_bytes + std::max(kEndSpanBytesMin, batch_bytes / kEndSpanShare);
    return;
  }
  Span& span = spans_.back();
  span.last_row = row;
  span.first_task = std::min(span.first_task, first_task);
  span.last_task = std::max(span.last_task, last_task);
}

std::optional<uint64_t> EndRows::NextRow(uint64_t from, const RangeSet& tasks) const {
  for (auto span = std::ranges::lower_bound(spans_, from, {}, &Span::last_row);
       span != spans_.end(); ++span) {
    if (HasTaskBetween(tasks, span->first_task, span->last_task)) {
      return std::max(from, span->first_row);
    }
  }
  return std::nullopt;
}

uint64_t EndRows::BytesBefore(uint64_t row) const {
  const auto later = std::ranges::lower_bound(spans_, row, {}, &Span::first_row);
  return later == spans_.begin() ? 0 : std::prev(later)->batch_bytes;
}

void EndRows::Save(pb::FoldHead& head) const {
  for (const Span& span : spans_) {
    pb::EndRowSpan& saved = *head.add_end_rows();
    saved.set_first_row(span.first_row);
    saved.set_last_row(span.last_row);
    saved.set_first_task(span.first_task);
    saved.set_last_task(span.last_task);
  }
}

void EndRows::Load(const pb::FoldHead& head) {
  for (const pb::EndRowSpan& saved : head.end_rows()) {
    spans_.push_back({saved.first_row(), saved.last_row(), saved.first_task(), saved.last_task()});
  }
  // The checkpoint of an older version has no index.
  if (spans_.empty() && head.last_terminal_row() != 0) {
    spans_.push_back({1, head.last_terminal_row(), 0, kTasksPerBatchMax});
  }
}

}  // namespace fanmill
