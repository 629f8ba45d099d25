#include "sink/sweep.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace fanmill {
namespace {

constexpr uint64_t kSweptPageBytes = 4 << 20;

void AddIfOutputs(const LedgerRow& row, const BatchFold& fold, SpentRows& spent) {
  if (row.envelope == nullptr || !row.envelope->has_results()) return;
  const pb::ResultChunk& chunk = row.envelope->results();
  if (chunk.bytes().empty() && chunk.large().empty()) return;
  if (std::ranges::any_of(chunk.status(), [](int status) { return status != pb::OK; })) return;
  spent.Add(row.sequence, row.bytes);
  RangeSet with_parts;  // A late result has none.
  for (const RowItem& item : ItemsOf(row, fold)) {
    if (item.stream == 0) continue;
    spent.Add(item.source, kJournalRowBytes);
    with_parts.Add(item.task);
  }
  for (const pb::LargeOutput& large : chunk.large()) {
    if (with_parts.Contains(large.task())) spent.bytes += large.size();
  }
}

}  // namespace

bool Sweep::Begin(const Batch& batch, uint64_t bytes, Outbox& outbox) {
  if (batch.swept_below >= EndOf(batch)) return false;
  batch_ = batch.fold.batch();
  wanted_bytes_ = bytes;
  outbox.Send(PeerId{Channel::kJournal},
              JournalRead{kToken, batch_, batch.swept_below, kSweptPageBytes});
  return true;
}

SpentRows Sweep::OnRows(const JournalRows& page, Instant now, Outbox& outbox) {
  SpentRows spent{std::exchange(batch_, 0)};
  Batch* const batch = batches_.Find(spent.batch);
  if (batch == nullptr || batch->forgotten()) return spent;
  const uint64_t end = EndOf(*batch);
  if (page.rows.empty() || page.rows.front().sequence >= end) {
    batch->swept_below = std::max(batch->swept_below, std::min(end, page.next));
    return spent;
  }
  for (const JournalRow& row : page.rows) {
    if (row.sequence >= end || spent.bytes >= wanted_bytes_) break;
    if (const std::optional<LedgerRow> parsed = ParseRow(row, now)) {
      AddIfOutputs(*parsed, batch->fold, spent);
    }
    batch->swept_below = row.sequence + 1;
  }
  spent.bytes = std::min(spent.bytes, batch->RowBytes());
  if (spent.bytes < wanted_bytes_) Begin(*batch, wanted_bytes_ - spent.bytes, outbox);
  return spent;
}

uint64_t Sweep::EndOf(const Batch& batch) const {
  return std::min(batch.used_below, reads_.FirstRowInUse(batch.fold.batch()));
}

}  // namespace fanmill
