#include "worker/exec/grant_holders.h"

#include <algorithm>
#include <utility>

#include "worker/exec/grant.h"

namespace fanmill {
namespace {

bool ShareAnItem(const Grant& a, const Grant& b) {
  return std::ranges::any_of(a.items, [&b](const auto& entry) {
    const auto other = b.items.find(entry.first);
    return other != b.items.end() &&
           std::ranges::find_first_of(entry.second, other->second) != entry.second.end();
  });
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

// Returns true if no process holds an item of the grant.
bool GrantHolders::FreeItems(const Grant& grant) {
  bool is_free = true;
  for (const auto& [id, holder] : holders_) {
    if (!ShareAnItem(*holder->grant_, grant)) continue;
    is_free = false;
    EndIfIdle(*holder);
  }
  return is_free;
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
