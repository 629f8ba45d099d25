#include "cli/fleet/jobs/allocation.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kQueueEvery = Seconds(30);
constexpr Duration kQueueAfterChange = Seconds(5);  // a job is new or ends, or a worker has gone
constexpr Duration kJoinPatience = Seconds(30);     // from the start of a worker
constexpr Duration kListLagMax = Seconds(15);
constexpr Duration kLookGapMax = Seconds(10);  // after a longer one, workers reconnect first
constexpr Duration kPauseMax = 60 * kMinute;
constexpr uint64_t kJobsAtOnceMax = 1000;  // Slurm's default MaxArraySize is 1001

// The ventilator needs a moment to count a new worker.
constexpr Duration kUsePatience = Seconds(10);

}  // namespace

bool Allocation::NeedsQueue(Instant now) const {
  if (!queue_read_.has_value()) return true;
  const bool has_doubt = std::ranges::any_of(
      requests_, [](const auto& entry) { return entry.second.before_doubt.has_value(); });
  return (!jobs_.empty() || has_doubt || has_cancelled_) && now - *queue_read_ >= queue_after_;
}

Allocation::Step Allocation::Next(Instant now, const std::vector<Job>* queue,
                                  const pb::CommandReply& status) {
  // A long time between two calls was a silent controller, or a machine that slept.
  const Duration passed = last_ == Instant{} ? Duration{0} : std::min(now - last_, kMinute);
  last_ = now;
  if (queue != nullptr) SeeQueue(now, *queue);
  std::map<std::string, JobShape> shapes;
  for (const auto& [id, known] : jobs_) shapes[options_.kind.WorkerOf(id)] = known.job.shape;
  demands_ = counter_.Count(status, shapes, passed);
  SeeWorkers(now, passed, status);
  SeeCallingWorkers(passed, queue != nullptr);
  Step step;
  DropEnded(now, step);
  const std::vector<JobShape> order = CountJobs();
  DivideWorkers(now, order);
  if (!queue_read_.has_value() || !step.failed.empty()) return step;
  CancelWaiting(step);
  ChooseSubmission(now, order, step);
  return step;
}

void Allocation::SeeQueue(Instant now, const std::vector<Job>& queue) {
  queue_read_ = now;
  queue_after_ = kQueueEvery;
  has_cancelled_ = false;
  // These states hold for the jobs that the scheduler does not list.
  for (auto& [id, known] : jobs_) {
    if (now < known.listed_by && std::ranges::count(queue, id, &Job::id) == 0 &&
        !options_.read_log(id).exists) {
      queue_after_ = kQueueAfterChange;
      continue;
    }
    known.listed_by = {};
    Job& job = known.job;
    job = {id, JobPhase::kEnded, job.node, job.phase == JobPhase::kWaiting ? kCancelledReason : "",
           job.shape};
  }
  for (const Job& job : queue) {
    if (!jobs_.contains(job.id)) {
      if (job.phase == JobPhase::kEnding || job.phase == JobPhase::kEnded) continue;
      Request& request = requests_[job.shape];
      // The submission has worked.
      if (request.before_doubt.has_value()) request.record = *request.before_doubt;
      request.before_doubt.reset();
      jobs_[job.id].job = job;
    }
    KnownJob& known = jobs_[job.id];
    // The site or the user may have replaced the comment, so the first shape stays.
    known.job = {job.id, job.phase, job.node, job.reason, known.job.shape, job.problem};
    if (job.phase == JobPhase::kEnding && !std::exchange(known.was_ending, true)) {
      queue_after_ = kQueueAfterChange;
    }
    if (job.phase != JobPhase::kWaiting) continue;
    if (!job.node.empty())
      queue_after_ = kQueueAfterChange;  // a pod fetches its image, or fails to
    // A scheduler may stop a job and put it back in the queue.
    if (known.joined) known = {.job = known.job, .requeued = true};
    known.is_new = true;
  }
  for (auto& [shape, request] : requests_) {
    if (now >= request.record.retry_due) request.before_doubt.reset();
  }
}

void Allocation::SeeWorkers(Instant now, Duration passed, const pb::CommandReply& status) {
  std::set<std::string> alive;  // jobs
  std::map<std::string, KnownJob*> by_worker;
  for (auto& [id, job] : jobs_) by_worker[options_.kind.WorkerOf(id)] = &job;
  has_ready_worker_ = std::ranges::any_of(status.members(), client::IsReadyWorker);
  for (const pb::Member& member : status.members()) {
    const auto found = by_worker.find(member.name());
    if (member.role() != pb::WORKER || found == by_worker.end()) continue;
    KnownJob& known = *found->second;
    if (member.gone() && known.requeued) continue;  // it was there the last time
    if (!member.gone()) {
      alive.insert(known.job.id);
      known.is_draining = member.draining();
      known.running = member.running();
      known.is_idle =
          known.running == 0 && std::ranges::none_of(demands_.shapes, [&](const auto& each) {
            return each.first == known.job.shape || each.second.IsServedBy(member);
          });
    }
    if (!std::exchange(known.joined, true) && known.job.phase == JobPhase::kWaiting) {
      known.job = {known.job.id, JobPhase::kRunning, member.host(), "", known.job.shape};
    }
    if (!known.is_judged) Judge(now, passed, member, known);
  }
  for (auto& [id, known] : jobs_) {
    if (known.is_alive && !alive.contains(id)) queue_after_ = kQueueAfterChange;
    known.is_alive = alive.contains(id);
  }
}

// The user's options, the site or a long setup may leave a job too little for its tasks. Without a
// pause, such jobs would come and go for ever.
void Allocation::Judge(Instant now, Duration passed, const pb::Member& worker, KnownJob& known) {
  const JobShape& shape = known.job.shape;
  const auto found = demands_.shapes.find(shape);
  const bool is_leaving = worker.gone() || worker.draining();
  const bool is_used = !known.is_new || found == demands_.shapes.end() ||
                       found->second.IsServedBy(worker) ||
                       (is_leaving && known.unused.value_or(Duration{0}) == Duration{0});
  if (is_used) {
    Request& request = requests_[shape];
    request.places = std::max(PlacesOn(worker, shape), 1u);
    request.record = {.proven = request.record.proven + 1};
    known.is_judged = true;
    return;
  }
  if (client::IsReadyWorker(worker)) {
    known.unused = known.unused.has_value() ? *known.unused + passed : Duration{0};
    known.why_unused = found->second.WhyNotServedBy(worker);
  }
  if (!is_leaving && known.unused < kUsePatience) return;
  known.is_judged = true;
  OnFailure(
      now, shape,
      options_.kind.ProblemOf(
          "job_unfit",
          absl::StrCat("job ", known.job.id, " cannot run the tasks of batch ", found->second.batch,
                       ": ", known.why_unused),
          absl::StrCat("run ", options_.kind.Up(), " again with options that fit these tasks; ",
                       options_.kind.OptionsText(),
                       " replace the CPUs, the memory and the GPUs that Fanmill would request")));
}

// The setup commands before a worker may take any time, so its patience begins with its log.
void Allocation::SeeCallingWorkers(Duration passed, bool reads_logs) {
  for (auto& [id, known] : jobs_) {
    if (known.joined || known.job.phase != JobPhase::kRunning) {
      known.calling.reset();
    } else if (known.calling.has_value()) {
      known.calling = passed > kLookGapMax ? Duration{0} : *known.calling + passed;
    } else if (reads_logs && options_.read_log(id).HasWorkerStarted()) {
      known.calling = Duration{0};
    }
  }
}

void Allocation::DropEnded(Instant now, Step& step) {
  std::set<JobShape> paused;
  for (auto each = jobs_.begin(); each != jobs_.end();) {
    const KnownJob& known = each->second;
    const Job& job = known.job;
    const bool is_stuck = job.phase == JobPhase::kFailed || known.calling >= kJoinPatience;
    // A worker that replies proves that its job runs, whatever the queue shows.
    if (!is_stuck && (job.phase != JobPhase::kEnded || known.is_alive)) {
      ++each;
      continue;
    }
    if (is_stuck) step.abandon.push_back(job.id);
    has_cancelled_ = has_cancelled_ || is_stuck;
    if (!known.joined || is_stuck) {
      Problem problem =
          FailureOf(options_.kind, job, options_.read_log(job.id), options_.controller);
      step.failed.push_back({job.id, "failed", job.node, problem.text});
      problem.text =
          absl::StrCat("job ", job.id, " failed before its worker joined: ", problem.text);
      if (!known.joined && paused.insert(job.shape).second) {
        OnFailure(now, job.shape, std::move(problem));
      }
    }
    each = jobs_.erase(each);
  }
  failed_.insert(failed_.end(), step.failed.begin(), step.failed.end());
  if (failed_.size() > kFailedJobsReportedMax) {
    failed_.erase(failed_.begin(), failed_.end() - kFailedJobsReportedMax);
  }
}

// The shape with more jobs wins a tie, so that no job moves back and forth between two shapes.
std::vector<JobShape> Allocation::CountJobs() {
  for (auto& [shape, request] : requests_) {
    request.demand = nullptr;
    request.judged = request.idle = request.coming = request.share = 0;
  }
  for (const auto& [shape, demand] : demands_.shapes) requests_[shape].demand = &demand;
  for (const auto& [id, known] : jobs_) {
    Request& request = requests_[known.job.shape];
    ++(known.is_judged ? request.judged : request.coming);
    if (known.is_judged && known.is_alive && known.is_idle) ++request.idle;
  }
  std::erase_if(requests_, [](const auto& entry) {
    return !entry.first.IsPlain() && entry.second.demand == nullptr && entry.second.jobs() == 0;
  });
  std::vector<JobShape> order;
  order.reserve(requests_.size());
  for (const auto& [shape, request] : requests_) order.push_back(shape);
  std::ranges::stable_sort(order, {}, [this](const JobShape& shape) {
    const Request& request = requests_.at(shape);
    return std::tuple(UINT64_MAX - request.jobs(), request.submitted,
                      request.demand == nullptr ? 0 : request.demand->batch);
  });
  return order;
}

void Allocation::DivideWorkers(Instant now, const std::vector<JobShape>& order) {
  size_t shapes = 0;    // that get jobs
  uint64_t needed = 0;  // jobs, without regard to any limit
  why_enough_.clear();
  for (const JobShape& shape : order) {
    Request& request = requests_[shape];
    request.wanted = request.judged - request.idle;
    needed += request.judged;
    if (request.demand == nullptr) continue;
    const uint64_t more = std::max<uint64_t>(
        (request.demand->tasks + request.places - 1) / request.places, request.demand->workers_min);
    needed += more;
    const uint64_t at_once = std::clamp<uint64_t>(request.record.proven, 1, kJobsAtOnceMax);
    const uint64_t allowed = std::max(request.coming, request.IsPaused(now) ? 0 : at_once);
    if (std::min(more, allowed) == 0) continue;
    if (++shapes <= kShapesAtOnceMax) {
      request.wanted += std::min(more, allowed);
    } else if (why_enough_.empty()) {
      why_enough_ = absl::StrCat("batch ", request.demand->batch,
                                 " gets jobs later: Fanmill requests "
                                 "jobs for at most ",
                                 kShapesAtOnceMax, " kinds of needs at a time");
    }
  }
  uint64_t left = options_.workers_max;
  for (uint64_t before = left + 1; left < before;) {
    before = left;
    for (const JobShape& shape : order) {
      Request& request = requests_[shape];
      if (left == 0 || request.share == request.wanted) continue;
      ++request.share;
      --left;
    }
  }
  if (!why_enough_.empty()) return;
  const auto wants_more = [](const auto& entry) {
    return entry.second.tasks > 0 || entry.second.workers_min > 0;
  };
  if (demands_.shapes.empty()) {
    if (demands_.without_jobs.empty()) why_enough_ = "no tasks are waiting for a worker";
  } else if (std::ranges::none_of(demands_.shapes, wants_more)) {
    why_enough_ = "the workers need less than a minute for the waiting tasks";
  } else if (left == 0 && needed > options_.workers_max) {
    why_enough_ = absl::StrCat("--max-workers allows ", CountText(options_.workers_max, "worker"));
  }
}

void Allocation::CancelWaiting(Step& step) {
  for (const auto& [id, known] : jobs_) {
    Request& request = requests_[known.job.shape];
    if (known.job.phase != JobPhase::kWaiting || request.jobs() <= request.share) continue;
    --request.coming;
    step.cancel.push_back(id);
    has_cancelled_ = true;
  }
  for (const std::string& id : step.cancel) jobs_.erase(id);
}

// The shape with the fewest jobs goes first. The others follow with the next steps.
void Allocation::ChooseSubmission(Instant now, const std::vector<JobShape>& order, Step& step) {
  Request* neediest = nullptr;
  for (const JobShape& shape : order) {
    Request& request = requests_[shape];
    if (request.share <= request.jobs()) continue;
    if (neediest != nullptr && neediest->jobs() <= request.jobs()) continue;
    neediest = &request;
    submitting_ = shape;
  }
  if (neediest == nullptr) return;
  if (jobs_.size() >= options_.workers_max) {
    // No worker leaves for a job that would only wait behind others, or would fail again.
    if (neediest->coming == 0 && neediest->record.failures == 0) step.drain = WorkerToDrain();
    return;
  }
  neediest->submitted = now;
  step.submit = static_cast<uint32_t>(
      std::min<uint64_t>(neediest->share - neediest->jobs(), options_.workers_max - jobs_.size()));
  step.shape = submitting_;
  step.tasks = (neediest->demand->tasks + step.submit - 1) / step.submit;
}

std::string Allocation::WorkerToDrain() const {
  const KnownJob* chosen = nullptr;
  for (const auto& [id, known] : jobs_) {
    if (known.is_draining) return "";  // its end makes room
    const Request& request = requests_.at(known.job.shape);
    if (!known.is_alive || request.jobs() <= request.share) continue;
    if (chosen == nullptr || known.running < chosen->running) chosen = &known;
  }
  return chosen == nullptr ? "" : options_.kind.WorkerOf(chosen->job.id);
}

void Allocation::OnSubmitted(const std::vector<std::string>& jobs) {
  for (const std::string& id : jobs) {
    jobs_[id] = {.job = {.id = id, .shape = submitting_}, .is_new = true};
    if (!options_.kind.IsSlurm()) jobs_[id].listed_by = After(last_, kListLagMax);
  }
  // The user waits for the first job, or for the reason why it does not start.
  if (!jobs.empty() && requests_[submitting_].IsAwaited()) queue_after_ = kQueueAfterChange;
}

void Allocation::OnSubmitFailed(Instant now, Problem problem) {
  Request& request = requests_[submitting_];
  request.before_doubt = request.record;
  queue_after_ = Duration{0};
  OnFailure(now, submitting_, std::move(problem));
}

void Allocation::OnFailure(Instant now, const JobShape& shape, Problem problem) {
  Record& record = requests_[shape].record;
  const uint32_t failures = record.failures;
  const Duration pause = std::min(kMinute * (int64_t{1} << std::min(failures, 6u)), kPauseMax);
  record = {0, failures + 1, After(now, pause), std::move(problem)};
}

}  // namespace fanmill::fleet
