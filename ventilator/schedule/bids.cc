#include "ventilator/schedule/bids.h"

#include <algorithm>
#include <bit>

#include "lib/core/needs.h"
#include "ventilator/schedule/groups.h"

namespace fanmill::ventilator {
namespace {

uint64_t LeftOf(uint64_t whole, uint64_t taken) { return whole - std::min(whole, taken); }

// Returns true if `other` would take an item or a seat that the lane keeps for `first`.
bool TakesItemsOf(const Bid& first, const Bid& other) {
  return std::ranges::any_of(first.items(), [&](const auto& each) {
    if (!other.Joins(each.first)) return other.items().contains(each.first);
    return other.team == first.team || other.team->closed_for == first.batch().id;
  });
}

// Returns true if a reservation before that of the batch keeps the free items of the resource.
bool KeepsItemsFrom(const Lane& lane, const BatchShares& batch, const std::string& name) {
  for (const Reservation& each : lane.reservations) {
    if (each.shares == &batch) break;
    if (each.awaited == 0 && each.shares->items.contains(name)) return true;
  }
  return false;
}

std::string_view WhyUnsuited(const Lane& lane, const Batch& batch, Suitability::Lack lack) {
  if (lack == Suitability::Lack::kTags) return kScarceTags;
  return lack == Suitability::Lack::kAmounts ? Scarce(lane.offer.amounts, batch.needs.amounts) : "";
}

bool Admits(Instant now, const Lane& lane, Batch& batch, std::string_view* unfit) {
  const Suitability suits = Suits(lane.offer, batch.needs);
  if (!suits && unfit != nullptr) *unfit = WhyUnsuited(lane, batch, suits.lack);
  return suits && TasksAllowed(now, lane, batch) != 0;
}

}  // namespace

bool HasTasksToStart(const Batch& batch) {
  return batch.HasWork() || (batch.AwaitsFrontier() && !batch.copies.AwaitsSink());
}

uint64_t RoomUnderLimit(const Batch& batch, const BatchShares* shares) {
  if (batch.spec.max_running() == 0) return UINT64_MAX;
  uint64_t room = batch.spec.max_running();
  if (shares == nullptr) return batch.waiting.resting() > 0 ? 0 : room;
  for (const BatchShares* each : *shares->limited) {
    if (each->batch->waiting.resting() > 0) return 0;  // Absent workers may still run these.
    room = LeftOf(room, each->tasks);
  }
  return room;
}

uint64_t ReservationsMax(Instant now, const BatchShares& shares, uint64_t tasks) {
  if (shares.reserved.empty()) return tasks;
  const auto seconds = static_cast<uint64_t>((now - shares.reserved_since) / Seconds(1));
  return tasks + (static_cast<uint64_t>(std::bit_width(seconds)) + 1) / 2;
}

LaneRoom::LaneRoom(const Lane& lane)
    : lane_(lane),
      places_(lane.slots),
      sure_places_(lane.slots),
      cpus_(lane.slots),
      memory_bytes_(lane.offer.amounts.memory_bytes) {
  for (const BatchWindows::Window& window : lane.windows.all()) {
    if (window.unfinished == 0) continue;
    places_ -= window.Places();
    sure_places_ -= window.shares->batch->HasWork()
                        ? window.Places()
                        : static_cast<double>(window.unfinished * window.cpus);
    Take(window.shares->batch->needs.amounts, window.unfinished, window.memory_bytes);
  }
}

void LaneRoom::Take(const Amounts& task, uint64_t tasks, uint64_t memory_bytes) {
  cpus_ = LeftOf(cpus_, tasks * task.cpus);
  memory_bytes_ = LeftOf(memory_bytes_, memory_bytes);
  if (task.items.empty()) return;
  item_tasks_.emplace_back(&task, tasks);
  item_cpus_ += tasks * task.cpus;
  item_memory_bytes_ += memory_bytes;
}

void LaneRoom::SetAside(const Bid& bid, uint64_t tasks) {
  set_aside_ += static_cast<double>(tasks * bid.cpus);
  places_ -= static_cast<double>(tasks * bid.cpus);
  sure_places_ -= static_cast<double>(tasks * bid.cpus);
  Take(bid.batch().needs.amounts, tasks, tasks * bid.memory_bytes);
  if (bid.needs_share()) awaited_shares_.emplace_front(bid.shares, bid.team == nullptr ? tasks : 0);
}

bool LaneRoom::HasOnlyCrumbs() const { return places_ < std::min(0.6, 0.25 * lane_.slots); }

uint64_t LaneRoom::FreeItems(const std::string& name) const {
  const auto count_in = [&name](const Amounts& amounts) -> uint64_t {
    const auto found = amounts.items.find(name);
    return found == amounts.items.end() ? 0 : found->second;
  };
  uint64_t free = count_in(lane_.offer.amounts);
  for (const auto& [task, tasks] : item_tasks_) {
    if (task->shared != name) free = LeftOf(free, tasks * count_in(*task));
  }
  for (const Team& team : lane_.teams) {
    if (team.members > 0 && team.resource == name) free = LeftOf(free, 1);
  }
  for (const auto& [shares, teams] : awaited_shares_) {
    if (shares->batch->needs.amounts.shared == name) free = LeftOf(free, teams);
  }
  return free;
}

uint64_t LaneRoom::UsableItems(const Bid& bid, const std::string& name) const {
  return LeftOf(FreeItems(name), bid.barred == nullptr ? 0 : CountItems(*bid.barred, name));
}

uint64_t LaneRoom::MissingItems(const Bid& bid, const std::string& name) const {
  const auto needed = bid.items().find(name);
  if (bid.lack != Bid::Lack::kItems || needed == bid.items().end() || bid.Joins(name)) return 0;
  return LeftOf(needed->second, UsableItems(bid, name));
}

bool LaneRoom::HasNothingFor(const Bid& bid) const {
  const auto is_free = [&](const auto& items) { return UsableItems(bid, items.first) > 0; };
  return bid.lack == Bid::Lack::kItems && bid.team == nullptr &&
         std::ranges::none_of(bid.items(), is_free);
}

std::optional<Bid> LaneRoom::BidOf(Instant now, BatchShares& shares,
                                   std::string_view* unfit) const {
  std::optional<Bid> bid = Admits(now, lane_, *shares.batch, unfit)
                               ? FirstBid(now, shares, nullptr, unfit)
                               : std::nullopt;
  if (!bid.has_value() || bid->fits()) return bid;
  const bool is_lonely = bid->next.from == NextTask::From::kLonely;
  if (!is_lonely && bid->memory_bytes <= bid->batch().needs.amounts.memory_bytes) return bid;
  // The batch's own narrower tasks must not overtake this one for ever. R54, R167
  const std::optional<Bid> narrower = NarrowBidOf(now, shares);
  if (!narrower.has_value() && !is_lonely) return bid;
  bid->insists =
      lane_.IsReservedFor(shares) || shares.reserved.size() < ReservationsMax(now, shares, 1);
  if (!bid->insists) bid = narrower;
  return bid;
}

std::optional<Bid> LaneRoom::NarrowBidOf(Instant now, BatchShares& shares) const {
  if (shares.batch->hosts.Share(now, lane_.host) == 0) return std::nullopt;  // R116
  return FirstBid(now, shares, &memory_bytes_, nullptr);
}

// A retry that waits for other items leaves the free ones to the next tasks. R201
std::optional<Bid> LaneRoom::FirstBid(Instant now, BatchShares& shares, const uint64_t* free_memory,
                                      std::string_view* unfit) const {
  Batch& batch = *shares.batch;
  const std::optional<NextTask> next = PeekTask(now, batch, lane_, free_memory, unfit);
  std::optional<Bid> bid;  // Each path returns this object, so that the compiler does not copy it.
  if (!next.has_value()) return bid;
  if (Judge(now, bid.emplace(shares, *next)) != Bid::Lack::kItems) return bid;
  const auto has_items = [&](uint64_t task) {
    Bid other(shares, {task});
    return Judge(now, other) != Bid::Lack::kItems;
  };
  const auto is_avoided = [&](const Team& team) {
    return team.resource == bid->scarce && HasSeatFor(team, shares);
  };
  if ((bid->barred != nullptr && FreeItems(std::string(bid->scarce)) > 0) ||
      std::ranges::any_of(lane_.teams, is_avoided)) {
    const auto other = PeekTask(now, batch, lane_, free_memory, nullptr, has_items);
    if (other.has_value() && has_items(other->task)) {
      Judge(now, bid.emplace(shares, *other));
      return bid;
    }
  }
  if (!batch.items.HasItemsBesides(lane_.offer.amounts, BarredFor(now, batch, next->task))) {
    if (unfit != nullptr) *unfit = bid->scarce;
    bid.reset();
  }
  return bid;
}

ItemLabels LaneRoom::BarredFor(Instant now, Batch& batch, uint64_t task) const {
  return batch.items.Barred(now, lane_.incarnation, batch.troubles.FindTried(task));
}

// Returns the barred items that no running task is known to hold, or null if there are none.
const ItemLabels* LaneRoom::IdleBarredFor(Instant now, Batch& batch, uint64_t task) const {
  ItemLabels barred = BarredFor(now, batch, task);
  if (!barred.empty()) DropHeld(barred);
  return barred.empty() ? nullptr : &barred_.emplace_front(std::move(barred));
}

void LaneRoom::DropHeld(ItemLabels& labels) const {
  for (const Team& team : lane_.teams) labels.erase(team.item);
  for (auto each = lane_.running.begin(); each != lane_.running.end() && !labels.empty(); ++each) {
    if (lane_.ChunkOf(*each) == nullptr) continue;
    for (const std::string& label : ParseLabels(each->items)) labels.erase(label);
  }
}

// A task that waits for a frontier may need any seat that matches it.
bool LaneRoom::HasSeatFor(const Team& team, const BatchShares& batch) const {
  const auto awaits = [&team](const auto& each) { return team.Matches(*each.first); };
  return team.FreeSeats() > 0 && team.Matches(batch) &&
         std::ranges::none_of(awaited_shares_, awaits);
}

// Returns the teams that have a seat for the task, and are sure to have no item that it avoids.
absl::InlinedVector<const Team*, 8> LaneRoom::TeamsFor(Instant now, const Bid& bid) const {
  Batch& batch = bid.batch();
  ItemLabels avoided = batch.items.SetAside(lane_.incarnation);  // A test is only one task. R202
  if (!batch.items.HasItemsBesides(lane_.offer.amounts, avoided)) avoided.clear();
  avoided.merge(BarredFor(now, batch, bid.next.task));
  ItemLabels unplaced = avoided;
  DropHeld(unplaced);
  std::erase_if(unplaced, [&batch](const std::string& label) {
    return !label.starts_with(ItemLabel(batch.needs.amounts.shared, ""));
  });
  absl::InlinedVector<const Team*, 8> teams;
  for (const Team& team : lane_.teams) {
    const bool is_sound = team.item.empty() ? std::ranges::includes(team.excluded, unplaced)
                                            : !avoided.contains(team.item);
    if (is_sound && HasSeatFor(team, *bid.shares)) teams.push_back(&team);
  }
  return teams;
}

// A bid for a closed team fits, but only a loan or a higher priority lets it start.
void LaneRoom::ChooseTeam(Instant now, Bid& bid) const {
  if (!bid.needs_share() || bid.next.from == NextTask::From::kLonely) return;
  const std::string& name = bid.batch().needs.amounts.shared;
  if (UsableItems(bid, name) > 0 && !KeepsItemsFrom(lane_, *bid.shares, name)) return;
  const auto teams = TeamsFor(now, bid);
  if (teams.empty()) return;
  bid.team = std::ranges::min(
      teams, {}, [](const Team* team) { return std::pair(team->closed_for != 0, team->members); });
}

// Fills in the resources that a new bid needs, and the first one that it lacks. Returns that lack.
Bid::Lack LaneRoom::Judge(Instant now, Bid& bid) const {
  Batch& batch = bid.batch();
  const bool is_lonely = bid.next.from == NextTask::From::kLonely;
  bid.cpus = is_lonely ? lane_.slots : batch.needs.amounts.cpus;
  bid.memory_bytes = batch.MemoryOf(bid.next.task);
  bid.slots = SlotsOf(lane_, bid.cpus, bid.memory_bytes);
  bid.is_single = GoesOneByOne(batch) || NeedsFreeSlot(batch, bid.next.task, lane_);
  const auto lacking = [&bid](Bid::Lack lack, std::string_view scarce) {
    bid.lack = lack;
    bid.scarce = scarce;
    return lack;
  };
  if (is_lonely && (!lane_.chunks.empty() || set_aside_ > 0)) {  // R54
    return lacking(Bid::Lack::kCpus, kScarceCpus);
  }
  if (!bid.items().empty()) {
    bid.barred = IdleBarredFor(now, batch, bid.next.task);
    if (has_teams()) ChooseTeam(now, bid);
  }
  for (const auto& [name, count] : bid.items()) {
    if (UsableItems(bid, name) < count && !bid.Joins(name)) return lacking(Bid::Lack::kItems, name);
  }
  if (memory_bytes_ < bid.memory_bytes) return lacking(Bid::Lack::kMemory, kScarceMemory);
  // R151: a task that may not run again is lost with its worker, so it waits behind none.
  const bool has_cpus = batch.spec.no_rerun() ? cpus_ >= bid.cpus
                        : bid.is_single       ? sure_places_ + kRoundingError >= bid.cpus
                                              : !HasOnlyCrumbs();
  if (!has_cpus) return lacking(Bid::Lack::kCpus, kScarceCpus);
  if (!batch.IsGang()) return Bid::Lack::kNothing;
  return HasFree(batch.needs.amounts) ? lacking(Bid::Lack::kPartners, "")
                                      : lacking(Bid::Lack::kCpus, kScarceCpus);
}

uint64_t LaneRoom::PlacesFor(Instant now, const Bid& bid) const {
  uint64_t places = cpus_ / bid.cpus;
  if (bid.memory_bytes != 0) places = std::min(places, memory_bytes_ / bid.memory_bytes);
  for (const auto& [name, count] : bid.items()) {
    const uint32_t shares = bid.batch().needs.amounts.SharesOf(name);
    uint64_t tasks = UsableItems(bid, name) / count * shares;
    if (shares > 1) {
      for (const Team* team : TeamsFor(now, bid)) {
        if (team->closed_for == 0 || team == bid.team) tasks += team->FreeSeats();
      }
    }
    places = std::min(places, tasks);
  }
  return places;
}

bool LaneRoom::LeavesRoom(const Bid& bid, const Bid& other) const {
  return item_cpus_ + bid.cpus + other.cpus <= lane_.slots &&
         item_memory_bytes_ + bid.memory_bytes + other.memory_bytes <=
             lane_.offer.amounts.memory_bytes;
}

// The lane keeps only the resources that `first` has gathered or gathers now. CPUs therefore do
// not idle while it waits for a GPU.
bool LaneRoom::Blocks(const Bid& first, const Bid& other) const {
  if (Outranks(other, first)) return false;
  if (first.lack == Bid::Lack::kPartners) return !FitsBeside(first, other);
  const bool uses_idle_item = first.items().empty() && !other.items().empty();
  if (uses_idle_item && !Outranks(first, other) && LeavesRoom(other, first)) return false;
  if (first.lack == Bid::Lack::kItems) return TakesItemsOf(first, other);
  if (first.lack == Bid::Lack::kMemory) return other.memory_bytes > 0 || TakesItemsOf(first, other);
  return true;
}

// A part may wait long for its partners, so the lane keeps only the room that it needs. R287
bool LaneRoom::FitsBeside(const Bid& part, const Bid& other) const {
  Amounts task{other.cpus, other.memory_bytes, other.items()};
  if (other.team != nullptr) task.items.erase(other.team->resource);
  return other.HasRoom() && HasFree(std::move(task) + part.batch().needs.amounts);
}

// A part that waited on its worker behind a lost attempt would keep all its hosts idle. R283
bool LaneRoom::HasFree(const Amounts& tasks) const {
  const Amounts all = lane_.lost + tasks;
  const auto are_free = [&](const auto& needed) {
    return all.items.at(needed.first) <= FreeItems(needed.first);
  };
  return all.cpus <= cpus_ && (tasks.memory_bytes == 0 || all.memory_bytes <= memory_bytes_) &&
         std::ranges::all_of(tasks.items, are_free);
}

bool Outranks(const Bid& a, const Bid& b) {
  const int32_t first = a.batch().spec.priority();
  const int32_t second = b.batch().spec.priority();
  return a.shares->owner == b.shares->owner ? first > second : first >= 0 && second < 0;
}

}  // namespace fanmill::ventilator
