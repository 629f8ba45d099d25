#include "worker/slot_schedule.h"

#include <algorithm>
#include <string_view>

#include "lib/core/check.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"

namespace fanmill::worker {
namespace {

constexpr uint32_t kBiteGrowth = 8;
constexpr uint32_t kCrumbs = 8;  // parts of a bite, that are not worth a message of their own
constexpr uint64_t kSharesPerSlot = 2;  // in which a slot takes what waits, if there are others
// Of tasks that take longer than a part of a bite so many go together, up to as many bites: between
// two of them a slot would stand still for as long as a message takes to and fro.
constexpr double kFew = 4;
constexpr double kForgetting = 0.875;  // what is left of an earlier peak after each bite
constexpr Duration kStallEveryMax = Seconds(1);

bool MayBeLate(const std::optional<Bite>& bite) {
  return bite.has_value() && bite->end - bite->next > 1 && bite->late_at != kNever;
}

Demand DemandOf(const pb::TaskChunk& chunk, const pb::Spec& spec) {
  Demand demand{.amounts = NeedsOf(spec).amounts,
                .granted_cpus = spec.needs().cpus(),
                .pins = spec.needs().pin(),
                .is_tool = IsTool(spec.handler())};
  if (chunk.memory_bytes() != 0) demand.amounts.memory_bytes = chunk.memory_bytes();  // R167
  if (!demand.amounts.shared.empty()) {                                               // R242
    demand.share = {demand.amounts.shared, demand.amounts.shares, spec.owner()};
    demand.team = chunk.team() != 0 ? chunk.team() : chunk.chunk();
  }
  return demand;
}

// The free resources, without those that older chunks wait for.
class UnreservedRoom {
 public:
  explicit UnreservedRoom(const ResourcePool& pool) : pool_(pool) {}

  // Returns the resource that the task lacks, as Scarce does.
  std::string ScarceFor(const Demand& task) const {
    const Amounts& room = rest_.has_value() ? *rest_ : pool_.room();
    const uint32_t members = pool_.MembersOf(task);
    if (members == 0) return std::string(Scarce(room, task.amounts));
    // A team that always gets new members would never free its item. R242
    if (members >= task.share.tasks || std::ranges::count(awaited_, task.share.resource) > 0)
      return task.share.resource;
    Amounts others = task.amounts;
    others.items.erase(task.share.resource);
    return std::string(Scarce(room, others));
  }

  // Keeps resources for a task that lacks `scarce`. The task collects its items first, then its
  // memory, then its CPUs. So it leaves the CPUs to other tasks while it waits for an item.
  void Reserve(const Demand& task, std::string_view scarce) {
    Amounts& room = rest_.has_value() ? *rest_ : rest_.emplace(pool_.room());
    for (const auto& [name, count] : task.amounts.items) {
      if (name == task.share.resource && pool_.MembersOf(task) > 0) continue;
      uint32_t& free = room.items[name];
      if (free < count && std::ranges::count(awaited_, name) == 0) awaited_.push_back(name);
      free -= std::min(free, count);
    }
    if (scarce == kScarceMemory) room.memory_bytes = 0;
  }

 private:
  const ResourcePool& pool_;
  std::optional<Amounts> rest_;       // nullopt: nothing is reserved
  std::vector<std::string> awaited_;  // An older chunk lacks a free item of these resources.
};

}  // namespace

SlotSchedule::SlotSchedule(uint32_t slots, const Resources& resources, Duration bite,
                           Duration start_gap)
    : bite_(bite), start_gap_(start_gap), bites_(slots), pool_(slots, resources) {}

bool SlotSchedule::Enqueue(const HeldChunk& chunk, const pb::Spec& spec) {
  if (chunk.waiting() == 0) return true;
  std::optional<Demand> demand;
  if (NeedsGrant(spec.needs())) {
    demand = DemandOf(chunk.source->chunk(), spec);
    if (!Scarce(pool_.total(), demand->amounts).empty()) return false;
  }
  // Each of these tasks needs its own preparation. R181
  const bool is_staged = !chunk.source->chunk().attachment().empty() ||
                         ((spec.has_files() || spec.has_software()) && !IsTool(spec.handler())) ||
                         (spec.is_confined() && spec.handler() == "exec");
  // A tool that is stopped may have begun any task that it has. R151
  queue_.emplace(chunk.id(), Queued{std::move(demand), is_staged || spec.no_rerun()});
  return true;
}

std::optional<SlotSchedule::Start> SlotSchedule::Next(Instant now, HeldChunks& held,
                                                      bool begun_only, const RangeSet& held_back) {
  lacking_.clear();
  if (idle() == 0 || now < next_start_) return std::nullopt;
  const auto [entry, chunk] = FirstStartable(held, begun_only, held_back);
  if (chunk == nullptr) return std::nullopt;
  const std::optional<Demand>& demand = entry->second.demand;
  const uint32_t cpus = demand.has_value() ? demand->amounts.cpus : 1;
  const uint32_t slot = demand.has_value()
                            ? pool_.Take(chunk->batch(), *demand, chunk->source->chunk().avoided())
                            : pool_.TakeOneCpu();
  const bool one_by_one = start_gap_ > Duration{0};
  const uint64_t waiting = held.WaitingOf(chunk->batch());
  const auto [begin, end] =
      chunk->Take(one_by_one || entry->second.goes_alone ? 1 : BiteSize(chunk->batch(), waiting));
  if (one_by_one) next_start_ = After(now, start_gap_);
  if (chunk->waiting() == 0) queue_.erase(entry);
  const bool retry = chunk->source->tasks.attempt(begin) > 1;
  ++running_;
  bites_[slot] = Bite{chunk->id(), chunk->batch(), begin, end, retry, now, now + kLateAfter};
  return Start{slot, *bites_[slot], cpus, pool_.GrantOf(slot)};
}

Instant SlotSchedule::NextStart(Instant now) const {
  return now < next_start_ && idle() > 0 && !queue_.empty() ? next_start_ : kNever;
}

std::pair<SlotSchedule::Queue::iterator, HeldChunk*> SlotSchedule::FirstStartable(
    HeldChunks& held, bool begun_only, const RangeSet& held_back) {
  UnreservedRoom room(pool_);
  for (auto next = queue_.begin(); next != queue_.end();) {
    const auto entry = next++;
    HeldChunk* const chunk = held.Find(entry->first);
    if (chunk == nullptr || chunk->waiting() == 0) {
      queue_.erase(entry);  // dropped, or given back
      continue;
    }
    if (begun_only && !chunk->begun()) continue;
    if (paused_.Contains(chunk->batch()) || held_back.Contains(chunk->batch())) continue;
    if (!entry->second.demand.has_value()) return {entry, chunk};
    const Demand& task = *entry->second.demand;
    const std::string scarce = room.ScarceFor(task);
    if (scarce.empty()) return {entry, chunk};
    if (lacking_.empty() || scarce == kScarceCpus) lacking_ = scarce;
    if (scarce == kScarceCpus) break;  // It keeps all idle slots.
    room.Reserve(task, scarce);
  }
  return {queue_.end(), nullptr};
}

uint32_t SlotSchedule::BiteSize(uint32_t batch, uint64_t waiting) {
  const Learned& learned = learned_[batch];
  if (!learned.known || learned.takes_one) return 1;
  const double fits = static_cast<double>(bite_.count()) / std::max(learned.cost_us, 0.001);
  const double wanted = std::min(kFew * fits, std::max(kFew, fits));
  const auto size = static_cast<uint32_t>(std::clamp<double>(wanted, 1, learned.bite_max));
  // The last of what waits the slots share, in ever smaller bites, but not down to crumbs.
  const uint64_t shares = slots() == 1 ? 1 : kSharesPerSlot * slots();
  const uint64_t share = (waiting + shares - 1) / shares;
  return static_cast<uint32_t>(std::min<uint64_t>(size, std::max<uint64_t>(share, size / kCrumbs)));
}

const Bite* SlotSchedule::InSlot(uint32_t slot) const {
  return slot < bites_.size() && bites_[slot].has_value() ? &*bites_[slot] : nullptr;
}

void SlotSchedule::Ran(Instant now, uint32_t slot, uint32_t ended, Duration run) {
  FANMILL_CHECK(InSlot(slot) != nullptr);
  Bite& bite = *bites_[slot];
  FANMILL_CHECK(ended <= bite.end - bite.next);
  bite.next += ended;
  if (ended == 0) return;
  bite.since = now;
  Learned& learned = learned_[bite.batch];
  const double cost_us = static_cast<double>(run.count()) / ended;
  learned.cost_us = std::max(cost_us, learned.known ? learned.cost_us * kForgetting : 0.0);
  learned.known = true;
  learned.bite_max = std::max(learned.bite_max, std::min(ended * kBiteGrowth, kTasksPerChunkMax));
}

void SlotSchedule::Returned(Instant now, uint32_t slot, uint32_t stopped, uint32_t unbegun) {
  FANMILL_CHECK(InSlot(slot) != nullptr);
  Bite& bite = *bites_[slot];
  FANMILL_CHECK(stopped + unbegun <= bite.end - bite.next);
  bite.next += stopped;
  bite.end -= unbegun;
  if (stopped > 0) bite.since = now;
}

void SlotSchedule::Free(uint32_t slot) {
  FANMILL_CHECK(InSlot(slot) != nullptr && bites_[slot]->next == bites_[slot]->end,
                "an idle slot must have reported all its tasks");
  bites_[slot].reset();
  pool_.Release(slot);
  --running_;
}

std::vector<uint32_t> SlotSchedule::TakeLateSlots(Instant now, uint32_t batch) {
  std::vector<uint32_t> late;
  for (uint32_t slot = 0; slot < slots(); ++slot) {
    std::optional<Bite>& bite = bites_[slot];
    if (!MayBeLate(bite) || now < bite->late_at || (batch != 0 && bite->batch != batch)) continue;
    bite->late_at = kNever;
    // The tasks must not come back as one bite.
    double& cost_us = learned_[bite->batch].cost_us;
    cost_us = std::max(cost_us, static_cast<double>(kLateAfter.count()));
    late.push_back(slot);
  }
  return late;
}

bool SlotSchedule::MayHaveLateSlots() const { return std::ranges::any_of(bites_, MayBeLate); }

bool SlotSchedule::TakeStall(Instant now, uint32_t batch) {
  std::optional<Instant> since;
  for (const std::optional<Bite>& bite : bites_) {
    if (bite.has_value() && bite->batch == batch) since = std::max(since, {bite->since});
  }
  if (!since.has_value()) return false;
  Learned& learned = learned_[batch];
  const Duration patience = Micros(static_cast<int64_t>(kFew * learned.cost_us));
  const Duration pause = std::min(learned.stalled - *since, kStallEveryMax);
  if (now - *since < std::max(patience, kLateAfter) || now < learned.stalled + pause) return false;
  learned.stalled = now;
  return true;
}

Instant SlotSchedule::OldestStart() const {
  Instant oldest = kNever;
  for (const std::optional<Bite>& bite : bites_) {
    if (bite.has_value() && bite->next < bite->end) oldest = std::min(oldest, bite->since);
  }
  return oldest;
}

void SlotSchedule::CheckInvariants(const HeldChunks& held) const {
  std::map<uint64_t, uint32_t> in_slots;
  size_t busy_slots = 0;
  for (const std::optional<Bite>& bite : bites_) {
    if (!bite.has_value()) continue;
    ++busy_slots;
    FANMILL_CHECK(bite->next <= bite->end);
    in_slots[bite->chunk] += bite->end - bite->next;
  }
  FANMILL_CHECK(busy_slots == running_);
  pool_.CheckInvariants();
  for (const auto& [id, chunk] : held.chunks()) {
    const auto found = in_slots.find(id);
    FANMILL_CHECK(chunk.in_slots == (found == in_slots.end() ? 0 : found->second));
    in_slots.erase(id);
  }
  FANMILL_CHECK(in_slots.empty(), "a task in a slot must belong to a held chunk");
}

}  // namespace fanmill::worker
