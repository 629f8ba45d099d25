#include "pipeline/costs/capacity.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace fanmill::pipeline {
namespace {

Amounts AmountsOfEach(const v1::pipeline::Workers& workers) {
  Amounts amounts{workers.slots(), workers.offer().memory_bytes()};
  for (const pb::Amount& item : workers.offer().items()) amounts.items[item.name()] = item.count();
  return amounts;
}

Amounts AmountsOfAll(const Fleet& fleet) {
  Amounts sum{0};
  for (const auto& workers : fleet) {
    const Amounts each = AmountsOfEach(workers);
    sum.cpus += each.cpus * workers.count();
    sum.memory_bytes += each.memory_bytes * workers.count();
    for (const auto& [name, count] : each.items) sum.items[name] += count * workers.count();
  }
  return sum;
}

}  // namespace

void AddWorker(uint32_t slots, pb::Offer offer, Fleet& fleet) {
  v1::pipeline::Workers added;
  added.set_slots(slots);
  offer.clear_tags();
  *added.mutable_offer() = std::move(offer);
  const auto equal = std::ranges::find(fleet, AmountsOfEach(added), AmountsOfEach);
  auto& kind = equal != fleet.end() ? *equal : *fleet.Add() = std::move(added);
  kind.set_count(kind.count() + 1);
}

uint32_t SlotsOf(const Fleet& fleet) {
  uint32_t slots = 0;
  for (const auto& workers : fleet) slots += workers.count() * workers.slots();
  return slots;
}

Capacity::Capacity(const Definition& pipeline, uint32_t slots, const Fleet& fleet)
    : room(AmountsOfAll(fleet)) {
  const bool has_own_slots = std::exchange(room.cpus, std::max(slots, 1U)) == slots;
  for (const Settings& settings : pipeline.settings) {
    Line& line = lines.emplace_back(Line{NeedsOf(settings.spec).amounts});
    line.need.cpus = std::min(line.need.cpus, room.cpus);
    if (fleet.empty()) line.need = {line.need.cpus};
    room.memory_bytes = std::max(room.memory_bytes, line.need.memory_bytes);
    for (const auto& [name, count] : line.need.items)
      room.items[name] = std::max(room.items[name], count);
    line.places = room.cpus / line.need.cpus;
    const auto limit = [&line](double places, std::string_view scarce) {
      if (places >= static_cast<double>(line.places)) return;
      line.places = std::max<int64_t>(static_cast<int64_t>(places), 1);
      line.scarce = scarce;
      line.fits = places > 0;
    };
    if (settings.spec.max_running() != 0) limit(settings.spec.max_running(), "max-running");
    double fitting = 0;
    std::string_view scarce;
    for (const auto& workers : fleet) {
      Amounts each = AmountsOfEach(workers);
      if (!has_own_slots) each.cpus = UINT32_MAX;
      const uint32_t places = Places(each, line.need);
      fitting += 1.0 * places * workers.count();
      FreeRoom rest(std::move(each));
      rest.Occupy(line.need, places);
      if (rest.cpus() >= line.need.cpus) scarce = rest.ScarceFor(line.need);
    }
    if (!fleet.empty()) limit(fitting, scarce);
  }
}

uint32_t FreeRoom::PlacesFor(const Amounts& need) const {
  if (need.shared.empty()) return Places(free_, need);
  return Places(InSharesOf(need), {need.cpus, need.memory_bytes, need.items});
}

std::string_view FreeRoom::ScarceFor(const Amounts& need) const {
  return need.shared.empty() ? Scarce(free_, need) : Scarce(InSharesOf(need), need);
}

void FreeRoom::Occupy(const Amounts& need, int64_t tasks) {
  free_.cpus -= need.cpus * tasks;
  free_.memory_bytes -= need.memory_bytes * tasks;
  for (const auto& [name, count] : need.items) {
    if (name != need.shared) free_.items[name] -= count * tasks;
  }
  if (need.shared.empty()) return;
  const auto items_for = [&need](int64_t count) { return (count + need.shares - 1) / need.shares; };
  int64_t& sharers = sharers_[{need.shared, need.shares}];
  free_.items[need.shared] -= items_for(sharers + tasks) - items_for(sharers);
  sharers += tasks;
}

Amounts FreeRoom::InSharesOf(const Amounts& need) const {
  const auto found = sharers_.find({need.shared, need.shares});
  const int64_t on_last_item = found == sharers_.end() ? 0 : found->second % need.shares;
  Amounts room = free_;
  room.items[need.shared] *= need.shares;
  if (on_last_item > 0) room.items[need.shared] += need.shares - on_last_item;
  return room;
}

}  // namespace fanmill::pipeline
