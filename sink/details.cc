// The details of batches: the reply to a client, and how many of them the sink keeps.
#include <ranges>
#include <utility>

#include "sink/ledger.h"

namespace fanmill {

// R143. The reply needs no row, so a read of the same connection goes on.
void Ledger::OnDetails(Instant now, PeerId from, const pb::ReadRequest& request, Outbox& outbox) {
  Count("R143");
  const uint32_t number = request.details().batch();
  pb::Envelope envelope = NewEnvelope(member_.identity());
  pb::ReadReply& reply = *envelope.mutable_read_reply();
  reply.set_batch(number);
  reply.set_request(request.request());
  if (const Batch* batch = batches_.Find(number)) {
    const BatchFold& fold = batch->fold;
    pb::BatchDetails details = fold.details().Read(request.details().extent(), fold.ok().count());
    *details.mutable_summary() = fold.Summary(now);
    reply.set_details(details.SerializeAsString());
  } else {
    reply.set_error(NoSuchBatch(number));
    reply.set_error_kind(pb::UNKNOWN_BATCH);
  }
  outbox.Send(PeerId{Channel::kFacts, from.id}, std::move(envelope));
}

// R142. A pass over all ended batches is slow, so it waits for an eighth of the limit.
void Ledger::LimitDetails(const Batch& ended) {
  new_details_bytes_ += ended.fold.details().closed_bytes();
  if (new_details_bytes_ <= options_.details_bytes / 8) return;
  new_details_bytes_ = 0;
  uint64_t newer_bytes = 0;
  for (const uint32_t number : deletions_.ended() | std::views::reverse) {
    Batch* const batch = batches_.Find(number);
    if (batch == nullptr) continue;
    const uint64_t bytes = batch->fold.details().closed_bytes();
    if (newer_bytes >= options_.details_bytes && bytes > 0) batch->fold.ShedDetails();
    newer_bytes += bytes;
  }
}

}  // namespace fanmill
