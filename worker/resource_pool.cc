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
    : total_{slots, resources.memory_bytes},
      slots_(slots),
      free_items_(resources.items),
      cpus_(slots) {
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

uint32_t ResourcePool::Take(uint32_t batch, const Demand& task, const Avoided& avoided) {
  const Amounts& amounts = task.amounts;
  FANMILL_CHECK(amounts.cpus > 0 && amounts.cpus <= room_.cpus &&
                amounts.memory_bytes <= room_.memory_bytes);
  const Team* const team = task.team != 0 ? &JoinTeam(batch, task, avoided) : nullptr;
  const uint32_t slot = TakeSlot(batch, team, avoided);
  const Grant* const earlier = slots_[slot].batch == batch ? slots_[slot].grant.get() : nullptr;
  room_.cpus -= amounts.cpus;
  room_.memory_bytes -= amounts.memory_bytes;
  Grant grant{task.granted_cpus, amounts.memory_bytes, {}, task.share};
  for (const auto& [name, count] : amounts.items) {
    const bool is_shared = team != nullptr && name == task.share.resource;
    grant.items[name] = is_shared ? team->items : TakeItems(name, count, earlier, avoided);
  }
  if (task.pins)  // R243
    grant.pinned = task.is_tool ? cpus_.TakeForTool(slot, amounts.cpus) : cpus_.Take(amounts.cpus);
  slots_[slot] = {amounts.cpus, batch, std::make_shared<const Grant>(std::move(grant)), task.team};
  return slot;
}

const ResourcePool::Team& ResourcePool::JoinTeam(uint32_t batch, const Demand& task,
                                                 const Avoided& avoided) {  // R242
  const size_t index = FindTeam(task.team, task.share);
  if (index == teams_.size()) {
    const Grant* const earlier = LastGrantFor(batch, task, avoided);
    teams_.push_back({task.team, task.share, TakeItems(task.share.resource, 1, earlier, avoided)});
  }
  Team& team = teams_[index];
  FANMILL_CHECK(team.members < task.share.tasks);
  ++team.members;
  return team;
}

// A member may arrive just after its team has ended here, and the ventilator then expects the same
// item. Otherwise the team prefers an item on which a tool of the batch may wait.
const Grant* ResourcePool::LastGrantFor(uint32_t batch, const Demand& task,
                                        const Avoided& avoided) const {
  const std::string& name = task.share.resource;
  const Grant* of_batch = nullptr;
  for (const uint32_t each : free_slots_) {
    const Slot& slot = slots_[each];
    if (slot.team == 0 || slot.grant->share != task.share) continue;
    const std::string& item = slot.grant->items.at(name).front();
    if (std::ranges::count(free_items_.at(name), item) == 0 || RankIn(avoided, name, item) > 0)
      continue;
    if (slot.team == task.team) return slot.grant.get();
    if (of_batch == nullptr && slot.batch == batch) of_batch = slot.grant.get();
  }
  return of_batch;
}

uint32_t ResourcePool::TakeSlot(uint32_t batch, const Team* team, const Avoided& avoided) {
  const auto is_own = [&](uint32_t each) { return slots_[each].batch == batch; };
  auto chosen = std::ranges::find_if(free_slots_, [&](uint32_t each) {
    if (!is_own(each)) return false;
    const Grant& earlier = *slots_[each].grant;
    if (team == nullptr) return !HasAvoided(earlier, avoided);
    return earlier.share == team->share && earlier.items.at(team->share.resource) == team->items;
  });
  // A member spares the slots whose tools wait on the items of other teams.
  if (chosen == free_slots_.end() && team == nullptr)
    chosen = std::ranges::find_if(free_slots_, is_own);
  if (chosen == free_slots_.end()) --chosen;
  const uint32_t slot = *chosen;
  free_slots_.erase(chosen);
  return slot;
}

std::vector<std::string> ResourcePool::TakeItems(const std::string& name, uint32_t count,
                                                 const Grant* earlier, const Avoided& avoided) {
  std::vector<std::string>& free = free_items_.at(name);
  FANMILL_CHECK(count <= free.size());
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
  cpus_.Release(held.grant->pinned);
  for (const auto& [name, items] : held.grant->items) {
    if (name == held.grant->share.resource && !LeaveTeam(held)) continue;
    std::ranges::copy(items, std::back_inserter(free_items_.at(name)));
    room_.items.at(name) += static_cast<uint32_t>(items.size());
  }
}

bool ResourcePool::LeaveTeam(const Slot& slot) {
  const size_t team = FindTeam(slot.team, slot.grant->share);
  if (--teams_.at(team).members > 0) return false;
  teams_.erase(teams_.begin() + static_cast<ptrdiff_t>(team));
  return true;
}

uint32_t ResourcePool::MembersOf(const Demand& task) const {
  const size_t team = FindTeam(task.team, task.share);
  return team < teams_.size() ? teams_[team].members : 0;
}

size_t ResourcePool::FindTeam(uint64_t number, const ItemShare& share) const {
  const auto found = std::ranges::find_if(
      teams_, [&](const Team& team) { return team.number == number && team.share == share; });
  return static_cast<size_t>(found - teams_.begin());
}

void ResourcePool::CheckInvariants() const {
  Amounts sum = room_;
  size_t taken_slots = 0;
  size_t pinned = 0;
  std::vector<uint32_t> members(teams_.size());
  for (const Slot& slot : slots_) {
    if (slot.cpus == 0) continue;
    ++taken_slots;
    sum.cpus += slot.cpus;
    if (slot.grant == nullptr) continue;
    sum.memory_bytes += slot.grant->memory_bytes;
    pinned += slot.grant->pinned.size();
    if (slot.team != 0) ++members.at(FindTeam(slot.team, slot.grant->share));
    for (const auto& [name, items] : slot.grant->items) {
      if (name != slot.grant->share.resource)
        sum.items[name] += static_cast<uint32_t>(items.size());
    }
  }
  for (const Team& team : teams_)
    sum.items[team.share.resource] += static_cast<uint32_t>(team.items.size());
  FANMILL_CHECK(sum == total_, "each resource is either free, or in one slot or team");
  FANMILL_CHECK(std::ranges::equal(members, teams_, {}, {}, &Team::members));
  FANMILL_CHECK(pinned == cpus_.Load());
  FANMILL_CHECK(taken_slots + free_slots_.size() == slots_.size());
  for (const auto& [name, items] : free_items_) FANMILL_CHECK(items.size() == room_.items.at(name));
}

}  // namespace fanmill::worker
