#include "ventilator/order/earlier_batches.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "lib/core/limits.h"
#include "proto/records.pb.h"

namespace fanmill::ventilator {
namespace {

void CopyCancels(const Batch& batch, Outcomes& outcomes) {
  if (batch.life.cancelled() && batch.life.closed()) return;  // They may be far ahead of any end.
  for (const auto& [begin, end] : batch.states.cancels().failed().ranges()) {
    for (uint64_t task = begin; task < end; ++task) outcomes.MarkCancelled(task);
  }
}

void CopyEnds(const Batch& batch, Outcomes& outcomes) {
  const TaskStates& states = batch.states;
  for (uint64_t task = 0, left = states.terminal(); left > 0; ++task) {
    if (!states.IsTerminal(task)) continue;
    --left;
    if (states.IsFailed(task)) {
      outcomes.AddFailed(task);
    } else {
      outcomes.AddOk(task, task + 1);
    }
  }
}

// A closed batch has only its counts.
void CopyClosed(const Batch& batch, Outcomes& outcomes) {
  pb::BatchClosed closed;
  closed.set_ok(batch.states.ok());
  closed.set_failed(batch.states.failed());
  closed.set_cancelled_tasks(batch.states.cancelled());
  outcomes.OnClosed(closed);
}

}  // namespace

void EarlierBatches::Settle(Outbox& outbox) {
  if (!mill_.batches.empty() && mill_.batches.rbegin()->first > seen_through_) {
    for (auto at = mill_.batches.upper_bound(seen_through_); at != mill_.batches.end(); ++at) {
      const Batch& batch = *at->second;
      if (batch.gate != nullptr && !batch.life.closed()) {
        Follow(batch.spec.order().after_each(), batch.id);
      }
      seen_through_ = batch.id;
    }
  }
  if (unread_.empty() || reading_ != 0) return;
  reading_ = unread_.extract(unread_.begin()).value();
  token_ = ++mill_.last_read_token;
  outbox.Send(PeerId{Channel::kJournal}, JournalRead{token_, reading_, 1, 1});  // its first row
}

void EarlierBatches::Follow(uint32_t earlier, uint32_t follower) {
  const auto [entry, is_new] = followed_.try_emplace(earlier, earlier);
  entry->second.followers.insert(follower);
  if (!is_new) return;
  Outcomes& outcomes = entry->second.outcomes;
  Batch* batch = mill_.Find(earlier);
  if (batch == nullptr) {
    unread_.insert(earlier);
    return;
  }
  outcomes.SetNumbers(batch->spec.numbers());
  CopyCancels(*batch, outcomes);
  if (batch->life.closed()) {
    CopyClosed(*batch, outcomes);
    return AskSink(earlier, batch->stamp);
  }
  CopyEnds(*batch, outcomes);
  batch->outcomes = &outcomes;
}

void EarlierBatches::Unfollow(uint32_t earlier, uint32_t follower) {
  const auto entry = followed_.find(earlier);
  if (entry == followed_.end()) return;
  entry->second.followers.erase(follower);
  if (!entry->second.followers.empty()) return;
  if (Batch* batch = mill_.Find(earlier)) batch->outcomes = nullptr;
  followed_.erase(entry);
  pages_.erase(earlier);
  unread_.erase(earlier);
}

void EarlierBatches::OnClosed(Batch& batch, const pb::BatchClosed& closed) {
  if (batch.gate != nullptr) Unfollow(batch.spec.order().after_each(), batch.id);
  if (Outcomes* outcomes = std::exchange(batch.outcomes, nullptr)) {
    CopyCancels(batch, *outcomes);
    outcomes->OnClosed(closed);
    AskSink(batch.id, batch.stamp);
  }
}

// The manifest has the rows of an ended batch as long as the sink has its results. R135
void EarlierBatches::OnRows(const JournalRows& rows) {
  if (reading_ == 0 || rows.token != token_) return;
  const auto entry = followed_.find(std::exchange(reading_, 0));
  if (entry == followed_.end()) return;
  pb::ManifestRecord record;
  const std::string_view bytes = rows.rows.empty() ? "" : rows.rows.front().bytes.bytes;
  if (!record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
      !record.has_opened()) {
    return entry->second.outcomes.GiveUp();
  }
  entry->second.outcomes.SetNumbers(record.opened().spec().numbers());
  AskSink(entry->first, StampOfToken(record.opened()));
}

// ---- the sink -----------------------------------------------------------------------------------

void EarlierBatches::AskSink(uint32_t batch, uint64_t stamp) {
  if (followed_.at(batch).outcomes.is_final()) return;
  pages_[batch].stamp = stamp;
  mill_.facts_news = true;
}

void EarlierBatches::Ask(uint64_t sequence, pb::FactsRequest& request) {
  int asked = 0;
  for (auto& [batch, page] : pages_) {
    if (asked++ == kEndedBatchesAskedMax) return;
    page.first_request = std::min(page.first_request, sequence);
    RangeSet tasks;
    tasks.Add(page.from, kTasksPerBatchMax);
    pb::BatchFacts& facts = *request.add_batches();
    facts.set_batch(batch);
    facts.set_stamp(page.stamp);
    *facts.mutable_ask() = tasks.Pack();
  }
}

bool EarlierBatches::OnReply(const pb::FactsReply& reply) {
  if (pages_.empty()) return false;
  for (const uint32_t batch : reply.taken()) {  // R216
    if (pages_.erase(batch) > 0) followed_.at(batch).outcomes.GiveUp();
  }
  bool has_moved = false;
  for (const pb::KnownFacts& known : reply.batches()) {
    const auto page = pages_.find(known.batch());
    if (page == pages_.end() || reply.sequence() < page->second.first_request) continue;
    has_moved = has_moved || known.answered_through() > page->second.from;
    page->second.from = std::max(page->second.from, known.answered_through());
    if (Learn(known, followed_.at(known.batch()).outcomes)) pages_.erase(page);
  }
  return has_moved && !pages_.empty();
}

// The sink keeps the counts of a batch whose results it has deleted, but lists no ends.
bool EarlierBatches::Learn(const pb::KnownFacts& known, Outcomes& outcomes) {
  if (known.has_closed()) outcomes.OnClosed(known.closed());  // It limits the tasks.
  RangeSet ok;
  RangeSet failed;
  RangeSet::Unpack(known.ok(), kTasksPerBatchMax, &ok);
  RangeSet::Unpack(known.failed(), kTasksPerBatchMax, &failed);
  for (const auto& [begin, end] : ok.ranges())
    outcomes.AddOk(begin, std::min(end, outcomes.tasks()));
  for (const auto& [begin, end] : failed.ranges()) {
    for (uint64_t task = begin; task < std::min(end, outcomes.tasks()); ++task) {
      outcomes.AddFailed(task);
    }
  }
  if (known.has_closed()) outcomes.OnClosed(known.closed());
  if (known.answered_through() >= outcomes.tasks()) outcomes.GiveUp();
  return outcomes.is_final();
}

}  // namespace fanmill::ventilator
