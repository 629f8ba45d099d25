#include "ventilator/batch/item_record.h"

#include <algorithm>
#include <bit>
#include <functional>

#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::ventilator {
namespace {

// A broken item fails many tasks before the first good one ends, so it cannot wait for that end.
constexpr double kFailureRateAssumed = 0.05;
constexpr uint64_t kSuccessesPerFading = 1000;
constexpr uint64_t kSuccessesPerTest = 32;  // A test is cheap beside so many.
constexpr size_t kItemsDescribedMax = 8;
constexpr size_t kItemsKeptMax = kItemsMax;  // of each worker

}  // namespace

void ItemRecord::OnFinished(Instant now, uint64_t worker, const pb::Finished& finished) {
  if (needs_.amounts.items.empty() || !ready_.WithItems(needs_).contains(worker)) return;
  last_ = {};
  Items& items = workers_[worker];
  for (const std::string& text : finished.ok_items()) {
    for (const std::string& label : ParseLabels(text)) OnItemOk(items, label);
    if (++successes_ % kSuccessesPerFading == 0) FadeEnds();
  }
  for (const std::string& text : finished.failed_items()) {
    for (const std::string& label : ParseLabels(text)) OnItemFailed(now, items, label);
  }
}

void ItemRecord::OnItemOk(Items& items, const std::string& label) {
  const auto streak = items.streaks.extract(label);
  if (!streak.empty()) hosts_.Changed();
  if (items.ends.size() == kItemsKeptMax && !items.ends.contains(label)) return;
  const double failed = streak.empty() ? 0 : static_cast<double>(streak.mapped().failures);
  for (Ends* ends : {&items.ends[label], &ends_})
    *ends = {ends->all + failed + 1, ends->failed + failed};
}

void ItemRecord::OnItemFailed(Instant now, Items& items, const std::string& label) {
  if (items.streaks.size() == kItemsKeptMax && !items.streaks.contains(label)) return;
  hosts_.Changed();
  Streak& streak = items.streaks[label];
  const Ends own = items.ends.contains(label) ? items.ends.at(label) : Ends();
  const double rate = (ends_.failed - own.failed + kFailureRateAssumed) / (ends_.all - own.all + 1);
  if (!IsBeyondChance(++streak.failures, rate)) {
    streak.test_at = kNever;
    return;
  }
  // Each test may cost a task, so tests stay rare beside successes, however long the tasks are.
  const uint64_t successes = successes_ - streak.successes;
  if (!streak.IsSetAside()) {
    streak.test_wait = HostRecord::kFirstTestAfter;
  } else if (now < streak.test_at) {
    return;
  } else if (streak.test_wait < HostRecord::kNextTestAfterMax || successes < kSuccessesPerTest) {
    streak.test_wait *= successes == 0 ? 4 : 2;
  }
  streak.test_at = now + streak.test_wait;
  streak.successes = successes_;
}

// Lets older attempts count for less, and forgets the workers that have gone.
void ItemRecord::FadeEnds() {
  const auto halve = [](Ends& ends) { ends = {ends.all / 2, ends.failed / 2}; };
  const auto& ready = ready_.WithItems(needs_);
  std::erase_if(workers_, [&ready](const auto& entry) { return !ready.contains(entry.first); });
  for (auto& [worker, items] : workers_) {
    for (auto& [label, ends] : items.ends) halve(ends);
  }
  halve(ends_);
}

void ItemRecord::OnFailure(Instant now, uint64_t worker, const std::string& items,
                           TriedHosts& tried) {
  last_ = {};
  for (const std::string& label : ParseLabels(items)) ++tried.items[worker][label];
  tried.avoids_since = kNever;
  // Another host is no better if all its items are set aside. R115
  if (!HasPlace(now, &tried, Caution::kSetAside)) tried.failed.reset();
  tried.waits_since = kNever;
}

ItemLabels ItemRecord::Barred(Instant now, uint64_t worker, TriedHosts* tried) const {
  if (tried != nullptr && tried->avoids_since == kNever) tried->avoids_since = now;
  if (Suspects(now, worker, tried, Caution::kUnproven).empty()) return {};
  const std::optional<Caution> caution = CautionFor(now, tried);
  return caution.has_value() ? Suspects(now, worker, tried, *caution) : ItemLabels();
}

// Returns the widest set that leaves the task a place. If tasks fail everywhere, the search visits
// all workers, so the lanes of one pass share its answer.
std::optional<ItemRecord::Caution> ItemRecord::CautionFor(Instant now, TriedHosts* tried) const {
  if (last_.at == now && last_.tried == tried && last_.workers == ready_.version())
    return last_.caution;
  last_ = {now, tried, ready_.version()};
  for (const Caution caution : {Caution::kSetAside, Caution::kTried, Caution::kUnproven}) {
    if (!HasPlace(now, tried, caution)) break;
    last_.caution = caution;
  }
  return last_.caution;
}

// If a task needs two of three items, only this order finds the broken one.
std::vector<std::string> ItemRecord::Avoided(Instant now, uint64_t worker,
                                             TriedHosts* tried) const {
  struct Rank {
    bool is_barred = false;
    uint32_t own_failures = 0;
    uint64_t failures = 0;  // It is rounded, because each change of the order restarts a tool.

    auto operator<=>(const Rank&) const = default;
  };
  std::map<std::string, Rank> ranks;
  for (const std::string& label : Barred(now, worker, tried)) ranks[label].is_barred = true;
  if (tried != nullptr && tried->items.contains(worker)) {
    for (const auto& [label, count] : tried->items.at(worker)) ranks[label].own_failures = count;
  }
  for (const auto& [label, streak] : ItemsOf(worker).streaks) {
    if (streak.IsSetAside() || ranks.contains(label))
      ranks[label].failures = std::bit_floor(streak.failures);
  }
  std::vector<std::string> labels;
  labels.reserve(ranks.size());
  for (const auto& [label, rank] : ranks) labels.push_back(label);
  std::ranges::stable_sort(labels, std::greater(),
                           [&](const auto& label) { return ranks.at(label); });
  return labels;
}

ItemLabels ItemRecord::Suspects(Instant now, uint64_t worker, const TriedHosts* tried,
                                Caution caution) const {
  const Items& items = ItemsOf(worker);
  const bool is_retry = tried != nullptr && !tried->items.empty();
  // The retry waits longer for an item that has failed more often.
  const auto retry_waits = [&](const std::string& label) {
    const uint64_t failures = items.streaks.contains(label) ? items.streaks.at(label).failures : 1;
    const Duration wait = HostRecord::kOtherHostWait * static_cast<int64_t>(failures);
    return is_retry && hosts_.IsAhead(now, After(tried->avoids_since, wait));
  };
  ItemLabels suspects;
  for (const auto& [label, streak] : items.streaks) {
    const bool is_suspect =
        streak.IsSetAside()
            ? hosts_.IsAhead(now, streak.test_at) || retry_waits(label)
            : caution == Caution::kUnproven && !items.ends.contains(label) && retry_waits(label);
    if (is_suspect) suspects.insert(label);
  }
  if (!is_retry || caution < Caution::kTried || !tried->items.contains(worker)) return suspects;
  for (const auto& [label, count] : tried->items.at(worker)) {
    if (retry_waits(label)) suspects.insert(label);
  }
  return suspects;
}

// Returns true if some worker could run the task without a suspect, once it is idle.
bool ItemRecord::HasPlace(Instant now, TriedHosts* tried, Caution caution) const {
  // MayRetry may ask for other needs, after which the list of workers is no longer valid.
  for (uint64_t incarnation = 0;;) {
    const ReadyHosts::ItemWorkers& ready = ready_.WithItems(needs_);
    const auto next = ready.upper_bound(incarnation);
    if (next == ready.end()) return false;
    incarnation = next->first;
    const Amounts& offer = next->second.amounts;
    if (!HasItemsBesides(offer, Suspects(now, incarnation, tried, caution))) continue;
    if (tried != nullptr && offer.memory_bytes < tried->memory_bytes) continue;
    const std::string host = next->second.host;
    if (hosts_.IsInUse(now, host) && (tried == nullptr || hosts_.MayRetry(now, host, *tried))) {
      return true;
    }
  }
}

bool ItemRecord::HasItemsBesides(const Amounts& offer, const ItemLabels& barred) const {
  return std::ranges::all_of(needs_.amounts.items, [&](const auto& need) {
    return offer.items.at(need.first) >= need.second + CountItems(barred, need.first);
  });
}

ItemLabels ItemRecord::SetAside(uint64_t worker) const {
  ItemLabels labels;
  for (const auto& [label, streak] : ItemsOf(worker).streaks) {
    if (streak.IsSetAside()) labels.insert(label);
  }
  return labels;
}

std::vector<std::string> ItemRecord::Describe() const {
  std::vector<std::string> texts;
  if (workers_.empty()) return texts;
  bool has_place = false;
  for (const auto& [incarnation, worker] : ready_.WithItems(needs_)) {
    for (const auto& [label, streak] : ItemsOf(incarnation).streaks) {
      if (!streak.IsSetAside()) continue;
      // In its first second, the other items may still turn out to be no better.
      const bool is_sure = successes_ > 0 || streak.test_wait > HostRecord::kFirstTestAfter;
      if (!is_sure || texts.size() == kItemsDescribedMax) continue;
      texts.push_back(Printable(worker.name, kTypedBytesShown) + ": " +
                      Printable(label, kNameBytesMax) + " is set aside, because its last " +
                      std::to_string(streak.failures) + " tasks failed");
    }
    has_place = has_place || HasItemsBesides(worker.amounts, SetAside(incarnation));
  }
  if (!has_place) texts.clear();
  return texts;
}

const ItemRecord::Items& ItemRecord::ItemsOf(uint64_t worker) const {
  static const Items kNone;
  const auto found = workers_.find(worker);
  return found == workers_.end() ? kNone : found->second;
}

}  // namespace fanmill::ventilator
