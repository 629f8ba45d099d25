#include "cli/pipeline/costs/capacity.h"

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

void Occupy(const Amounts& need, int64_t tasks, Amounts& room) {
  room.cpus -= need.cpus * tasks;
  room.memory_bytes -= need.memory_bytes * tasks;
  for (const auto& [name, count] : need.items) room.items[name] -= count * tasks;
}

Capacity::Capacity(const Definition& pipeline, uint32_t slots, const Fleet& fleet) : room{0} {
  for (const auto& workers : fleet) Occupy(AmountsOfEach(workers), -int64_t{workers.count()}, room);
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
      Occupy(line.need, places, each);
      if (each.cpus >= line.need.cpus) scarce = Scarce(each, line.need);
    }
    if (!fleet.empty()) limit(fitting, scarce);
  }
}

}  // namespace fanmill::pipeline
