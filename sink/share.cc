#include "sink/share.h"

#include <string_view>

namespace fanmill {
namespace {

constexpr uint64_t kLastSharePart = 20;
constexpr size_t kCountedInputsMax = 10'000;

}  // namespace

void LastShare::Count(const Batches& batches, uint64_t space) {
  std::map<std::string_view, uint64_t> used;
  for (const auto& [number, batch] : batches.all()) {
    // A large batch must not gain the share by displacing all results of the others.
    if (batch.owner.empty() || (batch.forgotten() && !batch.was_displaced)) continue;
    used[batch.owner] += batch.forgotten() ? 0 : batch.AllBytes();
  }
  bytes_ = used.size() > 1 ? space / kLastSharePart : 0;
  largest_owner_.clear();
  uint64_t most = bytes_;
  for (const auto& [owner, bytes] : used) {
    if (bytes <= most) continue;
    most = bytes;
    largest_owner_ = owner;
  }
}

void LastShare::OnInputs(uint32_t batch, uint64_t bytes) {
  inputs_[batch] += bytes;
  if (inputs_.size() > kCountedInputsMax) inputs_.erase(inputs_.begin());
}

bool LastShare::Excludes(const Batch& batch, uint64_t more) const {
  if (bytes_ == 0) return false;
  return batch.AllBytes() + std::max(more, batch.refused_bytes) > SmallBytes() ||
         (!largest_owner_.empty() && batch.owner == largest_owner_);
}

bool LastShare::ExcludesInputs(uint32_t batch, uint64_t more) const {
  const auto sent = inputs_.find(batch);
  return bytes_ > 0 && more + (sent == inputs_.end() ? 0 : sent->second) > SmallBytes();
}

}  // namespace fanmill
