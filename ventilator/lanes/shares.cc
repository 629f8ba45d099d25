#include "ventilator/lanes/shares.h"

#include <algorithm>
#include <utility>

#include "lib/core/check.h"
#include "lib/core/duration_text.h"

namespace fanmill::ventilator {
namespace {

constexpr int64_t kLongestTaskKept = 8;  // times its own run time
constexpr Duration kToolTurnMin = Seconds(5);
constexpr Duration kToolTurnMax = Seconds(300);
constexpr int64_t kStartsPerToolTurn = 10;

int64_t InParts(double units) { return static_cast<int64_t>(units * Holding::kWhole); }

uint32_t OriginOfLimit(const Batch& batch) {
  return batch.spec.limit_of() != 0 ? batch.spec.limit_of() : batch.id;
}

void CountReservation(const Reservation& reservation, int64_t sign) {
  reservation.shares->awaited += static_cast<uint64_t>(sign) * reservation.awaited;
  for (Sharer* sharer = reservation.shares; sharer != nullptr; sharer = sharer->group) {
    sharer->slots.Reserve(sign * InParts(reservation.slots));
    for (const auto& [name, count] : reservation.shares->batch->needs.amounts.items) {
      sharer->items[name].Reserve(sign * InParts(count));
    }
  }
}

// Counts the items of so many more tasks of the batch.
void HoldItems(Instant now, BatchShares& batch, int64_t tasks) {
  const Amounts& task = batch.batch->needs.amounts;
  for (const auto& [name, count] : task.items) {
    if (name == task.shared) {
      batch.items[name].Hold(now, tasks * (Holding::kWhole / task.shares));
      continue;
    }
    for (Sharer* sharer = &batch; sharer != nullptr; sharer = sharer->group) {
      sharer->items[name].Hold(now, tasks * InParts(count));
    }
  }
}

void RecountTeams(Instant now, Lane& lane) {
  for (Team& team : lane.teams) {
    const uint64_t counted = std::exchange(team.counted, team.members);
    team.owner->free_seats +=
        team.FreeSeats() - team.FreeSeatsWith(counted);  // It may wrap around.
    if ((counted == 0) == (team.members == 0)) continue;
    for (Sharer* sharer = team.owner; sharer != nullptr; sharer = sharer->group) {
      sharer->items[team.resource].Hold(now, counted == 0 ? Holding::kWhole : -Holding::kWhole);
    }
  }
  std::erase_if(lane.teams, [](const Team& team) { return team.members == 0; });
}

}  // namespace

void Share::Hold(Instant now, int64_t change) {
  RaiseUsed(now, 0);
  held_ += change;
}

double Share::Used(Instant now) const {
  return used_ + InSeconds(now - at_) * static_cast<double>(held_) / Holding::kWhole;
}

void Share::RaiseUsed(Instant now, double least) {
  used_ = std::max(Used(now), least);
  at_ = now;
}

void Share::AdvanceEvenUse(Instant now, size_t members, double least) {
  const double used = Used(now);
  even_use_ = std::max(even_use_ + (used - divided_) / static_cast<double>(members), least);
  divided_ = used;
}

void Sharer::CatchUp(Instant now) {
  const auto catch_up = [&](Share& own, Share& whole) {
    whole.AdvanceEvenUse(now, group->members, 0);
    own.RaiseUsed(now, whole.even_use());
  };
  catch_up(slots, group->slots);
  for (auto& [name, share] : items) catch_up(share, group->items[name]);
}

void OwnerShares::OnRan(Instant now, Duration task) {
  if (task < longest_task && now < longest_until) return;
  longest_task = task;
  longest_until = After(now, task * kLongestTaskKept);
}

void OwnerShares::SetOverdue(Instant now, const BatchShares* batch) {
  overdue = batch;
  overdue_changed = now;
}

void ToolTurn::Begin(Instant now) {
  if (Lasts(now)) return;
  starting_since_ = now;
  ends_ = now + kToolTurnMin;
}

void ToolTurn::OnRan(Instant now, Duration run) {
  if (starting_since_ == kNever) return;
  const Duration start = now - starting_since_ - run;
  ends_ = starting_since_ + std::clamp(start * kStartsPerToolTurn, kToolTurnMin, kToolTurnMax);
  starting_since_ = kNever;
}

BatchShares& Shares::Of(Batch& batch) {
  BatchShares& shares = batches_[batch.id];
  if (shares.batch != nullptr) return shares;
  OwnerShares& owner = owners_[batch.spec.owner()];
  owner.name = batch.spec.owner();
  owner.group = &cluster_;
  ++owner.batches;
  shares.batch = &batch;
  shares.group = shares.owner = &owner;
  shares.limited = &limited_[OriginOfLimit(batch)];
  shares.limited->push_back(&shares);
  for (const auto& [name, count] : batch.needs.amounts.items) {
    shares.items.try_emplace(name);
    owner.items.try_emplace(name);
  }
  return shares;
}

BatchShares* Shares::Find(uint32_t batch) {
  const auto found = batches_.find(batch);
  return found == batches_.end() ? nullptr : &found->second;
}

const BatchShares* Shares::Find(uint32_t batch) const {
  const auto found = batches_.find(batch);
  return found == batches_.end() ? nullptr : &found->second;
}

void Shares::Forget(uint32_t batch) {
  const BatchShares& shares = batches_.at(batch);
  FANMILL_CHECK(shares.lanes.empty() && shares.reserved.empty());
  if (shares.owner->overdue == &shares) shares.owner->overdue = nullptr;
  if (--shares.owner->batches == 0 && owners_.size() > kOwnersKeptMax) {
    owners_.erase(shares.batch->spec.owner());
  }
  std::erase(*shares.limited, &shares);
  if (shares.limited->empty()) limited_.erase(OriginOfLimit(*shares.batch));
  batches_.erase(batch);
  // Only batches name resources, so this limits the number of names.
  if (batches_.empty() && cluster_.items.size() > kResourcesMax) {
    owners_.clear();
    cluster_ = {};
  }
}

void Shares::Recount(Instant now, Lane& lane) {
  recounted_ = now;
  bool has_empty = false;
  for (BatchWindows::Window& window : lane.windows.all()) {
    if (window.chunks == 0) {
      window.shares->lanes.erase(lane.token);
      has_empty = true;
    }
    const double places = window.Places();
    const Holding holding{static_cast<int64_t>(window.unfinished), InParts(places),
                          InParts(SlotsOf(lane, places, window.memory_bytes))};
    if (holding == window.counted) continue;
    const int64_t tasks = holding.tasks - window.counted.tasks;
    window.shares->tasks += static_cast<uint64_t>(tasks);
    window.shares->waits_since = now;
    if (OwnerShares& owner = *window.shares->owner;
        owner.overdue == window.shares && window.shares->tasks != 1) {
      owner.SetOverdue(now, nullptr);
    }
    for (Sharer* sharer = window.shares; sharer != nullptr; sharer = sharer->group) {
      sharer->places += holding.places - window.counted.places;
      sharer->slots.Hold(now, holding.slots - window.counted.slots);
    }
    HoldItems(now, *window.shares, tasks);
    window.counted = holding;
    lane.unsold_until = {};
  }
  if (!lane.teams.empty()) RecountTeams(now, lane);
  if (has_empty) lane.windows.CloseEmpty();
}

void Shares::Reserve(Lane& lane, const Reservation& reservation) {
  FANMILL_CHECK(reservation.shares->reserved.insert(lane.token).second);
  lane.reservations.push_back(reservation);
  CountReservation(reservation, 1);
}

void Shares::SetSlots(Reservation& reservation, double slots) {
  if (reservation.slots == slots) return;
  CountReservation(reservation, -1);
  reservation.slots = slots;
  CountReservation(reservation, 1);
}

void Shares::Release(Lane& lane, const BatchShares& batch) {
  const auto found = std::ranges::find(lane.reservations, &batch, &Reservation::shares);
  if (found == lane.reservations.end()) return;
  CountReservation(*found, -1);
  lane.unsold_until = {};
  found->shares->reserved.erase(lane.token);
  lane.reservations.erase(found);
  for (Team& team : lane.teams) {
    if (team.closed_for == batch.batch->id) team.closed_for = 0;
  }
}

void Shares::ReleaseAll(Lane& lane) {
  while (!lane.reservations.empty()) Release(lane, *lane.reservations.back().shares);
}

double SlotsOf(const Lane& lane, double places, uint64_t memory_bytes) {
  const uint64_t whole = lane.offer.amounts.memory_bytes;
  if (memory_bytes == 0 || whole == 0) return places;
  const double part = std::min(1.0, static_cast<double>(memory_bytes) / static_cast<double>(whole));
  return std::max(places, part * lane.slots);
}

}  // namespace fanmill::ventilator
