#include "sink/details.h"

#include <ranges>
#include <utility>

#include "sink/sender.h"

namespace fanmill {

void SendSummary(PeerId from, const pb::SummaryRequest& request, const LedgerScene& scene) {
  pb::Envelope envelope = NewEnvelope(scene.self);
  pb::BatchSummary& summary = *envelope.mutable_summary_reply()->mutable_summary();
  if (const Batch* batch = scene.batches.Find(request.batch())) {
    summary = batch->fold.Summary(scene.now);
    if (request.wants_ends()) batch->fold.AddEnds(summary);
  } else {
    summary.set_batch(request.batch());
  }
  scene.outbox.Send(PeerId{Channel::kFacts, from.id}, std::move(envelope));
}

// R143. The reply needs no row, so a read of the same connection goes on.
void SendDetails(PeerId from, const Wire& wire, const LedgerScene& scene) {
  const pb::ReadRequest& request = wire.envelope->read_request();
  scene.Count("R143");
  const uint32_t number = request.details().batch();
  pb::Envelope envelope = NewEnvelope(scene.self);
  pb::ReadReply& reply = *envelope.mutable_read_reply();
  reply.set_batch(number);
  reply.set_request(request.request());
  if (const Batch* batch = scene.batches.Find(number)) {
    const BatchFold& fold = batch->fold;
    pb::BatchDetails details = fold.details().Read(request.details().extent(), fold.ok().count());
    *details.mutable_summary() = fold.Summary(scene.now);
    if (!Sender::Of(wire).MayRead(*batch, scene.batches)) {
      for (pb::FailureGroup& group : *details.mutable_failures()) group.clear_line();
    }
    reply.set_details(details.SerializeAsString());
  } else {
    reply.set_error(NoSuchBatch(number));
    reply.set_error_kind(pb::UNKNOWN_BATCH);
  }
  scene.outbox.Send(PeerId{Channel::kFacts, from.id}, std::move(envelope));
}

// R142. A pass over all ended batches is slow, so it waits for an eighth of the limit.
void DetailsLimit::OnClosed(const Batch& ended) {
  new_bytes_ += ended.fold.details().closed_bytes();
  if (new_bytes_ <= bytes_max_ / 8) return;
  new_bytes_ = 0;
  uint64_t newer_bytes = 0;
  for (const uint32_t number : deletions_.ended() | std::views::reverse) {
    Batch* const batch = batches_.Find(number);
    if (batch == nullptr) continue;
    const uint64_t bytes = batch->fold.details().closed_bytes();
    if (newer_bytes >= bytes_max_ && bytes > 0) batch->fold.ShedDetails();
    newer_bytes += bytes;
  }
}

}  // namespace fanmill
