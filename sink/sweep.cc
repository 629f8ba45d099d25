#include "sink/sweep.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "lib/core/task_set.h"

namespace fanmill {
namespace {

constexpr uint64_t kSweptPageBytes = 4 << 20;
// A failed task awaits a retry if so many requests of the ventilator have not asked for its end.
constexpr uint64_t kStalledRequestsMax = 20;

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

// An unclaimed part of an open task always stays, because its result may still come.
bool HasOnlySpentOutputs(const LedgerRow& row, const BatchFold& fold, const RangeSet& ended,
                         bool with_retried) {
  if (row.envelope == nullptr) return false;
  if (row.envelope->has_output()) {
    const pb::OutputPart& part = row.envelope->output();
    return ended.Contains(part.task()) ||
           (with_retried &&
            fold.parts().Claimed(part.task(), part.chunk(), part.stream()) != nullptr);
  }
  const pb::ResultChunk& chunk = row.envelope->results();
  const auto has_ended = [&](uint64_t task) { return ended.Contains(task); };
  return (!chunk.bytes().empty() || !chunk.large().empty()) &&
         (with_retried || std::ranges::all_of(Unpack(chunk.tasks()), has_ended));
}

}  // namespace

bool OutputSweep::Begin(const Batch& batch, uint64_t bytes, Outbox& outbox) {
  if (batch.swept_below >= EndOf(batch)) return false;
  wanted_bytes_ = bytes;
  Read(batch.fold.batch(), batch.swept_below, outbox);
  return true;
}

bool OutputSweep::BeginWithFailures(const Batch& batch, uint64_t bytes_min,
                                    const LedgerScene& scene) {
  const uint64_t last = batch.fold.last_terminal_row();
  const bool with_retried = batch.stalled_requests >= kStalledRequestsMax;
  if ((last <= batch.failures_swept_through && !with_retried) || last >= EndOf(batch)) return false;
  const pb::ReleasedFact ends = batch.fold.Released();
  RangeSet ended;
  RangeSet failed;
  RangeSet::Unpack(ends.ok(), UINT64_MAX, &ended);
  RangeSet::Unpack(ends.failed(), UINT64_MAX, &failed);
  for (const auto& [begin, end] : failed.ranges()) ended.Add(begin, end);
  wanted_bytes_ = bytes_min;
  with_failures_ = {
      std::move(ended), with_retried, with_retried ? scene.durable : last, {batch.fold.batch()}};
  Read(batch.fold.batch(), 1, scene.outbox);
  return true;
}

void OutputSweep::Read(uint32_t batch, uint64_t from, Outbox& outbox) {
  batch_ = batch;
  outbox.Send(PeerId{Channel::kJournal}, JournalRead{kToken, batch, from, kSweptPageBytes});
}

SpentRows OutputSweep::OnRows(const JournalRows& page, Instant now, Outbox& outbox) {
  SpentRows spent{std::exchange(batch_, 0)};
  Batch* const batch = batches_.Find(spent.batch);
  std::optional<WithFailures> all = std::exchange(with_failures_, std::nullopt);
  if (batch == nullptr || batch->forgotten()) return spent;
  if (all.has_value()) {
    for (const JournalRow& row : page.rows) {
      const std::optional<LedgerRow> parsed = ParseRow(row, now);
      if (parsed.has_value() && row.sequence <= all->through &&
          HasOnlySpentOutputs(*parsed, batch->fold, all->ended, all->with_retried)) {
        all->spent.Add(row.sequence, parsed->bytes);
      }
    }
    if (!page.rows.empty() && page.rows.back().sequence < all->through) {
      with_failures_ = std::move(all);
      Read(spent.batch, page.rows.back().sequence + 1, outbox);
      return spent;
    }
    // A result or an end that has come meanwhile may need these rows.
    if (all->with_retried && (std::exchange(batch->stalled_requests, 0) < kStalledRequestsMax ||
                              batch->fold.terminal() > all->ended.size()))
      return spent;
    batch->failures_swept_through = all->through;
    if (all->spent.bytes >= wanted_bytes_) spent = std::move(all->spent);
    return spent;
  }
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

uint64_t OutputSweep::EndOf(const Batch& batch) const {
  return std::min(batch.used_below, reads_.FirstRowInUse(batch));
}

}  // namespace fanmill
