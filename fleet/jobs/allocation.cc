#include "fleet/jobs/allocation.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kJoinPatience = Seconds(30);      // from the start of a worker
constexpr Duration kExitPatience = Seconds(5);       // from the end of a worker to that of its job
constexpr Duration kSilencePatience = 15 * kMinute;  // a worker without a controller leaves sooner
constexpr Duration kStatusLagMax = Seconds(2);
constexpr Duration kRefusalTimeMax = Seconds(5);  // a slower submission has probably timed out

// A worker that replies proves that its job runs, whatever the queue shows. A job on a dead node
// may be ending for ever.
bool HasEnded(const KnownJob& known) {
  if (known.IsAlive()) return false;
  const Duration without_worker = known.HasJoined() ? known.deserted : known.starting;
  return known.job.phase == JobPhase::kEnded ||
         (known.job.phase == JobPhase::kEnding && without_worker >= kJobPatience);
}

bool HasOutlivedWorker(const KnownJob& known) {
  return known.job.phase == JobPhase::kRunning &&
         known.deserted >= (known.HasWorkerEnded() ? kExitPatience : kSilencePatience);
}

bool IsIdle(const KnownJob& known, const Demands& demands) {
  return known.IsAlive() && known.member->running() == 0 &&
         std::ranges::none_of(demands.shapes, [&known](const auto& each) {
           return each.first == known.job.shape || each.second.IsServedBy(*known.member);
         });
}

}  // namespace

PossibleJobs Allocation::Possible() const {
  return {jobs_.Ids(), std::ranges::any_of(requests_, [](const auto& entry) {
            return entry.second.doubt.has_value() && entry.second.doubt->is_likely;
          })};
}

void Allocation::Resume(Instant now, const PossibleJobs& earlier) {
  for (const std::string& id : earlier.ids) jobs_.Remember(now, id);
  if (earlier.may_lack_some) {
    requests_[{}].doubt = Doubt{options_.workers_max, now + options_.kind.ListLag(), true};
  }
}

bool Allocation::NeedsQueue(Instant now) const {
  const auto settles_doubt = [now](const auto& entry) {
    const std::optional<Doubt>& doubt = entry.second.doubt;
    if (!doubt.has_value()) return false;
    return now >= (doubt->jobs > 0 ? doubt->due : entry.second.judge.growth().PauseEnd());
  };
  return jobs_.NeedsList(now) || std::ranges::any_of(requests_, settles_doubt);
}

Allocation::Step Allocation::Next(Instant now, const std::vector<Job>* queue,
                                  const pb::CommandReply& status) {
  // A long time between two calls was a silent controller, or a machine that slept.
  const Duration passed = last_ == Instant{} ? Duration{0} : std::min(now - last_, kMinute);
  last_ = now;
  Step step;
  if (queue != nullptr) SeeQueue(now, *queue, step);
  jobs_.SeeWorkers(now, passed, status);
  SeeDemand(passed, status);
  JudgeJobs(now, passed, queue != nullptr, step);
  for (uint64_t freed = jobs_.TakeFreed(); freed > 0; --freed) {
    for (auto& [shape, request] : requests_) request.judge.growth().OnPlaceFreed();
  }
  const std::vector<JobShape> order = CountJobs();
  DivideWorkers(now, order);
  if (!jobs_.has_list() || !step.failed.empty()) return step;
  CancelWaiting(now, step);
  ChooseSubmission(now, order, step);
  return step;
}

void Allocation::SeeQueue(Instant now, const std::vector<Job>& queue, Step& step) {
  KnownJobs::News news = jobs_.SeeQueue(now, queue);
  step.unseen = std::move(news.unseen);
  // A submission has worked after all.
  for (const JobShape& shape : news.found) requests_[shape].judge.growth().OnAccepted(1);
  for (auto& [shape, request] : requests_) {
    if (!request.doubt.has_value()) continue;
    const auto found = static_cast<uint64_t>(std::ranges::count(news.found, shape));
    if (now < request.doubt->due && found < request.doubt->jobs) continue;
    request.doubt = Doubt();
    if (now >= request.judge.growth().PauseEnd()) request.doubt.reset();
  }
}

void Allocation::SeeDemand(Duration passed, const pb::CommandReply& status) {
  has_ready_worker_ = std::ranges::any_of(status.members(), client::IsReadyWorker);
  for (auto& [shape, request] : requests_) {
    request.demand = nullptr;
    request.has_workers = false;
  }
  std::map<std::string, JobShape> shapes;
  for (const auto& [id, known] : jobs_.all()) {
    shapes[options_.kind.WorkerOf(id)] = known.job.shape;
    const bool has_passed =
        known.verdict == JobVerdict::kPassed || known.verdict == JobVerdict::kSettled;
    if (has_passed && known.IsAlive()) requests_[known.job.shape].has_workers = true;
  }
  demands_ = counter_.Count(status, shapes, passed);
  for (const auto& [shape, demand] : demands_.shapes) {
    requests_[shape].demand = &demand;
    requests_[shape].demanded = last_;
  }
  for (auto& [shape, request] : requests_) request.judge.SeeUse(demands_.UseOf(shape));
}

void Allocation::JudgeJobs(Instant now, Duration passed, bool has_queue, Step& step) {
  const bool is_full = jobs_.all().size() >= options_.workers_max;
  std::vector<std::string> dropped;
  for (auto& [id, known] : jobs_.all()) {
    Request& request = requests_[known.job.shape];
    const JobJudge::Facts facts{
        now, passed, options_.kind, options_.job_time, request.demand, request.has_workers};
    request.judge.Judge(facts, known);
    if (known.verdict == JobVerdict::kPassed && known.IsAlive()) request.has_workers = true;
    // A job that hangs keeps other jobs from its node, so it stays until its place is needed.
    const bool is_in_the_way =
        is_full && !demands_.shapes.empty() && request.judge.IsHopeless(known);
    const bool is_useless = known.job.phase == JobPhase::kFailed ||
                            known.calling >= kJoinPatience ||
                            (has_queue && (HasOutlivedWorker(known) || is_in_the_way));
    if (!is_useless && !HasEnded(known)) continue;
    if (is_useless) step.abandon.push_back(id);
    if (!known.was_dropped) NoteEnd(facts, known, step);
    dropped.push_back(id);
  }
  for (const std::string& id : dropped) jobs_.Drop(now, id);
  failed_.insert(failed_.end(), step.failed.begin(), step.failed.end());
  if (failed_.size() > kFailedJobsReportedMax) {
    failed_.erase(failed_.begin(), failed_.end() - kFailedJobsReportedMax);
  }
}

void Allocation::NoteEnd(const JobJudge::Facts& facts, KnownJob& known, Step& step) {
  const Job& job = known.job;
  if (known.HasJoined() && job.phase != JobPhase::kFailed) {
    if (known.worker == JobWorker::kLeft || job.reason.empty()) return;
    return step.failed.push_back({job.id, "failed", job.node, job.reason});
  }
  JobJudge& judge = requests_[job.shape].judge;
  if (step.failed.size() >= kLogsPerLookMax && (known.HasJoined() || judge.growth().Setback())) {
    if (!known.HasJoined()) judge.OnNeverJoined(facts, known, std::nullopt);
    return;
  }
  const JobLog log = options_.read_log(job.id);
  if (job.node.empty()) known.job.node = log.Node();
  const bool hangs = job.phase != JobPhase::kEnded && job.phase != JobPhase::kFailed &&
                     known.calling < kJoinPatience;
  Problem problem =
      hangs ? options_.kind.ProblemOf("job_failed", "it hung on its node",
                                      "if this happens again, report the node to the administrator")
            : FailureOf(options_.kind, job, log, options_.controller);
  step.failed.push_back({job.id, "failed", job.node, problem.text});
  if (!known.HasJoined()) judge.OnNeverJoined(facts, known, std::move(problem));
}

// The shape with more jobs wins a tie, so that no job moves back and forth between two shapes.
std::vector<JobShape> Allocation::CountJobs() {
  for (auto& [shape, request] : requests_) request.counts = {};
  for (const auto& [id, known] : jobs_.all()) {
    Counts& counts = requests_[known.job.shape].counts;
    if (known.verdict == JobVerdict::kOpen) {
      ++counts.coming;
      continue;
    }
    ++counts.judged;
    const bool awaits_verdict =
        known.is_new && known.job.phase != JobPhase::kSuspended && known.deserted < kMinute;
    if (known.verdict == JobVerdict::kOnTrial && awaits_verdict) ++counts.on_trial;
    if (known.is_new && known.IsAlive() && known.worked < kStatusLagMax) ++counts.fresh;
    if (IsIdle(known, demands_)) ++counts.idle;
  }
  // A later batch of a proven shape needs no test job.
  std::erase_if(requests_, [this](const auto& entry) {
    const auto& [shape, request] = entry;
    const bool is_used = request.demand != nullptr || request.counts.jobs() > 0 ||
                         request.doubt.value_or(Doubt()).jobs > 0 || demands_.uses.contains(shape);
    const Growth& growth = request.judge.growth();
    return !shape.IsPlain() && !is_used &&
           (!growth.is_proven() || growth.Setback() || requests_.size() > kNeedsCountedMax);
  });
  std::vector<JobShape> order;
  order.reserve(requests_.size());
  for (const auto& [shape, request] : requests_) order.push_back(shape);
  std::ranges::stable_sort(order, {}, [this](const JobShape& shape) {
    const Request& request = requests_.at(shape);
    return std::tuple(UINT64_MAX - request.counts.jobs(), request.submitted,
                      request.demand == nullptr ? 0 : request.demand->batch);
  });
  return order;
}

// An estimate changes quickly, and a place in the queue may be worth hours. A job therefore stays
// as long as a task waits for it.
uint64_t Allocation::Request::CountWanted(Instant now, uint32_t places_min) {
  if (demand == nullptr) return 0;
  const uint32_t places = std::max(judge.places(), places_min);
  const auto jobs_for = [this, places](uint64_t tasks) {
    const uint64_t jobs = std::max<uint64_t>((tasks + places - 1) / places, demand->workers_min);
    return jobs == 0 ? 0 : jobs + judge.growth().Spares();
  };
  counts.needed = jobs_for(demand->tasks);
  counts.needed -= std::min(counts.needed, counts.fresh);
  const uint64_t allowed =
      doubt.has_value() ? 0 : judge.growth().Allowed(now, counts.coming + counts.on_trial);
  return std::max(std::min(counts.needed, counts.coming + allowed),
                  std::min(counts.coming, jobs_for(demand->startable)));
}

void Allocation::DivideWorkers(Instant now, const std::vector<JobShape>& order) {
  size_t shapes = 0;    // that get jobs
  uint64_t needed = 0;  // jobs, without regard to any limit
  why_enough_.clear();
  for (const JobShape& shape : order) {
    Request& request = requests_[shape];
    Counts& counts = request.counts;
    const uint64_t coming = request.CountWanted(now, shape.TasksPerGpu(options_.slots));
    counts.wanted = counts.judged - counts.idle;
    needed += counts.judged + counts.needed;
    if (coming == 0) continue;
    if (++shapes <= kShapesAtOnceMax) {
      counts.wanted += coming;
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
    for (auto shape = order.begin(); shape != order.end() && left > 0; ++shape) {
      Counts& counts = requests_[*shape].counts;
      if (counts.share == counts.wanted) continue;
      ++counts.share;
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

// The newest jobs go first, because they are the last in the queue.
void Allocation::CancelWaiting(Instant now, Step& step) {
  std::vector<const KnownJob*> waiting;
  for (const auto& [id, known] : jobs_.all()) {
    if (known.job.phase == JobPhase::kWaiting) waiting.push_back(&known);
  }
  std::ranges::stable_sort(waiting, std::greater(), &KnownJob::submitted);
  for (const KnownJob* known : waiting) {
    Request& request = requests_[known->job.shape];
    if (request.demand != nullptr && request.counts.jobs() <= request.counts.share) continue;
    // After a long wait, a job outlasts a server's restart, or the gap between two batches.
    const bool is_in_gap = demands_.shapes.empty() && now - request.demanded < kMinute;
    if (is_in_gap && now - known->submitted >= kJobPatience) continue;
    --(known->verdict == JobVerdict::kOpen ? request.counts.coming : request.counts.judged);
    step.cancel.push_back(known->job.id);
  }
  for (const std::string& id : step.cancel) jobs_.Drop(now, id);
}

// The shape with the fewest jobs goes first. The others follow with the next steps.
void Allocation::ChooseSubmission(Instant now, const std::vector<JobShape>& order, Step& step) {
  Request* neediest = nullptr;
  uint64_t taken = jobs_.PlacesTaken();
  for (const JobShape& shape : order) {
    Request& request = requests_[shape];
    if (request.doubt.has_value()) taken += request.doubt->jobs;
    if (request.demand == nullptr || request.counts.share <= request.counts.jobs()) continue;
    if (neediest != nullptr && neediest->counts.jobs() <= request.counts.jobs()) continue;
    neediest = &request;
    submitting_ = shape;
  }
  if (neediest == nullptr) return;
  const Counts& counts = neediest->counts;
  if (taken >= options_.workers_max) {
    // No worker leaves for a job that would only wait behind others, or would fail again.
    const bool is_promising = counts.coming == 0 && !neediest->judge.growth().Setback();
    if (is_promising && jobs_.all().size() >= options_.workers_max) step.drain = WorkerToDrain();
    return;
  }
  neediest->submitted = now;
  step.submit = submitting_jobs_ =
      static_cast<uint32_t>(std::min(counts.share - counts.jobs(), options_.workers_max - taken));
  step.shape = submitting_;
  // A job pays for a whole GPU, so it gets room for all tasks that may come to share it.
  const Demand& demand = *neediest->demand;
  step.tasks = std::max((demand.tasks + step.submit - 1) / step.submit,
                        std::min<uint64_t>(demand.startable + demand.later, step.shape.shares));
  step.avoid = neediest->judge.bad_nodes().ToAvoid(now);
}

std::string Allocation::WorkerToDrain() const {
  const KnownJob* chosen = nullptr;
  for (const auto& [id, known] : jobs_.all()) {
    if (known.is_draining) return "";  // its end makes room
    const Counts& counts = requests_.at(known.job.shape).counts;
    if (!known.IsAlive() || counts.jobs() <= counts.share) continue;
    if (chosen == nullptr || known.member->running() < chosen->member->running()) chosen = &known;
  }
  return chosen == nullptr ? "" : options_.kind.WorkerOf(chosen->job.id);
}

void Allocation::OnSubmitted(Instant now, const std::vector<std::string>& jobs) {
  if (jobs.empty()) return;
  for (const std::string& id : jobs) jobs_.Add(now, id, submitting_);
  Request& request = requests_[submitting_];
  request.judge.growth().OnAccepted(jobs.size());
  // The user waits for the first job, or for the reason why it does not start.
  if (request.IsAwaited()) jobs_.ListSoon();
}

void Allocation::OnSubmitFailed(Instant now, Problem problem) {
  Request& request = requests_[submitting_];
  const bool is_likely = now - last_ >= kRefusalTimeMax;
  request.doubt =
      Doubt{submitting_jobs_, now + (is_likely ? kMinute : options_.kind.ListLag()), is_likely};
  jobs_.DistrustList();
  Growth& growth = request.judge.growth();
  const bool is_limit = request.has_workers || request.counts.coming > 0;
  if (is_limit && problem.cause == options_.kind.Key() + "_refused") {
    problem.advice = "the site may limit your jobs; to stay within that limit, lower --max-workers";
  }
  growth.OnRefused(now, submitting_jobs_, std::move(problem), is_limit);
}

}  // namespace fanmill::fleet
