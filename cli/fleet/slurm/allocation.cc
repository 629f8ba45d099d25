#include "cli/fleet/slurm/allocation.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kQueueEvery = Seconds(30);
constexpr Duration kQueueAfterChange = Seconds(5);  // a job is new or ends, or a worker has gone
constexpr Duration kJoinPatience = Seconds(30);     // from the start of a worker
constexpr Duration kLookGapMax = Seconds(10);       // after a longer one, workers reconnect first
constexpr Duration kPauseMax = 60 * kMinute;
constexpr uint64_t kJobsAtOnceMax = 1000;  // Slurm's default MaxArraySize is 1001

// The tasks that no worker has.
uint64_t WaitingOf(const pb::BatchProgress& batch) {
  const uint64_t others = client::EndedOf(batch) + batch.outstanding();
  return batch.tasks() > others ? batch.tasks() - others : 0;
}

// Returns true if further workers cannot cure the reason why a running batch waits. The workers of
// Slurm jobs are all alike, so this includes a batch that no ready worker suits. R152
bool IsBeyondWorkers(const pb::BatchProgress& batch) {
  constexpr pb::WaitKind kKinds[] = {
      pb::WAIT_NO_WORKER,     pb::WAIT_SERVER,   pb::WAIT_SINK_DISK, pb::WAIT_SINK_FULL,
      pb::WAIT_SILENT_WORKER, pb::WAIT_BACK_OFF, pb::WAIT_SUBMITTER, pb::WAIT_SUBMITTER_GONE,
      pb::WAIT_SHUTDOWN,      pb::WAIT_ENDING};
  return std::ranges::count(kKinds, client::WaitKindOf(batch)) > 0;
}

const char* ReportedStateOf(const Job& job, bool joined, bool is_alive) {
  if (job.phase() == JobPhase::kWaiting) return "waiting";
  if (job.phase() == JobPhase::kSuspended) return "suspended";
  if (job.phase() != JobPhase::kRunning) return "ending";
  if (!joined) return "starting";
  return is_alive ? "running" : "silent";
}

// "2 workers, 1 job starting, 3 jobs in the queue (Resources)"
std::string CountLine(const std::vector<ReportedJob>& jobs) {
  std::map<std::string, uint64_t> counts;  // by state
  std::string reason;
  for (const ReportedJob& job : jobs) {
    ++counts[job.state];
    if (reason.empty()) reason = job.reason;
  }
  std::string line = CountText(counts["running"], "worker");
  for (const char* state : {"starting", "silent", "suspended", "ending"}) {
    if (counts[state] > 0)
      absl::StrAppend(&line, ", ", CountText(counts[state], "job"), " ", state);
  }
  if (counts["waiting"] == 0) return line;
  return absl::StrCat(line, ", ", CountText(counts["waiting"], "job"), " in the queue",
                      reason.empty() ? "" : absl::StrCat(" (", reason, ")"));
}

}  // namespace

bool Allocation::NeedsQueue(Instant now) const {
  if (!queue_read_.has_value()) return true;
  return (!jobs_.empty() || before_doubt_.has_value()) && now - *queue_read_ >= queue_after_;
}

uint64_t Allocation::Joined() const {
  return static_cast<uint64_t>(
      std::ranges::count_if(jobs_, [](const auto& entry) { return entry.second.joined; }));
}

Allocation::Step Allocation::Next(Instant now, const std::vector<Job>* queue,
                                  const pb::CommandReply& status) {
  // A long time between two calls was a silent controller, or a machine that slept.
  const Duration passed = last_ == Instant{} ? Duration{0} : std::min(now - last_, kMinute);
  last_ = now;
  if (queue != nullptr) SeeQueue(now, *queue);
  SeeWorkers(status);
  SeeCallingWorkers(passed, queue != nullptr);
  Step step;
  DropEnded(now, step);
  const uint64_t joined = Joined();
  const uint64_t coming = jobs_.size() - joined;
  const uint64_t room = options_.workers_max - std::min<uint64_t>(joined, options_.workers_max);
  uint64_t wanted = WantedWorkers(status, passed);
  if (wanted > room) {
    wanted = room;
    why_enough_ = absl::StrCat("--max-workers allows ", CountText(options_.workers_max, "worker"));
  }
  if (!queue_read_.has_value() || !step.failed.empty()) return step;
  if (coming > wanted) {
    step.cancel = TakeWaiting(coming - wanted);
  } else if (now >= record_.retry_due && !before_doubt_.has_value()) {
    const uint64_t allowed =
        std::min({wanted, std::max<uint64_t>(record_.proven, 1), kJobsAtOnceMax});
    step.submit = static_cast<uint32_t>(allowed > coming ? allowed - coming : 0);
  }
  return step;
}

void Allocation::SeeQueue(Instant now, const std::vector<Job>& queue) {
  queue_read_ = now;
  queue_after_ = kQueueEvery;
  // These states hold for the jobs that Slurm does not list. It lists ended jobs for some minutes,
  // but forgets a waiting job of an array as soon as it is cancelled.
  for (auto& [id, known] : jobs_) {
    known.job.state = known.job.phase() == JobPhase::kWaiting ? "CANCELLED" : "COMPLETED";
  }
  for (const Job& job : queue) {
    if (!jobs_.contains(job.id)) {
      if (job.phase() == JobPhase::kEnding || job.phase() == JobPhase::kEnded) continue;
      if (before_doubt_.has_value()) record_ = *before_doubt_;  // the submission has worked
      before_doubt_.reset();
    }
    KnownJob& known = jobs_[job.id];
    known.job = job;
    if (job.phase() == JobPhase::kEnding && !std::exchange(known.was_ending, true)) {
      queue_after_ = kQueueAfterChange;
    }
    // Slurm may stop a job and put it back in the queue.
    if (job.phase() == JobPhase::kWaiting && std::exchange(known.joined, false)) {
      known.requeued = true;
    }
  }
  if (now >= record_.retry_due) before_doubt_.reset();
}

void Allocation::SeeWorkers(const pb::CommandReply& status) {
  std::set<std::string> alive;  // jobs
  std::map<std::string, KnownJob*> by_worker;
  for (auto& [id, job] : jobs_) by_worker[WorkerNameOf(id)] = &job;
  ready_slots_ = 0;
  ready_workers_ = 0;
  for (const pb::Member& member : status.members()) {
    if (member.role() != pb::WORKER) continue;
    if (client::IsReadyWorker(member)) {
      ready_slots_ += member.slots();
      ++ready_workers_;
    }
    const auto found = by_worker.find(member.name());
    if (found == by_worker.end()) continue;
    KnownJob& known = *found->second;
    if (!member.gone()) alive.insert(known.job.id);
    if (known.joined || (member.gone() && known.requeued)) continue;  // it was there the last time
    known.joined = true;
    if (known.job.phase() == JobPhase::kWaiting) {
      known.job = {known.job.id, "RUNNING", member.host()};
    }
    slots_ = std::max(member.slots(), 1u);
    record_ = {.proven = record_.proven + 1};
  }
  for (auto& [id, known] : jobs_) {
    if (known.is_alive && !alive.contains(id)) queue_after_ = kQueueAfterChange;
    known.is_alive = alive.contains(id);
  }
}

// The setup commands before a worker may take any time, so its patience begins with its log.
void Allocation::SeeCallingWorkers(Duration passed, bool reads_logs) {
  for (auto& [id, known] : jobs_) {
    if (known.joined || known.job.phase() != JobPhase::kRunning) {
      known.calling.reset();
    } else if (known.calling.has_value()) {
      known.calling = passed > kLookGapMax ? Duration{0} : *known.calling + passed;
    } else if (reads_logs && options_.read_log(id).HasWorkerStarted()) {
      known.calling = Duration{0};
    }
  }
}

void Allocation::DropEnded(Instant now, Step& step) {
  for (auto each = jobs_.begin(); each != jobs_.end();) {
    const KnownJob& known = each->second;
    const Job& job = known.job;
    const bool is_stuck = job.IsHeldAfterFailure() || known.calling >= kJoinPatience;
    if (!is_stuck && job.phase() != JobPhase::kEnded) {
      ++each;
      continue;
    }
    if (is_stuck) step.abandon.push_back(job.id);
    if (!known.joined) {
      SlurmProblem problem = FailureOf(job, options_.read_log(job.id), options_.controller);
      step.failed.push_back({job.id, "failed", job.node, problem.text});
      problem.text =
          absl::StrCat("job ", job.id, " failed before its worker joined: ", problem.text);
      if (step.failed.size() == 1) OnFailure(now, std::move(problem));
    }
    each = jobs_.erase(each);
  }
  failed_.insert(failed_.end(), step.failed.begin(), step.failed.end());
  if (failed_.size() > kFailedJobsReportedMax) {
    failed_.erase(failed_.begin(), failed_.end() - kFailedJobsReportedMax);
  }
}

// Without a known run time, two whole jobs without the end of a task show it.
bool Allocation::IsTooLong(const pb::BatchProgress& batch, Duration passed) {
  Pace& pace = paces_[batch.batch()];
  const uint64_t ended = client::EndedOf(batch);
  if (std::exchange(pace.ended, ended) != ended) pace.without_end = Duration{0};
  if (batch.outstanding() > 0) pace.without_end += passed;
  std::string why;
  if (client::CostOf(batch) > options_.job_time) {
    why = absl::StrCat("a task takes about ", AboutText(client::CostOf(batch)));
  } else if (pace.without_end > 2 * options_.job_time) {
    why = absl::StrCat("no task has ended for ", AboutText(pace.without_end));
  } else {
    return false;
  }
  too_long_.push_back({"slurm_job_too_short",
                       absl::StrCat("batch ", batch.batch(), " gets no jobs: ", why,
                                    ", and a job ends after ", AboutText(options_.job_time)),
                       "run fanmill up --slurm again with a longer --time"});
  return true;
}

// Enough workers for a minute of work in each slot, or a slot for each waiting task.
uint64_t Allocation::WantedWorkers(const pb::CommandReply& status, Duration passed) {
  too_long_.clear();
  why_enough_.clear();
  std::erase_if(paces_, [&status](const auto& entry) {
    return std::ranges::none_of(status.batches(), [&entry](const pb::BatchProgress& batch) {
      return batch.batch() == entry.first;
    });
  });
  uint64_t waiting = 0;
  double minutes = 0;
  uint32_t barrier = 0;  // workers without which a batch does not start
  for (const auto& [batch, phase] : client::BatchesOf(status)) {
    if (IsEnd(phase) || client::IsHeld(batch) || phase == pb::DRAINING) continue;
    if (batch.paused() || batch.has_halted()) continue;
    if (phase == pb::RUNNING && ready_slots_ > 0 && IsBeyondWorkers(batch)) continue;
    if (IsTooLong(batch, passed)) continue;
    const uint64_t tasks = WaitingOf(batch);
    if (tasks > 0 && phase == pb::FORMING) barrier = std::max(barrier, batch.min_workers());
    waiting += tasks;
    // The first minute of a batch shows whether its tasks are short.
    const Duration unknown = client::AgeOf(batch) < kMinute ? Duration{0} : kMinute;
    const Duration cost = client::CostOf(batch) > Duration{0} ? client::CostOf(batch) : unknown;
    minutes += static_cast<double>(tasks + batch.outstanding()) *
               (static_cast<double>(cost.count()) / static_cast<double>(kMinute.count()));
  }
  is_awaited_ = waiting > 0 && ready_workers_ < std::max(barrier, 1u);
  if (waiting == 0) {
    if (too_long_.empty()) why_enough_ = "no tasks are waiting for a worker";
    return 0;
  }
  const double more = std::max(minutes - ready_slots_, 0.0);
  uint64_t slots = more < static_cast<double>(waiting) ? static_cast<uint64_t>(more) : waiting;
  if (ready_slots_ == 0) slots = std::max<uint64_t>(slots, 1);
  const uint64_t for_barrier = barrier > ready_workers_ ? barrier - ready_workers_ : 0;
  const uint64_t workers = std::max((slots + slots_ - 1) / slots_, for_barrier);
  if (workers == 0) why_enough_ = "the workers need less than a minute for the waiting tasks";
  return workers;
}

std::vector<std::string> Allocation::TakeWaiting(uint64_t count) {
  std::vector<std::string> taken;
  for (const auto& [id, known] : jobs_) {
    if (known.job.phase() == JobPhase::kWaiting && taken.size() < count) taken.push_back(id);
  }
  for (const std::string& id : taken) jobs_.erase(id);
  return taken;
}

void Allocation::OnSubmitted(const std::vector<std::string>& jobs) {
  for (const std::string& id : jobs) jobs_[id] = {.job = {id}};
  // The user waits for the first job, or for the reason why it does not start.
  if (is_awaited_ && !jobs.empty()) queue_after_ = kQueueAfterChange;
}

void Allocation::OnSubmitFailed(Instant now, SlurmProblem problem) {
  before_doubt_ = record_;
  queue_after_ = Duration{0};
  OnFailure(now, std::move(problem));
}

void Allocation::OnFailure(Instant now, SlurmProblem problem) {
  const uint32_t failures = record_.failures;
  const Duration pause = std::min(kMinute * (int64_t{1} << std::min(failures, 6u)), kPauseMax);
  record_ = {0, failures + 1, After(now, pause), std::move(problem)};
}

SlurmReport Allocation::Report(Instant now) const {
  SlurmReport report;
  std::map<std::string, SlurmProblem> obstacles;  // the first of each cause
  for (const auto& [id, known] : jobs_) {
    const Job& job = known.job;
    report.jobs.push_back({id, ReportedStateOf(job, known.joined, known.is_alive), job.node,
                           job.phase() == JobPhase::kWaiting ? job.reason : ""});
    if (const auto obstacle = ObstacleOf(job)) obstacles.emplace(obstacle->cause, *obstacle);
  }
  report.summary = {CountLine(report.jobs)};
  report.jobs.insert(report.jobs.end(), failed_.begin(), failed_.end());
  report.is_awaited = is_awaited_;
  for (const auto& [cause, obstacle] : obstacles) {
    report.Add(obstacle, is_awaited_ || ready_workers_ == 0);
  }
  if (std::optional<SlurmProblem> failure = record_.failure) {
    if (now < record_.retry_due) {
      absl::StrAppend(&failure->text, "; next attempt in ", AboutText(record_.retry_due - now));
    }
    report.Add(*failure, is_awaited_);
  }
  for (const SlurmProblem& problem : too_long_) report.Add(problem, true);
  if (!why_enough_.empty()) report.summary.push_back(why_enough_);
  return report;
}

}  // namespace fanmill::fleet
