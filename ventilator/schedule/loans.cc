#include "ventilator/schedule/loans.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "absl/functional/function_ref.h"

namespace fanmill::ventilator {
namespace {

// A task is short if the wait has lasted so many of its run times.
constexpr int64_t kRunsPerWait = 2;
constexpr Duration kLoanMin = Millis(500);  // the least run time that counts
constexpr Duration kTrialRun = Seconds(4);  // the assumed run time of a task on trial

// Returns the expected run time of the bid's task, or Duration::max() if it has no known limit.
Duration RunTimeOf(const Bid& bid) {
  const Batch& batch = bid.batch();
  const uint64_t cost_ns = std::max(batch.costs.CostNs(bid.next.task), batch.costs.learned_ns());
  uint64_t run_us = cost_ns != 0 ? cost_ns / 1000 : Duration::max().count();
  if (batch.spec.timeout_us() != 0) run_us = std::min(run_us, batch.spec.timeout_us());
  return std::max(kLoanMin, Micros(static_cast<int64_t>(run_us)));
}

const Batch& BatchOfChunk(const Lane& lane, const Chunk& chunk) {
  return *std::ranges::find(lane.windows.all(), chunk.batch, &BatchWindows::Window::batch)
              ->shares->batch;
}

using ChunkFilter = absl::FunctionRef<bool(const Lane&, const Chunk&)>;

// Returns true if the chunks for which `counts` is true leave no room for `wide` by themselves.
bool IsKeptOut(const Lane& lane, const Bid& wide, ChunkFilter counts) {
  Amounts all{wide.cpus, wide.memory_bytes, wide.items()};
  if (wide.batch().IsGang()) all = std::move(all) + lane.lost;
  std::set<uint64_t> teams;  // Their items are counted.
  if (wide.team != nullptr) teams.insert(wide.team->number);
  for (const auto& [id, chunk] : lane.chunks) {
    if (!counts(lane, chunk)) continue;
    const Amounts& task = BatchOfChunk(lane, chunk).needs.amounts;
    all.cpus += chunk.unfinished * task.cpus;
    all.memory_bytes += chunk.unfinished * chunk.memory_bytes;
    for (const auto& [name, count] : task.items) {
      if (chunk.unfinished == 0 || (name == task.shared && !teams.insert(chunk.team).second))
        continue;
      all.items[name] += chunk.unfinished * count;
    }
  }
  // The lane keeps only the resources that the task gathers now or has gathered.
  if (wide.lack < Bid::Lack::kMemory) all.memory_bytes = 0;
  if (wide.lack < Bid::Lack::kCpus) all.cpus = 0;
  return !Scarce(lane.offer.amounts, all).empty();
}

// Returns true if these chunks leave too few hosts for the gang.
bool LacksHosts(Instant now, const Lanes& lanes, BatchShares& gang, ChunkFilter counts) {
  Bid part(gang, {});
  part.cpus = gang.batch->needs.amounts.cpus;
  part.memory_bytes = gang.batch->needs.amounts.memory_bytes;
  std::set<std::string_view> hosts;
  for (const auto& [token, lane] : lanes.all()) {
    if (!MayRunPart(now, lane, part.batch())) continue;
    if (!IsKeptOut(lane, part, counts)) hosts.insert(gang.batch->gang.hosts.Of(lane.host));
    if (hosts.size() == part.batch().gang.parts) return false;
  }
  return true;
}

// Returns true if a task on the lane may wait for the batch. A borrower whose own caller has ended
// does not count, because tasks that each submit their successor would keep the lane for ever.
bool HasCallerOn(const Lane& lane, const Batch& batch, Instant reserved) {
  if (batch.spec.caller() == 0 || batch.spec.caller() >= batch.id) return false;
  const auto chunk = std::ranges::find_if(lane.chunks, [&batch](const auto& entry) {
    return entry.second.batch == batch.spec.caller() && entry.second.unfinished > 0;
  });
  if (chunk == lane.chunks.end()) return false;
  const Batch& caller = BatchOfChunk(lane, chunk->second);
  return chunk->second.sent <= reserved || caller.spec.caller() == 0 ||
         HasCallerOn(lane, caller, reserved);
}

// Callees must not justify each other's loans.
auto IsNoOtherCallee(const Batch& callee) {
  return [caller = callee.spec.caller()](const Lane& lane, const Chunk& chunk) {
    return chunk.batch == caller || BatchOfChunk(lane, chunk).spec.caller() == 0;
  };
}

Instant GatheringSince(const BatchShares& gang) {
  return gang.reserved.empty() ? gang.waits_since : gang.reserved_since;
}

// A batch reserves nothing against a gang that does not gather, so its wait counts instead.
Instant ReservedSince(const Lane& lane, const BatchShares& batch) {
  if (batch.batch->IsGang()) return GatheringSince(batch);
  const auto own = std::ranges::find(lane.reservations, &batch, &Reservation::shares);
  return own == lane.reservations.end() ? batch.waits_since : own->since;
}

Duration TimeWaited(Instant now, const BatchShares& batch, Instant reserved) {
  return now - std::min(reserved, batch.waits_since);
}

}  // namespace

bool MayLend(Instant now, const Lane& lane, const std::vector<BatchShares*>& waiting) {
  const auto is_old = [now](const Reservation& reservation) {
    return TimeWaited(now, *reservation.shares, reservation.since) / kRunsPerWait >= kLoanMin;
  };
  const auto has_caller = [](const BatchShares* each) { return each->batch->spec.caller() != 0; };
  return std::ranges::any_of(lane.reservations, is_old) || std::ranges::any_of(waiting, has_caller);
}

bool MayAwaitCaller(Instant now, const Lanes& lanes, BatchShares& gang, const Batch& callee) {
  const auto has_caller = [&](uint64_t lane) {
    return HasCallerOn(*lanes.ByToken(lane), callee, GatheringSince(gang));
  };
  return std::ranges::any_of(lanes.LanesOf(callee.spec.caller()), has_caller) &&
         LacksHosts(now, lanes, gang, IsNoOtherCallee(callee));
}

Loan JudgeLoan(Instant now, const Lanes& lanes, const Lane& lane, const Bid& wide, const Bid& bid) {
  const bool is_gang = wide.batch().IsGang();
  const Instant reserved = ReservedSince(lane, *wide.shares);
  if (HasCallerOn(lane, bid.batch(), reserved) &&
      IsKeptOut(lane, wide, IsNoOtherCallee(bid.batch())))
    return Loan::kGranted;
  if (is_gang && MayAwaitCaller(now, lanes, *wide.shares, bid.batch())) return Loan::kGranted;
  const Duration waited = TimeWaited(now, *wide.shares, reserved);
  // Only the tasks from the first half of the reservation justify a loan. So borrowers that run
  // longer than expected cannot justify each other for ever.
  const Instant half = reserved + (now - reserved) / 2;
  const auto is_short = [&](Duration run) {
    if (run > waited / kRunsPerWait) return false;
    const Instant latest = std::min(half, now - run * kRunsPerWait);
    const auto is_old = [latest](const Lane&, const Chunk& chunk) { return chunk.sent <= latest; };
    return IsKeptOut(lane, wide, is_old) ||
           (is_gang && LacksHosts(now, lanes, *wide.shares, is_old));
  };
  if (is_short(RunTimeOf(bid))) return Loan::kGranted;
  const bool is_untried = bid.batch().costs.CostNs(bid.next.task) == 0 && bid.shares->tasks == 0;
  const bool may_try = is_untried && !lane.chunks.contains(lane.trial) && !Outranks(wide, bid);
  return may_try && is_short(kTrialRun) ? Loan::kOnTrial : Loan::kRefused;
}

}  // namespace fanmill::ventilator
