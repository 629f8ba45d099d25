#include "lib/client/known_batches.h"

#include <algorithm>

namespace fanmill::client {
namespace {

void AddKnown(const BatchStamps& stamps, pb::OpenBatch& open) {
  open.set_known_through(stamps.highest());
  open.clear_earlier();
  const auto add = [&](uint32_t batch) {
    if (stamps.Of(batch) == 0) return;
    pb::KnownBatch& earlier = *open.add_earlier();
    earlier.set_batch(batch);
    earlier.set_stamp(stamps.Of(batch));
  };
  const pb::Order& order = open.spec().order();
  for (const uint32_t batch : order.after()) add(batch);
  for (const uint32_t batch : order.after_any()) add(batch);
  add(order.after_each());
  add(open.spec().retry_of());
}

}  // namespace

bool KnownBatches::Learn(uint32_t batch, uint64_t stamp) {
  const std::lock_guard lock(mutex_);
  if (stamps_.Learn(batch, stamp)) return true;
  lost_.Add(batch);
  return false;
}

uint64_t KnownBatches::StampOf(uint32_t batch) const {
  const std::lock_guard lock(mutex_);
  return stamps_.Of(batch);
}

bool KnownBatches::OnRequest(pb::Envelope& request) const {
  const std::lock_guard lock(mutex_);
  if (request.has_open_batch()) AddKnown(stamps_, *request.mutable_open_batch());
  const uint32_t batch = StampedBatch(request);
  request.set_stamp(stamps_.Of(batch));
  return !lost_.Contains(batch);
}

bool KnownBatches::OnReply(const pb::Envelope& reply) {
  const uint32_t batch = StampedBatch(reply);
  if (reply.has_refused() && batch != 0) {
    if (reply.stamp() == StampOf(batch)) MarkLost(batch);
    return false;
  }
  if (reply.appended().sealed()) {
    LearnSeal(reply.appended().batch(), {reply.appended().tasks(), true});
  }
  // A repeated OpenBatch would get the same reply for ever. The first append fails instead.
  return Learn(batch, reply.stamp()) || reply.has_batch_opened();
}

void KnownBatches::LearnSeal(uint32_t batch, Seal seal) {
  const std::lock_guard lock(mutex_);
  if (stamps_.Of(batch) == 0) return;  // A repeated seal could then reach another batch.
  Seal& known = sealed_.try_emplace(batch, seal).first->second;
  known = {std::min(known.tasks, seal.tasks), known.is_own || seal.is_own, known.known_since};
  if (sealed_.size() > BatchStamps::kBatchesMax) sealed_.erase(sealed_.begin());
}

std::optional<KnownBatches::Seal> KnownBatches::SealOf(uint32_t batch) const {
  const std::lock_guard lock(mutex_);
  const auto found = sealed_.find(batch);
  return found == sealed_.end() ? std::nullopt : std::optional(found->second);
}

void KnownBatches::MarkLost(uint32_t batch) {
  const std::lock_guard lock(mutex_);
  lost_.Add(batch);
}

bool KnownBatches::IsLost(uint32_t batch) const {
  const std::lock_guard lock(mutex_);
  return lost_.Contains(batch);
}

void KnownBatches::Clear() {
  const std::lock_guard lock(mutex_);
  stamps_ = {};
  sealed_.clear();
  lost_.Clear();
}

void KnownBatches::LearnPort(const std::string& controller, Channel channel,
                             const std::string& port) {
  const std::lock_guard lock(mutex_);
  ports_[{controller, channel}] = port;
}

std::string KnownBatches::PortOf(const std::string& controller, Channel channel) const {
  const std::lock_guard lock(mutex_);
  const auto found = ports_.find({controller, channel});
  return found == ports_.end() ? std::string() : found->second;
}

}  // namespace fanmill::client
