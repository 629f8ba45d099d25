#include "lib/report/timing_report.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <numeric>
#include <utility>

#include "lib/core/names.h"
#include "lib/core/needs.h"
#include "lib/core/sketch.h"
#include "lib/report/batch_counts.h"
#include "lib/report/time_facts.h"

namespace fanmill {
namespace {

uint64_t& Lost(LostTime& lost, Cause cause) { return lost[static_cast<size_t>(cause)]; }

uint64_t Sum(const LostTime& lost) { return std::accumulate(lost.begin(), lost.end(), 0ull); }

std::optional<double> Ratio(double part, double whole) {
  if (whole <= 0) return std::nullopt;
  return part / whole;
}

// What one worker said of its slots, and what the sink says of its tasks.
struct Sources {
  std::string name;
  uint32_t slots = 0;
  uint32_t places = 0;         // tasks that its memory and its items allow at once
  uint64_t slots_offered = 0;  // by all that had its number
  uint64_t attempts_us = 0;    // slots that ran attempts of the batch
  uint64_t retrying_us = 0;    // part of it: further attempts
  LostTime accounted_us{};
  pb::FileBytes file_bytes;
  std::map<std::string, uint64_t> other_owners;
  std::map<std::string, uint64_t> scarce;
  uint64_t tasks = 0;
  uint64_t run_us = 0;     // attempts that became ends, by their own clocks
  uint64_t failed_us = 0;  // attempts that failed and were repeated, likewise
};

void AddAccount(const pb::WorkerReport& worker, bool is_halted, Sources& sources) {
  const pb::SlotAccount& account = worker.account();
  sources.name = worker.name();
  sources.slots = std::max(sources.slots, account.slots());
  sources.places =
      std::max(sources.places, worker.has_places() ? worker.places() : account.slots());
  sources.slots_offered += account.slots();
  sources.attempts_us += account.run_us() + account.retrying_us();
  sources.retrying_us += account.retrying_us();
  Lost(sources.accounted_us, Cause::kStopped) += account.stopped_us();
  Lost(sources.accounted_us, Cause::kStarting) += account.starting_us();
  // R156: An older worker takes a halt for a pause, but no further task is to come.
  const Cause pause = is_halted && !account.halt_is_tail() ? Cause::kTail : Cause::kPaused;
  uint64_t waiting_us = account.waiting_us();
  for (const auto& [cause, us] : {std::pair{pause, account.paused_us()},  // R155, R171
                                  {Cause::kLimited, account.limited_us()},
                                  {Cause::kUnfit, account.unfit_us()},
                                  {Cause::kReserved, account.reserved_us()},
                                  {Cause::kBlocked, account.blocked_us()}}) {
    const uint64_t part = std::min(us, waiting_us);
    Lost(sources.accounted_us, cause) += part;
    waiting_us -= part;
  }
  Lost(sources.accounted_us, Cause::kWaiting) += waiting_us;
  sources.scarce[account.scarce()] += account.unfit_us();
  for (const pb::OwnerTime& other : account.others())
    sources.other_owners[other.owner()] += other.us();
  Lost(sources.accounted_us, Cause::kBackingOff) += account.backing_off_us();
  const uint64_t files_us = std::min(account.files_us(), account.transferring_us());  // R182
  const uint64_t software_us = std::min(account.software_us(), files_us);             // R209
  Lost(sources.accounted_us, Cause::kSoftware) += software_us;
  Lost(sources.accounted_us, Cause::kFiles) += files_us - software_us;
  Lost(sources.accounted_us, Cause::kTransferring) += account.transferring_us() - files_us;
  AddFileBytes(account.file_bytes(), sources.file_bytes);
  Lost(sources.accounted_us, Cause::kOtherBatch) += account.other_us();
  Lost(sources.accounted_us, Cause::kTail) += account.tail_us();
  Lost(sources.accounted_us, Cause::kDraining) += account.draining_us();
}

// A worker that came back under its number has more than one account: they add up.
std::map<uint32_t, Sources> Gather(const pb::BatchReport& report) {
  std::map<uint32_t, Sources> by_number;
  for (const pb::WorkerReport& worker : report.workers()) {
    AddAccount(worker, report.has_halted(), by_number[worker.number()]);
  }
  const uint32_t cpus = CpusOf(report.needs());
  for (const pb::WorkerTasks& tasks : report.summary().workers()) {
    Sources& sources = by_number[tasks.number()];
    sources.tasks += tasks.tasks();
    sources.run_us += tasks.run_us() * cpus;
    sources.failed_us += tasks.failed_us() * cpus;
  }
  return by_number;
}

// Splits the time in which slots ran attempts, but not those that became ends. Failed attempts say
// how long they ran; one that came late does not, but then it or its rival was a further attempt.
void SplitAttempts(const Sources& sources, bool any_late, LostTime& lost) {
  uint64_t left = sources.attempts_us - std::min(sources.attempts_us, sources.run_us);
  const uint64_t failed = std::min(left, sources.failed_us);
  left -= failed;
  const uint64_t repeated = any_late ? std::min(left, sources.retrying_us) : 0;
  Lost(lost, Cause::kRetrying) = failed + repeated;
  Lost(lost, Cause::kHandling) = left - repeated;
}

// The most that the worker's slots can have had; without a limit where that is not known.
uint64_t OfferedMost(const Sources& sources, const pb::BatchSummary& summary) {
  if (sources.slots_offered == 0 || summary.elapsed_us() == 0) return UINT64_MAX;
  return sources.slots_offered * summary.elapsed_us();
}

// Takes what is more than the slots had off what was lost, first where a batch's ends lie.
void CutTo(uint64_t offered_us, WorkerTiming& timing) {
  uint64_t capacity_us = timing.run_us + Sum(timing.lost_us);
  for (const Cause cause :
       {Cause::kTail, Cause::kWaiting, Cause::kBackingOff, Cause::kTransferring, Cause::kStarting,
        Cause::kDraining, Cause::kPaused, Cause::kBlocked, Cause::kReserved, Cause::kLimited,
        Cause::kUnfit, Cause::kOtherBatch, Cause::kFiles, Cause::kSoftware, Cause::kHandling,
        Cause::kStopped, Cause::kRetrying}) {
    if (capacity_us <= offered_us) return;
    const uint64_t cut = std::min(Lost(timing.lost_us, cause), capacity_us - offered_us);
    Lost(timing.lost_us, cause) -= cut;
    capacity_us -= cut;
  }
}

WorkerTiming Time(uint32_t number, const Sources& sources, const pb::BatchSummary& summary) {
  WorkerTiming timing;
  timing.number = number;
  timing.name = sources.name;
  timing.slots = sources.slots;
  timing.tasks = sources.tasks;
  timing.run_us = sources.run_us;
  timing.lost_us = sources.accounted_us;
  timing.file_bytes = sources.file_bytes;
  SplitAttempts(sources, summary.late() > 0, timing.lost_us);
  CutTo(OfferedMost(sources, summary), timing);
  // Usually slots * window. More where tasks ran whose slot has no account.
  timing.capacity_us = timing.run_us + Sum(timing.lost_us);
  return timing;
}

// Adds the parts of one worker's cause to `sums`, but no more than `lost_us` in all.
void AddParts(const std::map<std::string, uint64_t>& parts, uint64_t lost_us,
              std::map<std::string, uint64_t>& sums) {
  for (const auto& [name, us] : parts) {
    const uint64_t part = std::min(us, lost_us);
    if (part > 0) sums[name] += part;
    lost_us -= part;
  }
}

std::vector<NamedTime> LargestFirst(const std::map<std::string, uint64_t>& sums) {
  std::vector<NamedTime> parts;
  parts.reserve(sums.size());
  for (const auto& [name, us] : sums) parts.push_back({name, us});
  std::ranges::stable_sort(parts, std::greater(), &NamedTime::us);
  return parts;
}

// Returns the share of a worker's slots that whole tasks can fill.
double UsableShare(const Sources& worker, uint32_t cpus) {
  const uint32_t tasks = std::min(worker.slots / cpus, worker.places);
  return Ratio(tasks * cpus, worker.slots).value_or(1);
}

void AddPercentiles(const pb::BatchSummary& summary, TimingReport& timing) {
  const Sketch sketch = Sketch::Unpack(summary.task_us());
  if (sketch.count() == 0) return;
  for (const auto& [name, quantile] : {std::pair{"p50", 0.5}, {"p90", 0.9}, {"p99", 0.99}}) {
    timing.task_us.push_back({name, std::min(sketch.Quantile(quantile), timing.longest_us)});
  }
  timing.task_us.push_back({"max", timing.longest_us});
}

std::optional<CpuTime> CpuTimeOf(const pb::BatchSummary& summary) {
  if (summary.cpu_us() == 0) return std::nullopt;
  // A task that could not start has a short run time, and no CPU time.
  const bool is_partial = summary.cpu_run_us() < summary.run_us() - summary.run_us() / 100;
  return CpuTime{summary.cpu_us(), summary.cpu_run_us(), is_partial};
}

std::optional<PeakMemory> PeakMemoryOf(const pb::BatchReport& report) {
  const pb::BatchSummary& summary = report.summary();
  const Sketch peaks = Sketch::Unpack(summary.peak_kib());
  if (peaks.count() == 0) return std::nullopt;
  const uint64_t largest_kib = summary.largest_peak_kib();
  const uint64_t median_kib =
      peaks.count() == 1 ? largest_kib : std::min(peaks.Quantile(0.5), largest_kib);
  PeakMemory memory{peaks.count(), median_kib * 1024, largest_kib * 1024, std::nullopt};
  if (report.retry_of() == 0) memory.largest_number = summary.largest_peak_task() + 1;
  return memory;
}

// `offered_us`: the capacity, but of no slot more than it had, whatever its tasks' clocks say.
// `usable_us`: the part of it that whole tasks can fill.
void AddRatios(uint64_t offered_us, double usable_us, TimingReport& timing) {
  const auto elapsed = static_cast<double>(timing.elapsed_us);
  const auto run = static_cast<double>(timing.run_us);
  const auto task_run = static_cast<double>(timing.task_run_us);
  const auto capacity = static_cast<double>(timing.capacity_us);
  timing.speedup = Ratio(task_run, elapsed);
  if (!timing.ended) return;
  if (timing.expected_us.has_value() && timing.cancelled == 0) {
    timing.cost_ratio = Ratio(task_run, static_cast<double>(*timing.expected_us));
  }
  const double slots = Ratio(static_cast<double>(offered_us), elapsed).value_or(0);
  timing.slots = std::round(slots * 10) / 10;
  const double usable_slots = Ratio(usable_us, elapsed).value_or(0);
  const auto spread = static_cast<uint64_t>(std::llround(Ratio(run, usable_slots).value_or(0)));
  timing.lower_bound_us = std::max(spread, timing.longest_us);
  timing.bound_ratio = Ratio(static_cast<double>(*timing.lower_bound_us), elapsed);
  timing.efficiency = Ratio(run, capacity);
}

void AddWorkers(const pb::BatchReport& report, TimingReport& timing) {
  uint64_t offered_us = 0;
  double usable_us = 0;
  std::map<std::string, uint64_t> other_owners;
  std::map<std::string, uint64_t> scarce;
  for (const auto& [number, sources] : Gather(report)) {
    WorkerTiming worker = Time(number, sources, report.summary());
    const uint64_t its_us = std::min(worker.capacity_us, OfferedMost(sources, report.summary()));
    offered_us += its_us;
    worker.usable_share = UsableShare(sources, timing.cpus);
    usable_us += static_cast<double>(its_us) * worker.usable_share;
    timing.run_us += worker.run_us;
    timing.capacity_us += worker.capacity_us;
    for (size_t i = 0; i < kCauses; ++i) timing.lost_us[i] += worker.lost_us[i];
    AddParts(sources.other_owners, Lost(worker.lost_us, Cause::kOtherBatch), other_owners);
    AddParts(sources.scarce, Lost(worker.lost_us, Cause::kUnfit), scarce);
    timing.has_files |=
        worker.file_bytes.ByteSizeLong() > 0 || Lost(worker.lost_us, Cause::kFiles) > 0;
    AddFileBytes(worker.file_bytes, timing.file_bytes);
    timing.per_worker.push_back(std::move(worker));
  }
  timing.task_run_us = timing.run_us / timing.cpus;
  timing.other_owners = LargestFirst(other_owners);
  timing.scarce = LargestFirst(scarce);
  AddRatios(offered_us, usable_us, timing);
}

}  // namespace

void AddFileBytes(const pb::FileBytes& bytes, pb::FileBytes& sum) {
  sum.set_fetched(sum.fetched() + bytes.fetched());
  sum.set_cached(sum.cached() + bytes.cached());
  sum.set_in_place(sum.in_place() + bytes.in_place());
  sum.set_returned(sum.returned() + bytes.returned());
  sum.set_from_peers(sum.from_peers() + bytes.from_peers());
  sum.set_link_us(sum.link_us() + bytes.link_us());
  sum.set_small_us(sum.small_us() + bytes.small_us());
  sum.set_from_remote(sum.from_remote() + bytes.from_remote());
  sum.set_to_remote(sum.to_remote() + bytes.to_remote());
  sum.set_remote_us(sum.remote_us() + bytes.remote_us());
}

TimingReport MakeTimingReport(const pb::BatchReport& report) {
  TimingReport timing = SumTimes(report);
  SetFindings(FactsOf(report), timing);
  return timing;
}

void SetFindings(const TimeFacts& facts, TimingReport& report) {
  report.findings = FindCauses(facts);
  report.link = report.has_files ? DecidingLink(report.findings, facts.elapsed_s) : std::nullopt;
}

TimingReport SumTimes(const pb::BatchReport& report) {
  const pb::BatchSummary& summary = report.summary();
  TimingReport timing;
  timing.batch = report.batch();
  timing.name = report.name();
  timing.owner = report.owner();
  timing.retry_of = report.retry_of();
  timing.is_gang = report.has_gang();
  if (!timing.is_gang) timing.halted = report.halted().why();
  timing.cancel_reason = report.cancel_reason();
  timing.needs = report.needs();
  timing.cpus = CpusOf(report.needs());
  timing.max_running = report.max_running();
  timing.after_each = report.order().after_each();
  timing.memory_retries = report.memory_retries();
  timing.durability = DurabilityName(report.durability());
  timing.ended = summary.closed();
  timing.complete = report.complete();
  timing.missing.assign(report.missing().begin(), report.missing().end());
  const BatchCounts counts = CountsOf(report);
  timing.tasks = counts.tasks;
  timing.ok = counts.ok;
  timing.failed = counts.failed;
  timing.cancelled = counts.cancelled;
  timing.late = summary.late();
  timing.elapsed_us = summary.elapsed_us();
  if (report.expected_us() != 0) timing.expected_us = report.expected_us();
  timing.longest_us = summary.longest_us();
  AddWorkers(report, timing);
  AddPercentiles(summary, timing);
  timing.cpu = CpuTimeOf(summary);
  timing.memory = PeakMemoryOf(report);
  return timing;
}

}  // namespace fanmill
