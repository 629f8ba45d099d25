#include "worker/result_flow.h"

#include <algorithm>
#include <utility>

namespace fanmill::worker {
namespace {

constexpr Duration kBacklogAim = Seconds(1);
constexpr Duration kRateMeasuredFor = Seconds(2);
constexpr Duration kRateKeptFor = Seconds(60);  // An upload shows progress only in whole pieces.
// A busy host delays a credit by less than this.
constexpr Duration kLinkQueueMin = Millis(50);
// A longer gap between credits is an outage. The limit grows while the link stays full.
constexpr Duration kCreditGapFirst = Millis(500);
constexpr Duration kCreditGapMax = Seconds(4);

// The small results of a batch do not wait behind its large outputs.
uint64_t SmallTrack(uint32_t batch) { return uint64_t{batch} * 2; }
uint64_t LargeTrack(uint32_t batch) { return SmallTrack(batch) + 1; }
uint32_t BatchOfTrack(uint64_t track) { return static_cast<uint32_t>(track / 2); }

}  // namespace

void ResultFlow::Add(Instant now, const ResultPacket& packet, bool is_repeated, Outbox& outbox) {
  const pb::ResultChunk& results = packet.envelope->results();
  if (packet.large.empty()) {
    flow_.Add(now, {packet.envelope, {}},
              {results.chunk(), SmallTrack(results.batch()), is_repeated});
    flow_.Send(now, context_.member.identity(), outbox);
    if (!flow_.HasUnsent()) return;
  }
  Backlog& backlog = backlogs_[results.batch()];
  backlog.tasks += results.tasks().count();
  backlog.bytes += packet.SpoolBytes();
  backlog.run = Micros(static_cast<int64_t>(results.run_us(0)));
}

bool ResultFlow::WantsPart(uint32_t batch) const {
  return flow_.UnsentBytes(LargeTrack(batch)) < kPartBytes / 4;
}

// The result is sliced, so that its credit comes at once.
void ResultFlow::AddPart(Instant now, OutputTransfer::Part part) {
  for (Wire& message : part.messages) {
    const bool is_result = message.envelope->has_results();
    flow_.Add(now, std::move(message), {part.chunk, LargeTrack(part.batch), is_result});
  }
}

bool ResultFlow::OnCredit(Instant now, const pb::Credit& credit, SlotAccounts& accounts) {
  if (const std::optional<Duration> wait = TakeLinkWait(now, credit)) {
    std::map<uint32_t, uint64_t> batches;
    for (const auto& [track, bytes] : flow_.BytesByTrack(credit))
      batches[BatchOfTrack(track)] += bytes;
    for (const auto& [batch, bytes] : batches) accounts.AddLinkWait(batch, *wait, bytes);
  }
  return flow_.OnCredit(now, credit);
}

// On a full link, the credits come late, but one after the other. After an outage, they come all at
// once. Returns nullopt unless the link has delayed this credit. R270
std::optional<Duration> ResultFlow::TakeLinkWait(Instant now, const pb::Credit& credit) {
  const Instant due = flow_.DueAt(credit);
  if (due == kNever) return std::nullopt;
  const Instant before = std::exchange(moved_at_, now);
  const Duration gap = now - before;
  // A single late credit proves no queue, because a server may have waited for a CPU.
  const bool has_queued = due <= before && now >= due + kLinkQueueMin;
  if (!has_queued || credit.wait() || flow_.is_told_to_wait()) {
    queued_ = Duration{0};
    return std::nullopt;
  }
  const bool is_outage = gap > std::min(kCreditGapFirst + queued_, kCreditGapMax);
  queued_ += gap;
  return is_outage ? std::nullopt : std::optional(gap);
}

void ResultFlow::SetUploads(SlowUploads uploads) {
  std::map<uint32_t, uint64_t> room;
  for (const auto& [batch, waiting] : uploads.batches) {
    const bool was_limited = upload_room_.contains(batch);
    if (waiting.room == 0 && !was_limited) blocked_.Add(batch);
    if (waiting.room == 0 || was_limited) room[batch] = waiting.room;
  }
  has_upload_news_ = has_upload_news_ || room != upload_room_;
  upload_room_ = std::move(room);
  uploads_ = std::move(uploads);
}

bool ResultFlow::Settle(Instant now, bool is_spool_full, Outbox& outbox) {
  flow_.Send(now, context_.member.identity(), outbox);
  bool has_news = std::exchange(has_upload_news_, false);
  for (auto at = backlogs_.begin(); at != backlogs_.end();) {
    auto& [batch, backlog] = *at;
    const uint64_t waiting = WaitingBytes(batch);
    const bool is_held = IsTooLong(batch, backlog, waiting, is_spool_full);
    if (is_held != held_back_.Contains(batch)) {
      context_.Count("R251");
      has_news = backlog.is_limited = true;
      if (is_held) held_back_.Add(batch);
      if (!is_held) held_back_.Remove(batch);
    }
    const bool is_over = waiting == 0;
    has_news = has_news || (is_over && backlog.is_limited);
    at = is_over ? backlogs_.erase(at) : std::next(at);
  }
  MeasureRate(now);
  return has_news;
}

uint64_t ResultFlow::WaitingBytes(uint32_t batch) const {
  return flow_.UnsentBytes(SmallTrack(batch)) + flow_.UnsentBytes(LargeTrack(batch)) +
         outputs_.UnreadOf(batch).bytes;
}

// These bytes keep the link busy until a task that starts now has ended.
uint64_t ResultFlow::AllowedBytes(const Backlog& backlog) const {
  return flow_.window().BytesIn(kBacklogAim + backlog.run);
}

bool ResultFlow::IsTooLong(uint32_t batch, const Backlog& backlog, uint64_t waiting_bytes,
                           bool is_spool_full) const {
  const uint64_t margin = held_back_.Contains(batch) ? flow_.window().bytes() / 2 : 0;
  if (is_spool_full) return waiting_bytes + margin > flow_.window().bytes();
  const uint64_t allowed = AllowedBytes(backlog) - margin;
  if (flow_.UnsentBytes(SmallTrack(batch)) > allowed) return true;
  // A single large output does not stop the other tasks of its batch.
  return waiting_bytes > allowed && outputs_.UnreadOf(batch).results > 1;
}

void ResultFlow::MeasureRate(Instant now) {
  const uint64_t confirmed = flow_.confirmed_bytes() + uploads_.moved_bytes;
  const bool is_idle = backlogs_.empty() && uploads_.batches.empty();
  if (is_idle || flow_.is_told_to_wait() || now > After(measured_since_, kRateKeptFor)) {
    measured_since_ = kNever;
    bytes_per_s_ = 0;
    return;
  }
  if (measured_since_ != kNever) {
    const uint64_t bytes = confirmed - confirmed_before_;
    if (now < measured_since_ + kRateMeasuredFor || bytes == 0) return;
    const uint64_t newest =
        bytes * 1000 / static_cast<uint64_t>((now - measured_since_) / Millis(1));
    bytes_per_s_ = bytes_per_s_ == 0 ? newest : (bytes_per_s_ + newest) / 2;
  }
  measured_since_ = now;
  confirmed_before_ = confirmed;
}

bool ResultFlow::TakeStall(Instant now, Duration lease) {
  if (now < After(std::max(flow_.stalled_since(), replaced_at_), kStallLeases * lease))
    return false;
  replaced_at_ = now;
  return true;
}

void ResultFlow::Describe(Instant now, pb::ResultFlow& report) const {
  report.set_bytes_per_s(bytes_per_s_);
  report.set_stalled_us(
      static_cast<uint64_t>((now - std::min(now, flow_.stalled_since())).count()));
  std::map<uint32_t, pb::Backlog> entries;
  for (const auto& [batch, backlog] : backlogs_) {
    pb::Backlog& entry = entries[batch];
    entry.set_bytes(WaitingBytes(batch));
    if (!backlog.is_limited) continue;
    const uint64_t fitting = AllowedBytes(backlog) / (backlog.bytes / backlog.tasks + 1);
    entry.set_tasks_max(
        held_back_.Contains(batch) ? 0 : std::max<uint64_t>(fitting, context_.options.slots));
  }
  for (const auto& [batch, waiting] : uploads_.batches)
    entries[batch].set_bytes(entries[batch].bytes() + waiting.bytes);
  for (const auto& [batch, room] : upload_room_) {
    pb::Backlog& entry = entries[batch];
    entry.set_tasks_max(entry.has_tasks_max() ? std::min(entry.tasks_max(), room) : room);
  }
  for (const auto& [batch, entry] : entries) (*report.add_backlogs() = entry).set_batch(batch);
}

}  // namespace fanmill::worker
