#include "worker/resource_pool.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <string_view>
#include <utility>

#include "lib/core/check.h"

namespace fanmill::worker {
namespace {

// Returns 0 for an item that is not avoided, and the highest rank for the worst one.
ptrdiff_t RankIn(const ResourcePool::Avoided& avoided, const std::string& name,
                 const std::string& item) {
  return avoided.end() - std::find(avoided.begin(), avoided.end(), ItemLabel(name, item));
}

bool HasAvoided(const Grant& grant, const ResourcePool::Avoided& avoided) {
  return std::ranges::any_of(grant.items, [&](const auto& list) {
    return std::ranges::any_of(
        list.second, [&](const auto& item) { return RankIn(avoided, list.first, item) > 0; });
  });
}

}  // namespace

ResourcePool::ResourcePool(uint32_t slots, const Resources& resources)
    : total_{slots, resources.memory_bytes}, slots_(slots), free_items_(resources.items) {
  for (const auto& [name, items] : free_items_) {
    total_.items[name] = static_cast<uint32_t>(items.size());
  }
  room_ = total_;
  for (uint32_t slot = slots; slot > 0; --slot) free_slots_.push_back(slot - 1);
}

uint32_t ResourcePool::TakeOneCpu() {
  FANMILL_CHECK(room_.cpus > 0);
  --room_.cpus;
  const uint32_t slot = free_slots_.back();
  free_slots_.pop_back();
  slots_[slot] = {1, 0, nullptr};
  return slot;
}

uint32_t ResourcePool::Take(uint32_t batch, const Amounts& task, uint32_t granted_cpus,
                            const Avoided& avoided) {
  FANMILL_CHECK(task.cpus > 0 && Scarce(room_, task).empty());
  const auto is_own = [&](uint32_t each) { return slots_[each].batch == batch; };
  auto known = std::ranges::find_if(free_slots_, [&](uint32_t each) {
    return is_own(each) && !HasAvoided(*slots_[each].grant, avoided);
  });
  if (known == free_slots_.end()) known = std::ranges::find_if(free_slots_, is_own);
  const bool is_known = known != free_slots_.end();
  const auto chosen = is_known ? known : std::prev(free_slots_.end());
  const uint32_t slot = *chosen;
  free_slots_.erase(chosen);
  room_.cpus -= task.cpus;
  room_.memory_bytes -= task.memory_bytes;
  Grant grant{granted_cpus, task.memory_bytes, {}};
  for (const auto& [name, count] : task.items) {
    grant.items[name] =
        TakeItems(name, count, is_known ? slots_[slot].grant.get() : nullptr, avoided);
  }
  slots_[slot] = {task.cpus, batch, std::make_shared<const Grant>(std::move(grant))};
  return slot;
}

std::vector<std::string> ResourcePool::TakeItems(const std::string& name, uint32_t count,
                                                 const Grant* earlier, const Avoided& avoided) {
  std::vector<std::string>& free = free_items_.at(name);
  if (earlier != nullptr && earlier->items.contains(name)) {
    const std::vector<std::string>& had = earlier->items.at(name);
    const std::set<std::string_view> wanted(had.begin(), had.end());
    std::ranges::stable_partition(free, [&](const auto& item) { return wanted.contains(item); });
  }
  if (!avoided.empty()) {
    std::ranges::stable_sort(free, {},
                             [&](const auto& item) { return RankIn(avoided, name, item); });
  }
  std::vector<std::string> taken(free.begin(), free.begin() + count);
  free.erase(free.begin(), free.begin() + count);
  room_.items.at(name) -= count;
  return taken;
}

void ResourcePool::Release(uint32_t slot) {
  Slot& held = slots_[slot];
  FANMILL_CHECK(held.cpus > 0);
  room_.cpus += std::exchange(held.cpus, 0);
  if (held.grant == nullptr) return free_slots_.push_back(slot);
  free_slots_.insert(free_slots_.begin(), slot);
  room_.memory_bytes += held.grant->memory_bytes;
  for (const auto& [name, items] : held.grant->items) {
    std::ranges::copy(items, std::back_inserter(free_items_.at(name)));
    room_.items.at(name) += static_cast<uint32_t>(items.size());
  }
}

void ResourcePool::CheckInvariants() const {
  Amounts sum = room_;
  size_t taken_slots = 0;
  for (const Slot& slot : slots_) {
    if (slot.cpus == 0) continue;
    ++taken_slots;
    sum.cpus += slot.cpus;
    if (slot.grant == nullptr) continue;
    sum.memory_bytes += slot.grant->memory_bytes;
    for (const auto& [name, items] : slot.grant->items) {
      sum.items[name] += static_cast<uint32_t>(items.size());
    }
  }
  FANMILL_CHECK(sum == total_, "each resource is either free or in one slot");
  FANMILL_CHECK(taken_slots + free_slots_.size() == slots_.size());
  for (const auto& [name, items] : free_items_) FANMILL_CHECK(items.size() == room_.items.at(name));
}

}  // namespace fanmill::worker
