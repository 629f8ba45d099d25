#include "controller/batch/history.h"

#include <algorithm>

#include "lib/core/needs.h"

namespace fanmill::control {
namespace {

// The report of an older controller has only the time of the submitter's clock, or none.
uint32_t DayOfEnd(const pb::BatchReport& report) {
  constexpr uint64_t kDayUs = uint64_t{86400} * 1'000'000;
  const uint64_t guess = report.submitted_unix_us() + report.age_us();
  return static_cast<uint32_t>((report.ended_unix_us() != 0 ? report.ended_unix_us() : guess) /
                               kDayUs);
}

// Only an account includes stopped attempts, and only the sink knows the work of a dead worker.
uint64_t BusySlotUs(const pb::BatchReport& report) {
  std::map<uint32_t, uint64_t> by_worker;
  for (const pb::WorkerReport& worker : report.workers()) {
    const pb::SlotAccount& account = worker.account();
    by_worker[worker.number()] += account.run_us() + account.retrying_us() + account.stopped_us();
  }
  for (const pb::WorkerTasks& worker : report.summary().workers()) {
    uint64_t& us = by_worker[worker.number()];
    us = std::max(us, (worker.run_us() + worker.failed_us()) * CpusOf(report.needs()));
  }
  uint64_t total = 0;
  for (const auto& [number, us] : by_worker) total += us;
  return total;
}

pb::UsageSum UsageOfBatch(const pb::BatchReport& report) {
  const pb::BatchSummary& summary = report.summary();
  pb::UsageSum usage;
  usage.set_day(DayOfEnd(report));
  usage.set_batches(1);
  usage.set_tasks(summary.ok() + summary.failed() - std::min(summary.failed(), report.withdrawn()));
  usage.set_slot_us(BusySlotUs(report));
  usage.set_cpu_us(summary.cpu_us());
  const uint64_t task_us = usage.slot_us() / CpusOf(report.needs());
  for (const pb::Amount& item : report.needs().items()) {
    if (item.name() == "gpu") usage.set_gpu_us(task_us * item.count() / SharesOf(item));
  }
  return usage;
}

void AddToSum(const pb::UsageSum& more, pb::UsageSum& sum) {
  sum.set_batches(sum.batches() + more.batches());
  sum.set_tasks(sum.tasks() + more.tasks());
  sum.set_slot_us(sum.slot_us() + more.slot_us());
  sum.set_cpu_us(sum.cpu_us() + more.cpu_us());
  sum.set_gpu_us(sum.gpu_us() + more.gpu_us());
}

}  // namespace

void History::Add(const pb::BatchReport& report) {
  const bool has_room = batches_.size() < limits_.owners || batches_.contains(report.owner());
  const std::string owner = has_room ? report.owner() : "";
  AddRange(owner, report.batch(), uint64_t{report.batch()} + 1);
  unsaved_[report.batch()] = {owner, UsageOfBatch(report)};
}

void History::AddRange(const std::string& owner, uint64_t begin, uint64_t end) {
  RangeSet& owned = batches_[owner];
  ranges_ -= owned.range_count();
  owned.Add(begin, end);
  ranges_ += owned.range_count();
  const auto lowest = [](const auto& entry) {
    return entry.second.empty() ? UINT64_MAX : entry.second.ranges().begin()->first;
  };
  for (; ranges_ > limits_.ranges; --ranges_) {
    std::ranges::min_element(batches_, {}, lowest)->second.TakeRun(UINT64_MAX);
  }
}

std::string History::OwnerOf(uint32_t batch) const {
  for (const auto& [owner, owned] : batches_) {
    if (owned.Contains(batch)) return owner;
  }
  return "";
}

uint32_t History::NewestOf(const std::string& owner) const {
  const auto found = batches_.find(owner);
  if (found == batches_.end() || found->second.empty()) return 0;
  return static_cast<uint32_t>(found->second.ranges().rbegin()->second - 1);
}

void History::ListOwners(pb::OldBatches& old) const {
  for (const auto& [owner, owned] : batches_) {
    pb::OwnerHistory& listed = *old.add_owners();
    listed.set_owner(owner);
    *listed.mutable_batches() = owned.Pack();
  }
}

pb::History History::UsageOf(const pb::Days& days) const {
  std::map<std::string, pb::UsageSum> by_owner;
  const auto add = [&](const std::string& owner, const pb::UsageSum& usage) {
    if (usage.day() >= days.since() && usage.day() < days.until()) AddToSum(usage, by_owner[owner]);
  };
  for (const auto& [key, sum] : sums_) add(key.second, sum);
  for (const auto& [batch, entry] : unsaved_) add(entry.first, entry.second);
  pb::History usage;
  usage.set_first_day(first_day_);
  for (const auto& [owner, sum] : by_owner) {
    pb::OwnerHistory& listed = *usage.add_owners();
    listed.set_owner(owner);
    *listed.add_usage() = sum;
  }
  return usage;
}

size_t History::weight() const {
  constexpr size_t kRangesPerEntry = 8;
  return ranges_ + kRangesPerEntry * (sums_.size() + batches_.size());
}

pb::History History::Save() {
  for (const auto& [batch, entry] : std::exchange(unsaved_, {})) {
    const auto& [owner, usage] = entry;
    pb::UsageSum& sum = sums_[{usage.day(), owner}];
    sum.set_day(usage.day());
    AddToSum(usage, sum);
  }
  while (sums_.size() > limits_.sums) {
    first_day_ = std::max(first_day_, sums_.begin()->first.first + 1);
    sums_.erase(sums_.begin(), sums_.lower_bound({first_day_, ""}));
  }
  std::map<std::string, pb::OwnerHistory> owners;
  for (const auto& [key, sum] : sums_) *owners[key.second].add_usage() = sum;
  std::erase_if(batches_, [&owners](const auto& entry) {
    return entry.second.empty() && !owners.contains(entry.first);
  });
  pb::History saved;
  saved.set_first_day(first_day_);
  for (const auto& [owner, owned] : batches_) {
    pb::OwnerHistory& listed = *saved.add_owners() = std::move(owners[owner]);
    listed.set_owner(owner);
    *listed.mutable_batches() = owned.Pack();
  }
  return saved;
}

void History::Load(const pb::History& saved, const RangeSet& covered) {
  std::erase_if(unsaved_, [&covered](const auto& entry) { return covered.Contains(entry.first); });
  batches_.clear();
  ranges_ = 0;
  sums_.clear();
  first_day_ = saved.first_day();
  for (const pb::OwnerHistory& listed : saved.owners()) {
    const auto [owned, is_new] = batches_.try_emplace(listed.owner());
    if (!is_new) continue;
    RangeSet::Unpack(listed.batches(), UINT32_MAX, &owned->second);
    ranges_ += owned->second.range_count();
    for (const pb::UsageSum& sum : listed.usage()) sums_[{sum.day(), listed.owner()}] = sum;
  }
  for (const auto& [batch, entry] : unsaved_) AddRange(entry.first, batch, uint64_t{batch} + 1);
}

}  // namespace fanmill::control
