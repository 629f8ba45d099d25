#include "worker/tally.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace fanmill::worker {

Tally::Tally(Instant origin) : origin_(origin), steps_{{origin, 0, 0}} {}

void Tally::Set(Instant now, uint32_t slots) {
  const Step& last = steps_.back();
  const Instant at = std::max(now, last.at);
  const int64_t total = last.total + (at - last.at).count() * last.slots;
  steps_.push_back({at, total, slots});
  if (steps_.size() > kStepsMax) steps_.pop_front();
}

int64_t Tally::At(Instant t) const {
  if (t <= origin_) return 0;
  const Step& oldest = steps_.front();
  if (t < oldest.at) {
    const auto share = static_cast<long double>((t - origin_).count()) /
                       static_cast<long double>((oldest.at - origin_).count());
    return static_cast<int64_t>(share * static_cast<long double>(oldest.total));
  }
  const auto after = std::upper_bound(steps_.begin(), steps_.end(), t,
                                      [](Instant at, const Step& step) { return at < step.at; });
  const Step& step = *std::prev(after);
  return step.total + (t - step.at).count() * step.slots;
}

std::optional<size_t> OwnerTallies::Take(Instant now, std::string_view owner, uint32_t slots) {
  const std::optional<size_t> index = FindOrAdd(now, owner);
  if (!index.has_value()) return std::nullopt;
  Owner& found = owners_[*index];
  found.tally.Set(now, found.tally.slots() + slots);
  found.used = now;
  return index;
}

void OwnerTallies::Release(Instant now, size_t index, uint32_t slots) {
  Tally& tally = owners_[index].tally;
  tally.Set(now, tally.slots() - slots);
}

OwnerTallies::Reading OwnerTallies::Read(Instant at) const {
  Reading reading{at, {}};
  for (const Owner& owner : owners_) reading.totals.push_back(owner.tally.At(at));
  return reading;
}

std::map<std::string, int64_t> OwnerTallies::Since(const Reading& reading, Instant end) const {
  std::map<std::string, int64_t> totals;
  for (size_t i = 0; i < owners_.size(); ++i) {
    const Tally& tally = owners_[i].tally;
    // The index of a newer owner may have been another owner's.
    const bool was_read = i < reading.totals.size() && tally.origin() < reading.at;
    totals[owners_[i].name] = tally.At(end) - (was_read ? reading.totals[i] : 0);
  }
  return totals;
}

std::optional<size_t> OwnerTallies::FindOrAdd(Instant now, std::string_view owner) {
  const auto known = std::ranges::find(owners_, owner, &Owner::name);
  if (known != owners_.end()) return known - owners_.begin();
  Owner added{std::string(owner), Tally(now), now};
  if (owners_.size() < kOwnersMax) {
    owners_.push_back(std::move(added));
    return owners_.size() - 1;
  }
  const auto oldest = std::ranges::min_element(
      owners_, {}, [](const Owner& each) { return std::pair(each.tally.slots(), each.used); });
  if (oldest->tally.slots() > 0) return std::nullopt;
  *oldest = std::move(added);
  return oldest - owners_.begin();
}

}  // namespace fanmill::worker
