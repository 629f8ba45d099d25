#include "lib/report/time_facts.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/needs.h"
#include "lib/core/sketch.h"
#include "lib/report/figures.h"
#include "lib/report/slow_workers.h"

namespace fanmill {
namespace {

constexpr std::array kKnownCauses = {Cause::kStarting,   Cause::kBackingOff, Cause::kRetrying,
                                     Cause::kOtherBatch, Cause::kDraining,   Cause::kPaused,
                                     Cause::kLimited,    Cause::kUnfit,      Cause::kReserved,
                                     Cause::kBlocked,    Cause::kFiles,      Cause::kSoftware};

double SecondsOf(const LostTime& lost, Cause cause) {
  return InSeconds(lost[static_cast<size_t>(cause)]);
}

// All incarnations with one number.
struct Presence {
  WorkerFacts facts;
  double capacity_s = 0;              // slot time, including silence
  double frozen_s = 0;                // slot time
  std::optional<double> idle_from_s;  // when its last attempt ended
  bool has_account = false;
  bool has_left = false;
};

pb::BatchReport WithAccountsSoFar(pb::BatchReport report) {
  for (pb::WorkerReport& worker : *report.mutable_workers()) {
    if (!worker.has_account() && worker.has_so_far()) *worker.mutable_account() = worker.so_far();
  }
  return report;
}

// Returns how long each lost worker was missing, until a new one on its host replaced it.
std::map<const pb::WorkerReport*, double> AbsencesOf(const pb::BatchReport& report) {
  std::set<std::pair<uint32_t, uint64_t>> losses;
  for (const pb::WorkerEvent& event : report.events()) {
    if (event.kind() >= pb::WorkerEvent::DIED) losses.emplace(event.worker(), event.at_us());
  }
  std::multiset<std::pair<std::string, uint64_t>> joins;
  for (const pb::WorkerReport& worker : report.workers())
    joins.emplace(worker.host(), worker.joined_us());
  std::map<const pb::WorkerReport*, double> absences;
  for (const pb::WorkerReport& worker : report.workers()) {
    if (!losses.contains({worker.number(), worker.gone_us()})) continue;
    uint64_t until_us = report.summary().elapsed_us();
    const auto next = joins.lower_bound({worker.host(), worker.gone_us()});
    if (next != joins.end() && next->first == worker.host())
      until_us = joins.extract(next).value().second;
    absences[&worker] = std::max(0.0, InSeconds(until_us) - InSeconds(worker.gone_us()));
  }
  return absences;
}

// Returns the time between workers that have left in good order, and the next ones.
double VacantTime(const pb::BatchReport& report) {
  const double elapsed_s = InSeconds(report.summary().elapsed_us());
  std::map<const pb::WorkerReport*, double> absences = AbsencesOf(report);
  std::multimap<double, double> stays;
  for (const pb::WorkerReport& worker : report.workers())
    stays.emplace(
        InSeconds(worker.joined_us()),
        worker.gone_us() == 0 ? elapsed_s : InSeconds(worker.gone_us()) + absences[&worker]);
  if (!report.summary().closed()) stays.emplace(elapsed_s, elapsed_s);
  double vacant_s = 0;
  double covered_s = 0;
  for (const auto& [from_s, until_s] : stays) {
    vacant_s += std::max(0.0, from_s - covered_s);
    covered_s = std::max(covered_s, until_s);
  }
  return vacant_s;
}

void AddMeasurements(const pb::SlotAccount& account, uint32_t cpus, Presence& presence) {
  WorkerFacts& worker = presence.facts;
  presence.has_account = true;
  presence.frozen_s += InSeconds(account.frozen_us());
  worker.results.s += InSeconds(account.results_link_us());
  worker.results.bytes += account.results_bytes();
  worker.round_trip_s = InSeconds(account.round_trip_us());
  if (!account.has_load()) return;
  const pb::HostLoad& load = account.load();
  const pb::HostLoad before = std::exchange(worker.load, load);
  if (load.has_cpu_wait_us())
    worker.load.set_cpu_wait_us(before.cpu_wait_us() + load.cpu_wait_us() * cpus);
  worker.load.set_disk_wait_us(before.disk_wait_us() + load.disk_wait_us() * cpus);
  worker.load.set_swap_wait_us(before.swap_wait_us() + load.swap_wait_us() * cpus);
}

std::map<uint32_t, Presence> PresencesOf(const pb::BatchReport& report) {
  double down_s = 0;  // A worker's clock may have stood still together with the controller's.
  for (const pb::ServerWaits& server : report.servers()) {
    if (server.role() == pb::CONTROLLER) down_s = InSeconds(server.silent_us());
  }
  const std::map<const pb::WorkerReport*, double> absences = AbsencesOf(report);
  std::map<uint32_t, Presence> presences;
  for (const pb::WorkerReport& each : report.workers()) {
    Presence& presence = presences[each.number()];
    WorkerFacts& worker = presence.facts;
    const pb::SlotAccount& account = each.account();
    const double until_s =
        InSeconds(each.gone_us() != 0 ? each.gone_us() : report.summary().elapsed_us());
    double present_s = std::max(0.0, until_s - InSeconds(each.joined_us()));
    if (each.has_account()) {
      present_s = std::min(present_s,
                           InSeconds(account.window_us()) + InSeconds(each.silent_us()) + down_s);
      AddMeasurements(account, CpusOf(report.needs()), presence);
      presence.idle_from_s =
          std::max(presence.idle_from_s.value_or(0),
                   account.after_us() > 0 && account.after_us() >= account.window_us()
                       ? 0
                       : until_s - InSeconds(account.after_us()));
    }
    const double absent_s = absences.contains(&each) ? absences.at(&each) : 0;
    worker.name = each.name();
    worker.host = each.host();
    worker.slots = std::max({worker.slots, each.slots(), account.slots()});
    // The worker notices even a pause that falls between two heartbeats.
    const double paused_s = InSeconds(account.frozen_us()) / std::max(1U, worker.slots);
    worker.silent_s += std::max(InSeconds(each.silent_us()), down_s > 0 ? 0 : paused_s) + absent_s;
    presence.has_left |= each.gone_us() != 0;
    worker.is_lost |= absences.contains(&each);
    presence.capacity_s += (present_s + absent_s) * worker.slots;
  }
  return presences;
}

// Returns how much of a worker's transfer time the sink's disk can explain. A download or a small
// upload may wait for the running commit, and then for the next one.
double CommitWaits(const pb::SlowCommits& commits, uint64_t tasks, const pb::FileBytes& bytes,
                   double transfers_at_once) {
  constexpr double kCommitsPerTransfer = 2;
  if (commits.count() == 0) return 0;
  const int ways =
      (bytes.fetched() > 0 ? 1 : 0) + (bytes.returned() > 0 && bytes.small_us() > 0 ? 1 : 0);
  const double waits = kCommitsPerTransfer * ways * static_cast<double>(tasks);
  return InSeconds(commits.us()) *
         std::min(waits / static_cast<double>(commits.count()), transfers_at_once);
}

// Collects the facts of one batch. The sums are slot times until Finish.
class BatchTimes {
 public:
  explicit BatchTimes(const TimingReport& timing, TimeFacts facts)
      : timing_(timing), facts_(std::move(facts)) {}

  void Add(const WorkerTiming& timing, const Presence& presence) {
    WorkerFacts& worker = facts_.workers.emplace_back(presence.facts);
    worker.number = timing.number;
    worker.tasks = timing.tasks;
    if (worker.name.empty()) worker.name = absl::StrCat("worker ", timing.number);
    worker.run_s = RunTime(timing, presence);
    const double capacity_s = std::max(presence.capacity_s, InSeconds(timing.capacity_us));
    worker.present_s = std::min(facts_.elapsed_s, capacity_s / std::max(1U, worker.slots));
    worker.gaps_s = capacity_s - worker.run_s - SecondsOf(timing.lost_us, Cause::kTail);
    for (const Cause cause : kKnownCauses) {
      Known(cause) += SecondsOf(timing.lost_us, cause);
      worker.gaps_s -= SecondsOf(timing.lost_us, cause);
    }
    Known(Cause::kDraining) += AbandonedTime(timing, presence);
    worker.gaps_s = std::max(0.0, worker.gaps_s - AbandonedTime(timing, presence));
    facts_.gaps_s += worker.gaps_s;
    facts_.tail_s += SecondsOf(timing.lost_us, Cause::kTail);
    worker.files_s =
        SecondsOf(timing.lost_us, Cause::kFiles) + SecondsOf(timing.lost_us, Cause::kSoftware);
    const pb::FileBytes& bytes = timing.file_bytes;
    worker.files = {FileLinkTime(worker, bytes),
                    bytes.fetched() + bytes.from_peers() + bytes.returned()};
    worker.objects = {std::min(InSeconds(bytes.remote_us()), worker.present_s),
                      bytes.from_remote() + bytes.to_remote()};
    capacity_s_ += capacity_s;
    usable_s_ += capacity_s * timing.usable_share;
    run_s_ += worker.run_s;
  }

  // `after_s` follows the end of the last attempt. `dry_s` lies between the last start and that
  // end.
  TimeFacts Finish(double after_s, double dry_s) {
    facts_.best_s = facts_.elapsed_s;
    if (usable_s_ <= 0 || facts_.elapsed_s <= facts_.vacant_s) return std::move(facts_);
    const double slots = capacity_s_ / (facts_.elapsed_s - facts_.vacant_s);
    facts_.gaps_s = facts_.gaps_s / slots + facts_.vacant_s;
    facts_.tail_s /= slots;
    for (double& seconds : facts_.known_s) seconds /= slots;
    facts_.longest_task_s = std::max(facts_.median_task_s, facts_.longest_task_s - frozen_task_s_);
    if (facts_.cost_ratio.has_value() && frozen_s_ > 0)
      *facts_.cost_ratio *= run_s_ / (run_s_ + frozen_s_);
    SplitTail(after_s);
    UncoverTail(slots, dry_s);
    const double spread_s = run_s_ / SplitLimits(slots);
    facts_.best_s =
        IsWhole() ? std::max(spread_s, facts_.longest_task_s) : spread_s + facts_.tail_s;
    // While one of very few tasks is held up, the other slots wait for it.
    const double width =
        std::clamp(static_cast<double>(timing_.tasks) * timing_.cpus, std::min(1.0, slots), slots);
    for (const Cause cause : {Cause::kRetrying, Cause::kFiles, Cause::kSoftware})
      Known(cause) *= slots / width;
    return std::move(facts_);
  }

 private:
  double& Known(Cause cause) { return facts_.known_s[static_cast<size_t>(cause)]; }
  // Returns true if the run times of all tasks are known.
  bool IsWhole() const { return timing_.ended && timing_.cancelled == 0; }

  // Returns the slot time of the attempts that a leaving worker has stopped.
  double AbandonedTime(const WorkerTiming& timing, const Presence& presence) const {
    return presence.has_left && IsWhole() ? SecondsOf(timing.lost_us, Cause::kStopped) : 0;
  }

  // A pause of a worker is part of the run times, as far as it has prolonged them.
  double RunTime(const WorkerTiming& timing, const Presence& presence) {
    const double run_s = InSeconds(timing.run_us) + SecondsOf(timing.lost_us, Cause::kStopped) -
                         AbandonedTime(timing, presence);
    const double without_result_s = SecondsOf(timing.lost_us, Cause::kHandling);
    if (!timing_.ended) return std::max(0.0, run_s + without_result_s - presence.frozen_s);
    const double usual_s = facts_.median_task_s * static_cast<double>(timing.tasks) * timing_.cpus;
    const double beyond_expected_s =
        InSeconds(timing_.run_us) * (1 - 1 / std::max(1.0, facts_.cost_ratio.value_or(1)));
    const double frozen_s = std::min({run_s, presence.frozen_s - without_result_s,
                                      std::max(run_s - usual_s, beyond_expected_s)});
    if (frozen_s <= 0) return run_s;
    frozen_s_ += frozen_s;
    frozen_task_s_ = std::max(
        frozen_task_s_,
        frozen_s / std::max(1.0, std::min<double>(timing.slots, static_cast<double>(timing.tasks) *
                                                                    timing_.cpus)));
    return run_s - frozen_s;
  }

  // The worker sums transfers that overlap. Each of them also lasts while one end is silent.
  double FileLinkTime(const WorkerFacts& worker, const pb::FileBytes& bytes) const {
    constexpr uint64_t kFetchesAhead = 4;
    const auto transfers = static_cast<double>(
        std::clamp<uint64_t>(worker.tasks, 1, uint64_t{2} * worker.slots + kFetchesAhead));
    double sum_s = InSeconds(bytes.link_us()) + InSeconds(bytes.small_us());
    double silent_s = worker.silent_s;
    for (const pb::ServerWaits& server : facts_.servers) {
      if (server.role() != pb::VENTILATOR) silent_s += InSeconds(server.silent_us());
      if (server.role() == pb::SINK)
        sum_s -= CommitWaits(server.commits(), worker.tasks, bytes, transfers);
    }
    return std::max(0.0, std::min(sum_s - silent_s * transfers, worker.present_s - silent_s));
  }

  // No running task explains the time after the last attempt, or a tail beyond the longest task.
  void SplitTail(double after_s) {
    const double all_s = facts_.tail_s;
    facts_.tail_s = std::max(0.0, all_s - after_s);
    if (IsWhole()) facts_.tail_s = std::min(facts_.tail_s, facts_.longest_task_s);
    const double filled_s = std::clamp(after_s - all_s, 0.0, Known(Cause::kOtherBatch));
    Known(Cause::kOtherBatch) -= filled_s;
    facts_.end_wait_s = all_s - facts_.tail_s + filled_s;
  }

  // Other batches, a pause and a late seal take nothing while all remaining tasks are running.
  void UncoverTail(double slots, double dry_s) {
    const auto move_to_tail = [this](double& from_s, double tail_max_s) {
      const double moved_s = std::clamp(tail_max_s - facts_.tail_s, 0.0, from_s);
      from_s -= moved_s;
      facts_.tail_s += moved_s;
    };
    // The other slots have ended their own last tasks first.
    const double tail_s = (dry_s - facts_.median_task_s / 2) * (1 - timing_.cpus / slots);
    if (facts_.input_s >= tail_s) move_to_tail(facts_.gaps_s, tail_s);
    const auto open = static_cast<double>(timing_.tasks - timing_.ok - timing_.failed);
    const bool may_all_run = !IsWhole() && open * timing_.cpus <= slots;
    for (const Cause cause : {Cause::kOtherBatch, Cause::kPaused})
      move_to_tail(Known(cause), may_all_run ? facts_.elapsed_s : tail_s);
  }

  // A limit explains idle slots only while the permitted ones run tasks. Returns the slots that
  // count for the best time: all that can take a task, or could with a smaller --memory.
  double SplitLimits(double slots) {
    const double fitting = slots * usable_s_ / capacity_s_;
    const double allowed = static_cast<double>(timing_.max_running) * timing_.cpus;
    facts_.slots = allowed > 0 ? std::min(fitting, allowed) : fitting;
    const double unfit_s = run_s_ / fitting - run_s_ / slots;
    const auto keep = [this](Cause cause, double most_s) {
      if (Known(cause) == 0) return;
      // Without the limit, the last tasks would not have run alone either.
      const double of_tail_s = std::clamp(most_s - Known(cause), 0.0, facts_.tail_s);
      const double rest_s = std::max(0.0, Known(cause) - most_s);
      Known(cause) += of_tail_s - rest_s;
      facts_.tail_s -= of_tail_s;
      facts_.gaps_s += rest_s;
      for (WorkerFacts& worker : facts_.workers) worker.gaps_s += rest_s * worker.slots;
    };
    if (allowed > 0) keep(Cause::kLimited, run_s_ / facts_.slots - run_s_ / slots);
    if (unfit_s > 0 && Known(Cause::kOtherBatch) == 0 && timing_.memory_retries == 0)
      keep(Cause::kUnfit, unfit_s);
    if (facts_.scarce == kScarceMemory) return slots;
    Known(Cause::kUnfit) = std::max(0.0, Known(Cause::kUnfit) - unfit_s);
    return fitting;
  }

  const TimingReport& timing_;
  TimeFacts facts_;
  double capacity_s_ = 0;
  double usable_s_ = 0;
  double run_s_ = 0;
  double frozen_s_ = 0;
  double frozen_task_s_ = 0;  // the most of one task
};

TimeFacts TotalsOf(const pb::BatchReport& report, const TimingReport& timing,
                   const pb::DeclaredCosts& declared) {
  TimeFacts facts;
  facts.way = report.group() != 0 ? TimeFacts::Way::kPipeline : TimeFacts::Way::kSubmit;
  if (report.has_job()) facts.way = TimeFacts::Way::kSlurm;
  facts.vacant_s = VacantTime(report);
  facts.has_ended = timing.ended;
  facts.elapsed_s = InSeconds(timing.elapsed_us);
  facts.cost_ratio = timing.cost_ratio;
  if (!timing.cost_ratio.has_value() && declared.ok_cost_us() > 0)
    facts.cost_ratio = InSeconds(declared.ok_run_us()) / InSeconds(declared.ok_cost_us());
  if (timing.cpu.has_value()) facts.cpu_share = Percent(timing.cpu->us, timing.cpu->run_us) / 100;
  facts.longest_task_s = InSeconds(timing.longest_us);
  if (!timing.task_us.empty()) facts.median_task_s = InSeconds(timing.task_us.front().us);
  facts.servers.assign(report.servers().begin(), report.servers().end());
  facts.input_s = InSeconds(report.input_us());
  facts.submitter = report.submitter();
  facts.fetched_bytes = timing.file_bytes.fetched();
  // Older servers do not measure the queue, but a submitter sends the files before their task.
  if (report.servers().empty() && MaySupplyFillLink(facts))
    facts.input_s =
        facts.elapsed_s *
        Percent(timing.lost_us[static_cast<size_t>(Cause::kWaiting)], timing.capacity_us) / 100;
  facts.scarce = ScarcestOf(timing);
  if (!timing.other_owners.empty()) facts.other_owner = timing.other_owners.front().name;
  facts.is_gang = timing.is_gang;
  facts.max_running = timing.max_running;
  facts.after_each = timing.after_each;
  return facts;
}

}  // namespace

bool MaySupplyFillLink(const TimeFacts& facts) {
  constexpr double kBytesPerSecondMin = 50'000;  // Few links are slower.
  return facts.way == TimeFacts::Way::kSubmit && facts.submitter.send_us() == 0 &&
         static_cast<double>(facts.fetched_bytes) > kBytesPerSecondMin * facts.elapsed_s;
}

bool NeedsDetails(const pb::BatchReport& report) {
  const pb::BatchSummary& summary = report.summary();
  if (report.expected_us() != 0 && summary.ok() > 0 && (!summary.closed() || summary.cancelled()))
    return true;
  std::vector<double> means;
  for (const pb::WorkerTasks& worker : summary.workers()) {
    if (worker.tasks() > 0)
      means.push_back(InSeconds(worker.run_us()) / static_cast<double>(worker.tasks()));
  }
  if (means.size() < 2) return false;
  constexpr double kNotable = 1.1;
  return std::ranges::max(means) > kNotable * std::ranges::min(means) ||
         (report.expected_us() != 0 &&
          InSeconds(summary.run_us()) > kNotable * InSeconds(report.expected_us()));
}

TimeFacts FactsOf(const pb::BatchReport& report, const pb::BatchDetails& details) {
  const pb::BatchReport filled = WithAccountsSoFar(report);
  const TimingReport timing = SumTimes(filled);
  std::map<uint32_t, Presence> presences = PresencesOf(filled);
  std::map<uint32_t, WorkerSpeed> speeds = SpeedsOf(report, details);
  std::optional<double> last_s;
  for (const auto& [number, presence] : presences) last_s = std::max(last_s, presence.idle_from_s);
  BatchTimes times(timing, TotalsOf(report, timing, details.declared()));
  for (const WorkerTiming& worker : timing.per_worker) {
    Presence& presence = presences[worker.number];
    // Its slots may be running tasks that have no result yet.
    if (!timing.ended && !presence.has_account)
      presence.capacity_s = presence.facts.silent_s * presence.facts.slots;
    presence.facts.is_last = presence.idle_from_s == last_s;
    presence.facts.slowness = speeds[worker.number].slowness;
    times.Add(worker, presence);
  }
  const double elapsed_s = InSeconds(timing.elapsed_us);
  const double end_s = std::min(elapsed_s, last_s.value_or(elapsed_s));
  const double dry_s = details.workers().empty() ? 0 : end_s - InSeconds(details.last_start_us());
  return times.Finish(elapsed_s - end_s, std::min(dry_s, InSeconds(timing.longest_us)));
}

}  // namespace fanmill
