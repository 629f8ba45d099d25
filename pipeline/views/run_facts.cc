#include "pipeline/views/run_facts.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <utility>

#include "lib/core/needs.h"
#include "lib/report/loss.h"
#include "pipeline/views/requests.h"

namespace fanmill::pipeline::views {
namespace {

using SlotCause = ::fanmill::Cause;

constexpr double kUsualStepSeconds = 0.05;  // from the end of a task to the start of its reader
constexpr double kUsualFormingSeconds = 0.5;

struct BatchPart {
  double Known(SlotCause cause) const { return facts.known_s[static_cast<size_t>(cause)]; }

  TimeFacts facts;
  double from_s = 0;  // by the driver's clock
  double until_s = 0;
  double run_s = 0;   // slot time
  double held_s = 0;  // slot time, including files and failed attempts
};

// Returns the batches in the order of their ends.
std::vector<BatchPart> PartsOf(const Summary& summary) {
  std::vector<BatchPart> parts;
  parts.reserve(summary.batches_size());
  for (const auto& batch : summary.batches()) {
    const pb::BatchReport& report = batch.report();
    BatchPart part{FactsOf(report, batch.details()), InSeconds(report.submitted_unix_us())};
    part.until_s = part.from_s + std::max(InSeconds(report.age_us()), part.facts.elapsed_s);
    for (const WorkerFacts& worker : part.facts.workers) part.run_s += worker.run_s;
    for (const pb::WorkerReport& worker : report.workers()) {
      const pb::SlotAccount& account = worker.account();
      for (const uint64_t us : {account.run_us(), account.retrying_us(), account.transferring_us()})
        part.held_s += InSeconds(us);
    }
    part.held_s = std::max(part.held_s, part.run_s);
    parts.push_back(std::move(part));
  }
  std::ranges::stable_sort(parts, {}, &BatchPart::until_s);
  return parts;
}

// Batches that overlap may have measured the same wait. This is the least time that gives each
// batch its own figure. It places each wait as late as possible, where later batches can share it.
class SharedTime {
 public:
  // REQUIRES: the batches come in the order of their ends.
  void Add(const BatchPart& batch, double wait_s) {
    if (!(wait_s > 0)) return;
    double before_s = 0;
    for (const auto& [until_s, sum_s] : sums_)
      before_s = std::max(before_s, sum_s - std::max(0.0, until_s - batch.from_s));
    sums_.emplace_back(batch.until_s, std::max(seconds(), before_s + wait_s));
  }
  double seconds() const { return sums_.empty() ? 0 : sums_.back().second; }

 private:
  std::vector<std::pair<double, double>> sums_;  // a moment, and the waits until then
};

class WorkerTotal {
 public:
  void Add(const BatchPart& batch, const WorkerFacts& worker) {
    sum_.number = worker.number;
    sum_.name = worker.name;
    sum_.host = worker.host;
    sum_.slots = std::max(sum_.slots, worker.slots);
    sum_.tasks += worker.tasks;
    sum_.run_s += worker.run_s;
    sum_.files_s += worker.files_s;
    sum_.is_lost |= worker.is_lost;
    sum_.is_last |= worker.is_last;
    sum_.round_trip_s = std::max(sum_.round_trip_s, worker.round_trip_s);
    for (const auto kind : kTransfers) {
      (sum_.*kind).s += (worker.*kind).s;
      (sum_.*kind).bytes += (worker.*kind).bytes;
    }
    present_.Add(batch, worker.present_s);
    silent_.Add(batch, worker.silent_s);
    typical_s_ += worker.run_s / worker.slowness;
    // A second of a lone merge delays the run as much as a second on each slot.
    if (worker.run_s > 0) AddLoad(worker, batch.facts.best_s / batch.run_s);
  }

  WorkerFacts Finish() {
    sum_.present_s = present_.seconds();
    // Two stages may have waited at the same time, as for their common software.
    for (const auto kind : kTransfers) (sum_.*kind).s = std::min((sum_.*kind).s, sum_.present_s);
    sum_.silent_s = silent_.seconds();
    if (typical_s_ > 0) sum_.slowness = sum_.run_s / typical_s_;
    const double scale = run_s_ > 0 ? sum_.run_s / run_s_ : 0;
    if (sum_.load.has_cpu_wait_us()) sum_.load.set_cpu_wait_us(InMicroseconds(cpu_s_ * scale));
    sum_.load.set_disk_wait_us(InMicroseconds(disk_s_ * scale));
    sum_.load.set_swap_wait_us(InMicroseconds(swap_s_ * scale));
    return sum_;
  }

 private:
  static constexpr TransferTime WorkerFacts::*kTransfers[] = {
      &WorkerFacts::results, &WorkerFacts::files, &WorkerFacts::objects};

  // The batch that has suffered most describes the CPUs.
  void AddLoad(const WorkerFacts& worker, double weight) {
    const double cpu_s = weight * InSeconds(worker.load.cpu_wait_us());
    if (worker.load.has_cpu_wait_us() && cpu_s >= worst_cpu_s_) {
      worst_cpu_s_ = cpu_s;
      sum_.load = worker.load;
    }
    run_s_ += weight * worker.run_s;
    cpu_s_ += cpu_s;
    disk_s_ += weight * InSeconds(worker.load.disk_wait_us());
    swap_s_ += weight * InSeconds(worker.load.swap_wait_us());
  }

  WorkerFacts sum_;
  SharedTime present_;
  SharedTime silent_;
  double typical_s_ = 0;  // the run time of its tasks on a typical worker
  double run_s_ = 0;      // This time and the next ones are weighted.
  double cpu_s_ = 0;
  double disk_s_ = 0;
  double swap_s_ = 0;
  double worst_cpu_s_ = 0;
};

std::vector<WorkerFacts> MergeWorkers(const std::vector<BatchPart>& parts) {
  std::map<uint32_t, WorkerTotal> totals;
  for (const BatchPart& part : parts) {
    for (const WorkerFacts& worker : part.facts.workers) totals[worker.number].Add(part, worker);
  }
  std::vector<WorkerFacts> workers;
  workers.reserve(totals.size());
  for (auto& [number, total] : totals) workers.push_back(total.Finish());
  return workers;
}

pb::ServerWaits MergeServer(const Summary& summary, const std::vector<BatchPart>& parts,
                            pb::Role role) {
  pb::ServerWaits merged;
  SharedTime silent;
  SharedTime commits;
  double commits_s = 0;
  double count = 0;
  for (const BatchPart& part : parts) {
    for (const pb::ServerWaits& server : part.facts.servers) {
      if (server.role() != role) continue;
      merged.set_host(server.host());
      silent.Add(part, InSeconds(server.silent_us()));
      commits.Add(part, InSeconds(server.commits().us()));
      commits_s += InSeconds(server.commits().us());
      count += static_cast<double>(server.commits().count());
    }
  }
  merged.set_role(role);
  merged.set_silent_us(InMicroseconds(silent.seconds()));
  // Only the driver sees a silence between two batches.
  for (const auto& seen : summary.silences()) {
    if (seen.role() != role || ToSeconds(seen.us()) <= silent.seconds()) continue;
    if (!seen.host().empty()) merged.set_host(seen.host());
    merged.set_silent_us(seen.us());
  }
  if (commits_s <= 0) return merged;
  merged.mutable_commits()->set_us(InMicroseconds(commits.seconds()));
  merged.mutable_commits()->set_count(
      static_cast<uint64_t>(std::min(count * commits.seconds() / commits_s, 1e18)));
  return merged;
}

// For a worker, the other stages are other batches too.
double ForeignSeconds(const BatchPart& part, const std::vector<BatchPart>& parts) {
  double other_s = part.Known(SlotCause::kOtherBatch);
  for (const BatchPart& own : parts) {
    const double overlap_s =
        std::min(own.until_s, part.until_s) - std::max(own.from_s, part.from_s);
    if (&own != &part && overlap_s > 0)
      other_s -= std::min(overlap_s, own.held_s / std::max(1.0, part.facts.slots));
  }
  return other_s;
}

// The replay already has the limits of memory, items and `max-running`.
void AddKnownCauses(const std::vector<BatchPart>& parts, double most_s, TimeFacts& facts) {
  using enum ::fanmill::Cause;
  std::map<SlotCause, SharedTime> shared;
  for (const BatchPart& part : parts) {
    for (const SlotCause cause : {kFiles, kSoftware, kRetrying})
      facts.known_s[static_cast<size_t>(cause)] += part.Known(cause);
    for (const SlotCause cause : {kPaused, kBackingOff, kDraining})
      shared[cause].Add(part, part.Known(cause));
    shared[kOtherBatch].Add(part, ForeignSeconds(part, parts));
    const double forming_s = part.until_s - part.from_s - part.facts.elapsed_s;
    if (forming_s > kUsualFormingSeconds) shared[kStarting].Add(part, forming_s);
  }
  for (const auto& [cause, time] : shared)
    facts.known_s[static_cast<size_t>(cause)] = time.seconds();
  for (double& seconds : facts.known_s) seconds = std::min(seconds, most_s);
}

// Returns the share of the work that is left without the pauses of workers.
double UnfrozenShare(const Summary& summary, const std::vector<BatchPart>& parts) {
  double frozen_s = 0;
  double proven_s = 0;  // FactsOf has taken so much off the run times.
  for (const auto& batch : summary.batches()) {
    proven_s += InSeconds(batch.report().summary().run_us()) * CpusOf(batch.report().needs());
    for (const pb::WorkerReport& worker : batch.report().workers())
      frozen_s += InSeconds(worker.account().frozen_us());
  }
  for (const BatchPart& part : parts) proven_s -= part.run_s;
  double extra_s = 0;
  for (const StageSummary& stage : summary.stages()) {
    if (stage.costs().has_expected_work_us())
      extra_s += ToSeconds(stage.work_us()) - ToSeconds(stage.costs().expected_work_us());
  }
  const double work_s = ToSeconds(summary.work_us());
  frozen_s = std::min({frozen_s, std::max(proven_s, extra_s), work_s});
  return frozen_s > 0 ? 1 - frozen_s / work_s : 1;
}

// Unlike the replay, the batches know `on` and the growth of the fleet.
double BestSeconds(const Summary& summary, const std::vector<BatchPart>& parts) {
  SharedTime best;
  for (const BatchPart& part : parts) best.Add(part, part.facts.best_s);
  return std::max({BoundSeconds(summary), ToSeconds(summary.replayed_us()), best.seconds()});
}

// A healthy driver checks the reusable tasks, and needs a moment for each step of the chain.
double UsualOverheadSeconds(const Summary& summary) {
  if (summary.chain().empty()) return ToSeconds(summary.elapsed_us());
  const Link& first = summary.chain(0);
  return std::max(0.0, ToSeconds(first.start_us()) - ToSeconds(first.waited_us())) +
         kUsualStepSeconds * summary.chain_size();
}

// Each wait may hold up the whole run, as at the end of a batch.
void AddIdleTime(double unusual_s, TimeFacts& facts) {
  double measured_s = 0;
  for (const WorkerFacts& worker : facts.workers) {
    measured_s = std::max(measured_s,
                          worker.silent_s + worker.results.s + worker.files.s + worker.objects.s);
  }
  measured_s += InSeconds(facts.submitter.send_link_us());
  for (const pb::ServerWaits& server : facts.servers) {
    measured_s += InSeconds(server.silent_us()) + InSeconds(server.commits().us());
  }
  const double known_s = std::reduce(facts.known_s.begin(), facts.known_s.end());
  facts.end_wait_s =
      std::min(facts.elapsed_s - facts.best_s, std::max(unusual_s - known_s, measured_s));
}

double CpuShareOf(const Summary& summary) {
  double cpu_s = 0;
  double run_s = 0;
  for (const StageSummary& stage : summary.stages()) {
    cpu_s += ToSeconds(stage.costs().cpu_us());
    run_s += ToSeconds(stage.costs().measured_us());
  }
  return run_s > 0 ? cpu_s / run_s : 0;
}

}  // namespace

TimeFacts FactsOfRun(const Summary& summary) {
  const std::vector<BatchPart> parts = PartsOf(summary);
  TimeFacts facts;
  facts.way = summary.is_local() ? TimeFacts::Way::kLocalPipeline : TimeFacts::Way::kPipeline;
  facts.has_ended = summary.state() != Summary::RUNNING;
  facts.elapsed_s = ToSeconds(summary.elapsed_us());
  facts.slots = std::max(summary.slots(), 1U);
  facts.cpu_share = CpuShareOf(summary);
  facts.workers = MergeWorkers(parts);
  for (const pb::Role role : {pb::CONTROLLER, pb::VENTILATOR, pb::SINK, pb::CLIENT})
    facts.servers.push_back(MergeServer(summary, parts, role));
  facts.submitter.set_host(summary.host());
  facts.submitter.set_send_link_us(std::max<int64_t>(summary.own_link().us(), 0));
  facts.submitter.set_send_us(facts.submitter.send_link_us());
  facts.submitter.set_send_bytes(summary.own_link().bytes());

  const double unfrozen = UnfrozenShare(summary, parts);
  facts.best_s = std::min(facts.elapsed_s, unfrozen * BestSeconds(summary, parts));
  facts.tail_s =
      std::max(0.0, facts.best_s - unfrozen * ToSeconds(summary.work_us()) / facts.slots);
  if (summary.replayed_us() > 0 && summary.expected_us() > 0) {
    facts.cost_ratio =
        unfrozen * ToSeconds(summary.replayed_us()) / ToSeconds(summary.expected_us());
  }
  // The replay starts the longest path first, which a run without a history cannot know.
  const double usual_s =
      std::max(facts.best_s, unfrozen * BusyChainSeconds(summary)) + UsualOverheadSeconds(summary);
  const bool is_whole = summary.replayed_us() > 0 && !parts.empty();
  const double unusual_s = is_whole ? std::max(0.0, facts.elapsed_s - usual_s) : 0;
  AddKnownCauses(parts, unusual_s, facts);
  AddIdleTime(unusual_s, facts);
  return facts;
}

double BusyChainSeconds(const Summary& summary) {
  double ran_s = 0;
  double waited_s = 0;
  double other_work_s = ToSeconds(summary.work_us());
  for (const Link& link : summary.chain()) {
    if (link.stage() >= static_cast<uint32_t>(summary.stages_size())) continue;
    ran_s += ToSeconds(link.run_us());
    waited_s += ToSeconds(link.waited_us());
    other_work_s -=
        ToSeconds(link.run_us()) * RequestedCpus(summary.stages(static_cast<int>(link.stage())));
  }
  return ran_s + std::clamp(other_work_s / std::max(summary.slots(), 1U), 0.0, waited_s);
}

}  // namespace fanmill::pipeline::views
