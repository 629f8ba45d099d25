#include "worker/slot_schedule.h"

#include <algorithm>

#include "lib/core/check.h"
#include "lib/core/limits.h"

namespace fanmill::worker {
namespace {

constexpr uint32_t kBiteGrowth = 8;
constexpr uint32_t kCrumbs = 8;  // parts of a bite, that are not worth a message of their own
constexpr uint64_t kSharesPerSlot = 2;  // in which a slot takes what waits, if there are others
// Of tasks that take longer than a part of a bite so many go together, up to as many bites: between
// two of them a slot would stand still for as long as a message takes to and fro.
constexpr double kFew = 4;
constexpr double kForgetting = 0.875;  // what is left of an earlier peak after each bite

}  // namespace

SlotSchedule::SlotSchedule(uint32_t slots, Duration bite, Duration start_gap)
    : bite_(bite), start_gap_(start_gap), bites_(slots) {
  for (uint32_t slot = slots; slot > 0; --slot) idle_.push_back(slot - 1);
}

void SlotSchedule::Enqueue(const HeldChunk& chunk) {
  if (chunk.waiting() > 0) queue_.insert(chunk.id());
}

std::optional<SlotSchedule::Start> SlotSchedule::Next(Instant now, HeldChunks& held,
                                                      bool begun_only) {
  if (idle_.empty() || now < next_start_) return std::nullopt;
  HeldChunk* const chunk = FirstStartable(held, begun_only);
  if (chunk == nullptr) return std::nullopt;
  const bool one_by_one = start_gap_ > Duration{0};
  const uint64_t waiting = held.WaitingOf(chunk->batch());
  const auto [begin, end] = chunk->Take(one_by_one ? 1 : BiteSize(chunk->batch(), waiting));
  if (one_by_one) next_start_ = After(now, start_gap_);
  if (chunk->waiting() == 0) queue_.erase(chunk->id());
  const bool retry = chunk->source->tasks.attempt(begin) > 1;
  const uint32_t slot = idle_.back();
  idle_.pop_back();
  bites_[slot] = Bite{chunk->id(), chunk->batch(), begin, end, retry, now};
  return Start{slot, *bites_[slot]};
}

Instant SlotSchedule::NextStart(Instant now) const {
  return now < next_start_ && !idle_.empty() && !queue_.empty() ? next_start_ : kNever;
}

HeldChunk* SlotSchedule::FirstStartable(HeldChunks& held, bool begun_only) {
  for (auto id = queue_.begin(); id != queue_.end();) {
    HeldChunk* const chunk = held.Find(*id);
    if (chunk == nullptr || chunk->waiting() == 0) {
      id = queue_.erase(id);  // dropped, or given back
      continue;
    }
    if ((!begun_only || chunk->begun()) && !paused_.Contains(chunk->batch())) return chunk;
    ++id;
  }
  return nullptr;
}

uint32_t SlotSchedule::BiteSize(uint32_t batch, uint64_t waiting) {
  const Learned& learned = learned_[batch];
  if (!learned.known) return 1;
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
  idle_.push_back(slot);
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
  FANMILL_CHECK(busy_slots + idle_.size() == bites_.size());
  for (const auto& [id, chunk] : held.chunks()) {
    const auto found = in_slots.find(id);
    FANMILL_CHECK(chunk.in_slots == (found == in_slots.end() ? 0 : found->second));
    in_slots.erase(id);
  }
  FANMILL_CHECK(in_slots.empty(), "a task in a slot must belong to a held chunk");
}

}  // namespace fanmill::worker
