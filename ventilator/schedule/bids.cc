#include "ventilator/schedule/bids.h"

#include <algorithm>
#include <bit>

#include "lib/core/needs.h"
#include "ventilator/schedule/groups.h"

namespace fanmill::ventilator {
namespace {

uint64_t LeftOf(uint64_t whole, uint64_t taken) { return whole - std::min(whole, taken); }

bool NeedSameItems(const Bid& a, const Bid& b) {
  return std::ranges::any_of(a.items(),
                             [&](const auto& each) { return b.items().contains(each.first); });
}

std::string_view WhyUnsuited(const Lane& lane, const Batch& batch, Suitability::Lack lack) {
  if (lack == Suitability::Lack::kTags) return kScarceTags;
  return lack == Suitability::Lack::kAmounts ? Scarce(lane.offer.amounts, batch.needs.amounts) : "";
}

bool Admits(Instant now, const Lane& lane, Batch& batch, std::string_view* unfit) {
  const Suitability suits = Suits(lane.offer, batch.needs);
  if (!suits && unfit != nullptr) *unfit = WhyUnsuited(lane, batch, suits.lack);
  return suits && batch.hosts.Share(now, lane.host) != 0;  // R116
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
}

bool LaneRoom::HasOnlyCrumbs() const { return places_ < std::min(0.6, 0.25 * lane_.slots); }

uint64_t LaneRoom::FreeItems(const std::string& name) const {
  const auto count_in = [&name](const Amounts& amounts) -> uint64_t {
    const auto found = amounts.items.find(name);
    return found == amounts.items.end() ? 0 : found->second;
  };
  uint64_t free = count_in(lane_.offer.amounts);
  for (const auto& [task, tasks] : item_tasks_) free = LeftOf(free, tasks * count_in(*task));
  return free;
}

uint64_t LaneRoom::UsableItems(const Bid& bid, const std::string& name) const {
  return LeftOf(FreeItems(name), bid.barred == nullptr ? 0 : CountItems(*bid.barred, name));
}

bool LaneRoom::HasNothingFor(const Bid& bid) const {
  const auto is_free = [&](const auto& items) { return UsableItems(bid, items.first) > 0; };
  return bid.lack == Bid::Lack::kItems && std::ranges::none_of(bid.items(), is_free);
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
  if (bid->barred != nullptr && FreeItems(std::string(bid->scarce)) > 0) {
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
  for (auto each = lane_.running.begin(); each != lane_.running.end() && !barred.empty(); ++each) {
    if (lane_.ChunkOf(*each) == nullptr) continue;
    for (const std::string& label : ParseLabels(each->items)) barred.erase(label);
  }
  return barred.empty() ? nullptr : &barred_.emplace_front(std::move(barred));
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
  if (!bid.items().empty()) bid.barred = IdleBarredFor(now, batch, bid.next.task);
  for (const auto& [name, count] : bid.items()) {
    if (UsableItems(bid, name) < count) return lacking(Bid::Lack::kItems, name);
  }
  if (memory_bytes_ < bid.memory_bytes) return lacking(Bid::Lack::kMemory, kScarceMemory);
  // R151: a task that may not run again is lost with its worker, so it waits behind none.
  const bool has_cpus = batch.spec.no_rerun() ? cpus_ >= bid.cpus
                        : bid.is_single       ? sure_places_ + kRoundingError >= bid.cpus
                                              : !HasOnlyCrumbs();
  return has_cpus ? Bid::Lack::kNothing : lacking(Bid::Lack::kCpus, kScarceCpus);
}

uint64_t LaneRoom::PlacesFor(const Bid& bid) const {
  uint64_t places = cpus_ / bid.cpus;
  if (bid.memory_bytes != 0) places = std::min(places, memory_bytes_ / bid.memory_bytes);
  for (const auto& [name, count] : bid.items())
    places = std::min(places, UsableItems(bid, name) / count);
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
  const bool uses_idle_item = first.items().empty() && !other.items().empty();
  if (uses_idle_item && !Outranks(first, other) && LeavesRoom(other, first)) return false;
  if (first.lack == Bid::Lack::kItems) return NeedSameItems(first, other);
  if (first.lack == Bid::Lack::kMemory)
    return other.memory_bytes > 0 || NeedSameItems(first, other);
  return true;
}

bool Outranks(const Bid& a, const Bid& b) {
  const int32_t first = a.batch().spec.priority();
  const int32_t second = b.batch().spec.priority();
  return a.shares->owner == b.shares->owner ? first > second : first >= 0 && second < 0;
}

}  // namespace fanmill::ventilator
