#include "worker/exec/grant_holders.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "worker/exec/grant.h"

namespace fanmill {
namespace {

enum class Overlap { kNone, kShare, kConflict };

Overlap OverlapOf(const Grant& a, const Grant& b) {
  Overlap overlap = Overlap::kNone;
  for (const auto& [resource, items] : a.items) {
    const auto other = b.items.find(resource);
    if (other == b.items.end() || std::ranges::find_first_of(items, other->second) == items.end())
      continue;
    if (resource != a.share.resource || a.share != b.share) return Overlap::kConflict;
    overlap = Overlap::kShare;
  }
  return overlap;
}

}  // namespace

GrantHolder::GrantHolder(GrantHolders& all, uint64_t id, uint32_t slot,
                         std::shared_ptr<const Grant> grant, Kind kind)
    : all_(all), id_(id), slot_(slot), grant_(std::move(grant)), kind_(kind) {}

GrantHolder::~GrantHolder() { all_.Remove(*this); }

bool GrantHolders::MakeRoom(const Grant& grant) {
  if (grant.memory_bytes != 0 && !watch_.Start()) return false;
  if (tools_ == 0) return true;  // The session keeps the grants of running tasks apart.
  const bool has_items = FreeItems(grant);
  return (grant.memory_bytes == 0 || FreeMemory(grant.memory_bytes)) && has_items;
}

std::unique_ptr<GrantHolder> GrantHolders::Add(uint32_t slot, const Child& child,
                                               const std::shared_ptr<const Grant>& grant,
                                               GrantHolder::Kind kind) {
  if (!HasMemoryOrItems(grant)) return nullptr;
  const uint64_t id = next_id_++;
  auto holder = std::make_unique<GrantHolder>(*this, id, slot, grant, kind);
  holders_.emplace(id, holder.get());
  if (kind == GrantHolder::kTool) ++tools_;
  if (grant->memory_bytes != 0) watch_.Add(id, child, grant->memory_bytes);
  return holder;
}

void GrantHolders::OnEvent() {
  for (const MemoryWatch::Peak& peak : watch_.Take()) {
    const auto found = holders_.find(peak.id);
    if (found == holders_.end()) continue;
    found->second->peak_kib_ = peak.kib;
    if (found->second->UsesTooMuch()) slots_to_stop_.insert(found->second->slot_);
  }
}

std::optional<uint32_t> GrantHolders::TakeSlotToStop() {
  if (slots_to_stop_.empty()) return std::nullopt;
  return slots_to_stop_.extract(slots_to_stop_.begin()).value();
}

// Returns true if no process holds an item of the grant, except for fewer than N processes with the
// same share. It ends no more of those than necessary. R242
bool GrantHolders::FreeItems(const Grant& grant) {
  bool is_free = true;
  std::vector<GrantHolder*> sharing;
  for (const auto& [id, holder] : holders_) {
    const Overlap overlap = OverlapOf(*holder->grant_, grant);
    if (overlap == Overlap::kShare) sharing.push_back(holder);
    if (overlap != Overlap::kConflict) continue;
    is_free = false;
    EndIfIdle(*holder);
  }
  if (sharing.empty() || sharing.size() < grant.share.tasks) return is_free;
  // The item has exactly N processes, so the end of one is enough.
  if (std::ranges::any_of(sharing, &GrantHolder::must_end_)) return false;
  const auto idle = std::ranges::find_if(sharing, &GrantHolder::is_idle_);
  if (idle != sharing.end()) EndIfIdle(**idle);
  return false;
}

// Returns true if the memory is free, or if no idle tool can free more. The tools that stay need
// not start again for their next tasks, so it ends no more of them than necessary.
bool GrantHolders::FreeMemory(uint64_t bytes) {
  uint64_t held = bytes;
  uint64_t leaving = 0;
  for (const auto& [id, holder] : holders_) {
    held += holder->grant_->memory_bytes;
    if (holder->must_end_) leaving += holder->grant_->memory_bytes;
  }
  for (const auto& [id, holder] : holders_) {
    if (held - leaving <= memory_bytes_) break;
    if (holder->must_end_ || holder->grant_->memory_bytes == 0) continue;
    EndIfIdle(*holder);
    if (holder->must_end_) leaving += holder->grant_->memory_bytes;
  }
  return held <= memory_bytes_ || leaving == 0;
}

void GrantHolders::EndIfIdle(GrantHolder& holder) {
  if (!holder.is_idle_ || std::exchange(holder.must_end_, true)) return;
  slots_to_stop_.insert(holder.slot_);
}

void GrantHolders::Remove(const GrantHolder& holder) {
  holders_.erase(holder.id_);
  if (holder.kind_ == GrantHolder::kTool) --tools_;
  if (holder.grant_->memory_bytes != 0) watch_.Remove(holder.id_);
}

}  // namespace fanmill
