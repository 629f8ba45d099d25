#include "sink/owners.h"

#include "lib/core/range_set.h"

namespace fanmill {

void MissingOwners::AddIfMissing(const Batch& batch) {
  if (!batch.owner.empty() || !batch.fold.closed() || batch.forgotten()) return;
  missing_.insert(batch.fold.batch());
  // An older controller never replies.
  if (missing_.size() > batches_.all().size()) missing_.erase(missing_.begin());
}

void MissingOwners::Ask(pb::Heartbeat& heartbeat) const {
  RangeSet asked;
  for (auto at = missing_.rbegin(); at != missing_.rend() && asked.size() < kOwnersAskedMax; ++at) {
    asked.Add(*at);
  }
  if (!asked.empty()) *heartbeat.mutable_ownerless() = asked.Pack();
}

bool MissingOwners::OnReply(const pb::HeartbeatReply& reply) {
  const size_t before = missing_.size();
  for (const pb::NamedBatches& owned : reply.owners()) {
    RangeSet numbers;
    RangeSet::Unpack(owned.batches(), UINT64_MAX, &numbers);
    for (const auto& [begin, end] : numbers.ranges()) {
      for (auto at = missing_.lower_bound(begin); at != missing_.end() && *at < end;
           at = missing_.erase(at)) {
        if (Batch* const batch = batches_.Find(static_cast<uint32_t>(*at)))
          batch->TakeOwner(owned.name());
      }
    }
  }
  return missing_.size() < before && !missing_.empty();
}

}  // namespace fanmill
