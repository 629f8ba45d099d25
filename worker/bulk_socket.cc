#include "worker/bulk_socket.h"

#include <algorithm>
#include <utility>

#include "lib/core/bulk_results.h"

namespace fanmill::worker {
namespace {

// A full socket gets room again after 16 MiB have left, which takes 33 s at 4 Mbit/s.
constexpr int kBulkPatienceLeases = 12;
constexpr int kBulkDoublingsMax = 5;

}  // namespace

void BulkSocket::SetSink(const std::string& endpoint, Outbox& outbox) {
  endpoint_ = endpoint;
  replacements_ = 0;
  if (is_open_) Connect(outbox);
}

void BulkSocket::Open(Outbox& outbox) {
  if (!std::exchange(is_open_, true)) Connect(outbox);
}

void BulkSocket::Send(uint64_t chunk, std::vector<Wire> messages, Outbox& outbox) {
  Open(outbox);
  last_chunk_ = chunk;
  last_ = std::move(messages);
  refused_ = 0;
  has_moved_ = true;
  for (const Wire& message : last_) outbox.Send(kBulkResults, message);
}

bool BulkSocket::OnFull(Instant now, Outbox& outbox) {
  if (std::exchange(has_moved_, false)) dead_at_ = kNever;
  Doubt(now, outbox);
  if (refused_ == last_.size()) return false;
  ++refused_;
  retry_at_ = now + context_.options.retry_after;
  return true;
}

bool BulkSocket::Flush(Instant now, Outbox& outbox) {
  if (retry_at_ != kNever && now < retry_at_) return false;
  retry_at_ = kNever;
  for (; refused_ > 0; --refused_) outbox.Send(kBulkResults, last_[last_.size() - refused_]);
  return true;
}

// Without credits, a dead socket looks like a slow one, and a new socket loses the parts that wait
// in the old one. The patience therefore doubles, until it suffices for a slow link.
void BulkSocket::Doubt(Instant now, Outbox& outbox) {
  const int leases = kBulkPatienceLeases << std::min(replacements_, kBulkDoublingsMax);
  if (dead_at_ == kNever) dead_at_ = now + context_.options.lease * leases;
  if (now < dead_at_) return;
  context_.Count("bulk_socket_replaced");
  ++replacements_;
  Connect(outbox);
}

void BulkSocket::Forget(uint64_t chunk) {
  dead_at_ = kNever;
  if (last_chunk_ != chunk) return;
  last_.clear();
  refused_ = 0;
}

void BulkSocket::Connect(Outbox& outbox) {
  dead_at_ = kNever;
  if (!endpoint_.empty()) outbox.Send(PeerId{Channel::kNet}, ConnectBulkResults(endpoint_));
}

}  // namespace fanmill::worker
