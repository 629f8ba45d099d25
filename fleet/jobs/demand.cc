#include "fleet/jobs/demand.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "lib/core/duration_text.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"

namespace fanmill::fleet {
namespace {

uint64_t Surplus(uint64_t count, uint64_t other) { return count - std::min(count, other); }

// Returns true if further workers cannot cure the reason why a running batch waits. R152
bool IsBeyondWorkers(const pb::BatchProgress& batch) {
  constexpr pb::WaitKind kKinds[] = {
      pb::WAIT_SERVER,   pb::WAIT_SINK_DISK, pb::WAIT_SINK_FULL,      pb::WAIT_SILENT_WORKER,
      pb::WAIT_BACK_OFF, pb::WAIT_SUBMITTER, pb::WAIT_SUBMITTER_GONE, pb::WAIT_SHUTDOWN,
      pb::WAIT_ENDING,   pb::WAIT_REMOTE};
  return std::ranges::count(kKinds, client::WaitKindOf(batch)) > 0;
}

// Returns the tasks that no worker has, and that wait for no other task.
uint64_t UnassignedOf(const pb::BatchProgress& batch) {
  return Surplus(batch.tasks(), client::EndedOf(batch) + batch.outstanding() + batch.blocked());
}

uint64_t StartableOf(const pb::BatchProgress& batch) {
  if (batch.started()) return batch.startable();
  const uint64_t tasks = UnassignedOf(batch);
  return batch.max_running() == 0 ? tasks : std::min<uint64_t>(tasks, batch.max_running());
}

// Returns the tasks that may join the `startable` ones, such as the rest of a pipeline's stage.
// An open batch counts as enough for any shared GPU.
uint64_t LaterOf(const pb::BatchProgress& batch, uint64_t startable) {
  const uint64_t tasks = batch.sealed() ? batch.blocked() : kSharesMax;
  if (batch.max_running() == 0) return tasks;
  return std::min(tasks, Surplus(batch.max_running(), startable + batch.outstanding()));
}

double MinutesPerTask(const pb::BatchProgress& batch, const Pace& pace) {
  // The first minute of a batch shows whether its tasks are short.
  const Duration unknown = client::AgeOf(batch) < kMinute ? Duration{0} : kMinute;
  const Duration mean = client::CostOf(batch) > Duration{0} ? client::CostOf(batch) : unknown;
  // A task that has failed does not show how long the others take.
  const uint64_t declared_us =
      batch.ok() > 0 || batch.tasks() == 0 ? 0 : batch.expected_us() / batch.tasks();
  // The longest tasks of a pipeline go first, so their mean says little about the others. R221
  const uint64_t expected_us =
      batch.estimate_us() > 0 ? batch.estimate_us() : std::max<uint64_t>(mean.count(), declared_us);
  const auto cost_us = std::max<uint64_t>(pace.Cost().count(), expected_us);
  return static_cast<double>(cost_us) / static_cast<double>(kMinute.count());
}

struct Load {
  uint64_t startable = 0;
  double minutes = 0;  // of the tasks that run or wait
  uint64_t places = 0;

  // Returns enough further places for a minute of work in each, or one for each startable task.
  uint64_t PlacesWanted() const {
    const double more = std::max(minutes - static_cast<double>(places), places == 0 ? 1.0 : 0.0);
    return more < static_cast<double>(startable) ? static_cast<uint64_t>(more) : startable;
  }
};

// Adds up the batches of one status.
class DemandSum {
 public:
  DemandSum(const pb::CommandReply& status, const std::map<std::string, JobShape>& shapes) {
    for (const pb::Member& member : status.members()) {
      if (!client::IsReadyWorker(member)) {
        if (member.role() == pb::WORKER && !member.gone()) leaving_slots_ += member.slots();
        continue;
      }
      const auto job = shapes.find(member.name());
      workers_.push_back({OfferOf(member), std::nullopt});
      if (job != shapes.end() && member.running() > 0) workers_.back().busy_for = job->second;
    }
  }

  bool HasWorkers() const { return !workers_.empty(); }

  // Returns the most tasks of the batch that can be running. Workers hold its other outstanding
  // ones in their queues, and hand them over to a new worker.
  uint64_t RunningMax(const pb::BatchProgress& batch, const Needs& needs) {
    if (!IsCounted(needs) || !HasWorkers()) return batch.outstanding();
    return std::min(batch.outstanding(), SupplyFor(needs).all_places + leaving_slots_);
  }

  // `load.places` is an upper limit. `barrier`: the batch starts only with so many workers.
  void Add(const pb::BatchProgress& batch, const Needs& needs, Load load, uint32_t barrier) {
    if (!IsCounted(needs)) return;
    Supply& supply = SupplyFor(needs);
    const bool can_run = load.places > 0;
    load.places = std::min(load.places, supply.places);
    const JobShape shape = JobShape::Of(needs.amounts);
    Load& sum = loads_[shape];
    sum = {sum.startable + load.startable, sum.minutes + load.minutes,
           std::max(sum.places, load.places)};
    if (load.startable == 0) return;
    if (!demands_.contains(shape)) demands_[shape] = {batch.batch(), needs, batch.waiting()};
    Demand& demand = demands_[shape];
    // The places of the shape may have too little time left for this batch.
    demand.tasks = std::max(demand.tasks, load.PlacesWanted());
    demand.later += LaterOf(batch, load.startable);
    const auto lacking = static_cast<uint32_t>(Surplus(barrier, supply.workers));
    demand.workers_min = std::max(demand.workers_min, lacking);
    demand.is_awaited = demand.is_awaited || !can_run || supply.workers == 0 || lacking > 0;
    if (can_run && !std::exchange(supply.is_listed, true)) demand.running.push_back(needs);
  }

  std::map<JobShape, Demand> Take() {
    for (auto& [shape, demand] : demands_) {
      demand.tasks = std::max(demand.tasks, loads_[shape].PlacesWanted());
      demand.startable = loads_[shape].startable;
    }
    return std::move(demands_);
  }

 private:
  struct Worker {
    Offer offer;
    std::optional<JobShape> busy_for;  // the shape of its job, while it runs tasks
  };
  struct Supply {
    uint64_t workers = 0;
    uint64_t places = 0;
    uint64_t all_places = 0;  // including those of busy jobs of other shapes
    bool is_listed = false;   // in Demand::running
  };

  bool IsCounted(const Needs& needs) const {
    return supplies_.size() < kNeedsCountedMax || supplies_.contains(needs);
  }

  // A busy job of another shape gives no places, because its tasks may take hours.
  Supply& SupplyFor(const Needs& needs) {
    const auto [entry, is_new] = supplies_.try_emplace(needs);
    if (!is_new) return entry->second;
    const JobShape shape = JobShape::Of(needs.amounts);
    for (const Worker& worker : workers_) {
      if (!Suits(worker.offer, needs)) continue;
      ++entry->second.workers;
      const uint32_t places = Places(worker.offer.amounts, needs.amounts);
      entry->second.all_places += places;
      if (worker.busy_for.value_or(shape) == shape) entry->second.places += places;
    }
    return entry->second;
  }

  std::vector<Worker> workers_;
  uint64_t leaving_slots_ = 0;  // of the workers that live, but take no tasks
  std::map<Needs, Supply> supplies_;
  std::map<JobShape, Load> loads_;
  std::map<JobShape, Demand> demands_;
};

// Returns the most tasks of the batch that the ready workers can run at once.
uint64_t PlacesMaxOf(const pb::BatchProgress& batch) {
  if (batch.started()) return batch.places();
  return client::WaitKindOf(batch) == pb::WAIT_NO_WORKER ? 0 : UINT64_MAX;
}

// The status does not tell how many tasks wait for more memory, but at most `memory_retries` do.
// A job with more memory can run the other tasks too. R167
void AddTasks(const client::BatchStatus& status, Needs needs, const Pace& pace, DemandSum& sum) {
  const pb::BatchProgress& batch = status.progress;
  const uint64_t startable = StartableOf(batch);
  const uint64_t places = PlacesMaxOf(batch);
  const uint64_t larger = batch.memory_wanted_bytes() > needs.amounts.memory_bytes
                              ? std::min(startable, std::max<uint64_t>(batch.memory_retries(), 1))
                              : 0;
  const auto minutes = [&batch, &pace](uint64_t tasks) {
    return static_cast<double>(tasks) * MinutesPerTask(batch, pace);
  };
  const uint64_t others = Surplus(UnassignedOf(batch), larger) + batch.outstanding();
  const bool counts_queued = pace.Cost() >= kMinute && batch.max_running() == 0;
  const uint64_t queued = counts_queued ? batch.outstanding() - sum.RunningMax(batch, needs) : 0;
  sum.Add(batch, needs, {startable - larger + queued, minutes(others), places},
          status.phase == pb::FORMING ? batch.min_workers() : 0);
  if (larger == 0) return;
  needs.amounts.memory_bytes = batch.memory_wanted_bytes();
  sum.Add(batch, needs, {larger, minutes(larger), places}, 0);
}

bool MayStartTasks(const client::BatchStatus& status) {
  const pb::BatchProgress& batch = status.progress;
  if (status.ended() || status.phase == pb::DRAINING || client::IsHeld(batch)) return false;
  if (batch.paused() || batch.has_halted()) return false;
  return batch.started() || client::WaitKindOf(batch) != pb::WAIT_EARLIER_BATCH;
}

}  // namespace

bool Demand::IsServedBy(const pb::Member& worker) const {
  const Offer offer = OfferOf(worker);
  return std::ranges::any_of(running,
                             [&offer](const Needs& each) { return bool{Suits(offer, each)}; });
}

std::string Demand::WhyNotServedBy(const pb::Member& worker) const {
  Mismatch mismatch(needs);
  mismatch.Add(OfferOf(worker), worker.name());
  const std::string text = mismatch.Text();
  return text.empty() ? waiting : text;
}

uint32_t PlacesOn(const pb::Member& worker, const JobShape& shape) {
  return Places(OfferOf(worker).amounts, shape.ToAmounts());
}

Demands DemandCounter::Count(const pb::CommandReply& status,
                             const std::map<std::string, JobShape>& shapes, Duration passed) {
  Demands demands;
  DemandSum sum(status, shapes);
  std::map<uint32_t, Pace> paces;
  for (const client::BatchStatus& each : client::BatchesOf(status)) {
    const pb::BatchProgress& batch = each.progress;
    Pace& pace = paces[batch.batch()] = paces_[batch.batch()];
    if (!MayStartTasks(each)) continue;
    Needs needs = NeedsOf(batch);
    needs.handler.clear();
    NoteUse(batch, needs, pace, demands);
    const bool is_stuck = each.phase == pb::RUNNING && IsBeyondWorkers(batch);
    if (is_stuck && sum.HasWorkers()) continue;
    const bool has_waiting = StartableOf(batch) > 0;
    const uint64_t running = batch.outstanding() == 0 ? 0 : sum.RunningMax(batch, needs);
    pace.See(batch, running, has_waiting || running < batch.outstanding(), passed);
    std::optional<Problem> problem = WhyNoJobSuits(kind_, batch, tags_);
    const bool blocks = !problem.has_value() || PlacesMaxOf(batch) == 0;
    if (problem.has_value() && !has_waiting) continue;
    if (!problem.has_value()) problem = WhyTooLong(batch, has_waiting, pace);
    if (!problem.has_value()) {
      AddTasks(each, std::move(needs), pace, sum);
    } else if (demands.without_jobs.size() < kBatchesWithoutJobsMax) {
      demands.without_jobs.emplace_back(*std::move(problem), blocks);
    } else {
      ++demands.further_without_jobs;
    }
  }
  paces_ = std::move(paces);
  demands.shapes = sum.Take();
  return demands;
}

void DemandCounter::NoteUse(const pb::BatchProgress& batch, const Needs& needs, const Pace& pace,
                            Demands& demands) const {
  const bool ends_jobs = batch.ended_jobs() >= kEndedJobsMax;  // R219
  JobShape shape = JobShape::Of(needs.amounts);
  for (const uint64_t bytes : {shape.memory_bytes, batch.memory_wanted_bytes()}) {
    shape.memory_bytes = std::max(shape.memory_bytes, bytes);
    ShapeUse& use = demands.uses[shape];
    use = {use.has_new_success || pace.has_new_success(), use.ends_jobs || ends_jobs};
  }
  if (!ends_jobs || demands.job_ender.has_value()) return;
  const std::string task = absl::StrCat(batch.batch(), ".", batch.ended_jobs_task() + 1);
  demands.job_ender = kind_.ProblemOf(
      "task_ends_jobs",
      absl::StrCat(batch.ended_jobs(), " jobs have ended while task ", task, " ran"),
      "if it exceeds their memory, disk or --time, request more; to drop it: fanmill cancel " +
          task);
}

// Without a known run time, two whole jobs without the end of a task show it. A task that resumes
// from its checkpoints has further attempts, but the jobs that end under it do not count. R294
std::optional<Problem> DemandCounter::WhyTooLong(const pb::BatchProgress& batch, bool has_waiting,
                                                 const Pace& pace) const {
  if (job_time_ == Duration{0}) return std::nullopt;
  const auto wanted = static_cast<int64_t>(std::min<uint64_t>(batch.time_wanted_us(), INT64_MAX));
  const Duration cost = wanted > 0 ? Micros(wanted) : client::CostOf(batch);
  const std::string end = ", and a job ends after " + AboutText(job_time_);
  std::string why;
  if (has_waiting && cost > job_time_ - kJobOverhead) {
    why = absl::StrCat("a task takes about ", AboutText(cost), end, "; a job must be ",
                       AboutText(kJobOverhead), " longer than a task");
  } else if (pace.without_end() > 2 * job_time_ &&
             (batch.retried() == 0 || batch.ended_jobs() > 0)) {
    why = absl::StrCat("no task has ended for ", AboutText(pace.without_end()), end);
  } else {
    return std::nullopt;
  }
  return kind_.ProblemOf("job_too_short",
                         absl::StrCat("batch ", batch.batch(), " gets no jobs: ", why),
                         "run " + kind_.Up() + " again with a longer --time");
}

std::optional<Problem> WhyNoJobSuits(const SchedulerKind& kind, const pb::BatchProgress& batch,
                                     const std::set<std::string>& tags) {
  const std::string start = absl::StrCat("batch ", batch.batch(), " gets no jobs: ");
  if (batch.has_gang()) {
    return kind.ProblemOf("gang", start + "with --nodes, its parts have to start together",
                          "start workers on enough hosts yourself: fanmill add HOST...");
  }
  const Needs needs = NeedsOf(batch);
  const Offer job{{needs.handler}, needs.revision, JobShape::Of(needs.amounts).ToAmounts(), tags};
  const Suitability suitability = Suits(job, needs);
  if (suitability) return std::nullopt;
  if (suitability.lack == Suitability::Lack::kTags) {
    return kind.ProblemOf("needs", start + "jobs do not match its --on or --not-on",
                          "add a worker that matches, or pass --tag to " + kind.Up());
  }
  const std::string name = Printable(Scarce(job.amounts, needs.amounts), kResourceNameBytesMax);
  return kind.ProblemOf(
      "needs", absl::StrCat(start, "it needs ", name, ", and jobs have only CPUs, memory and GPUs"),
      absl::StrCat("add a worker that has it: fanmill up --workers 1 --offer ", name, "=ITEMS"));
}

}  // namespace fanmill::fleet
