#include "fleet/jobs/job_judge.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fanmill::fleet {
namespace {

// The ventilator needs a moment to count a new worker.
constexpr Duration kUsePatience = Seconds(10);
constexpr Duration kTrialMax = 10 * kMinute;
constexpr int kHopelessFactor = 6;

}  // namespace

void JobJudge::SeeUse(const ShapeUse& use) {
  const bool has_ender_gone = std::exchange(has_job_ender_, use.ends_jobs) && !use.ends_jobs;
  if (has_ender_gone) growth_.ForgetFailures();
  if (has_ender_gone || use.has_new_success) early_ends_ = {};
}

void JobJudge::Judge(const Facts& facts, KnownJob& known) {
  if (!known.HasJoined()) return JudgeStart(facts, known);
  if (known.verdict == JobVerdict::kLate) known.verdict = JobVerdict::kOpen;
  // A pause without workers is long, so the return of a silent one ends it.
  if (facts.has_workers && !growth_.is_proven() && !MustLast()) growth_.OnPassed(facts.now);
  if (known.verdict == JobVerdict::kOpen) JudgeFit(facts, known);
  if (known.verdict == JobVerdict::kOnTrial || known.verdict == JobVerdict::kPassed) {
    JudgeLife(facts, known);
  }
}

Duration JobJudge::StartPatience() const {
  return std::max(kJobPatience, 2 * start_time_.value_or(Duration{0}));
}

// A setup may take hours, unless another job has shown that it does not.
bool JobJudge::IsHopeless(const KnownJob& known) const {
  if (known.HasJoined() || known.job.phase == JobPhase::kSuspended) return false;
  return known.starting >= kHopelessFactor * StartPatience() &&
         (start_time_.has_value() || known.job.phase == JobPhase::kWaiting);
}

void JobJudge::JudgeStart(const Facts& facts, KnownJob& known) {
  const bool is_ending = known.job.phase == JobPhase::kEnding;
  if (!is_ending && known.starting < StartPatience()) {
    // Another job may have shown that a start takes this long.
    if (known.job.phase != JobPhase::kEnded) known.verdict = JobVerdict::kOpen;
    return;
  }
  if (std::exchange(known.verdict, JobVerdict::kLate) != JobVerdict::kOpen) return;
  if (is_ending && known.was_dropped) return;
  Fail(facts, known, DelayOf(facts.kind, known.job, known.starting, ""),
       is_ending ? Duration{0} : known.starting);
}

// The user's options, the site or a long setup may leave a job too little for its tasks. Without a
// pause, such jobs would come and go for ever.
void JobJudge::JudgeFit(const Facts& facts, KnownJob& known) {
  const pb::Member& worker = known.member ? *known.member : pb::Member::default_instance();
  const Demand* const demand = facts.demand;
  const bool is_leaving = !known.IsAlive() || known.is_draining;
  if (!known.is_new || demand == nullptr || demand->IsServedBy(worker) ||
      (is_leaving && known.unused.value_or(Duration{0}) == Duration{0})) {
    places_ = std::max(PlacesOn(worker, known.job.shape), 1u);
    known.verdict = JobVerdict::kOnTrial;
    return;
  }
  if (client::IsReadyWorker(worker)) {
    known.unused = known.unused.has_value() ? *known.unused + facts.passed : Duration{0};
    known.why_unused = demand->WhyNotServedBy(worker);
  } else if (!known.unused.has_value()) {
    known.why_unused = "its worker is not ready; to find the cause: fanmill doctor";
  }
  if (!is_leaving && known.unused < kUsePatience && known.worked < kJobPatience) return;
  bad_nodes_.OnFailed(facts.now, known.job.node);
  const SchedulerKind& kind = facts.kind;
  Fail(facts, known,
       kind.ProblemOf(
           "job_unfit",
           absl::StrCat("job ", known.job.id, " cannot run the tasks of batch ", demand->batch,
                        ": ", known.why_unused),
           absl::StrCat("run ", kind.Up(), " again with options that fit these tasks; ",
                        kind.OptionsText(),
                        " replace the CPUs, the memory and the GPUs that Fanmill would request")));
}

bool JobJudge::MustLast() const {
  return has_job_ender_ || (early_ends_.count >= kEndedJobsMax && early_ends_.have_repeated);
}

void JobJudge::JudgeLife(const Facts& facts, KnownJob& known) {
  const JobPhase phase = known.job.phase;
  const bool goes_on = phase == JobPhase::kRunning || phase == JobPhase::kSuspended;
  if (known.worker == JobWorker::kSilent && goes_on) return;  // The worker may return.
  if (!known.is_new && !known.IsAlive()) return;  // A list that lags may show an old job again.
  const bool is_timed = facts.job_time > Duration{0};
  const Duration trial = is_timed ? std::min(kTrialMax, facts.job_time / 2) : kTrialMax;
  const bool is_young = known.is_new && known.worked < trial;
  if (is_young && !known.IsAlive() && (known.worker != JobWorker::kLeft || has_job_ender_)) {
    return OnEarlyEnd(facts, known);
  }
  const bool has_lasted = !is_young || !known.IsAlive();
  if (known.verdict == JobVerdict::kOnTrial && (has_lasted || !MustLast())) {
    known.verdict = JobVerdict::kPassed;
    growth_.OnPassed(facts.now);
    bad_nodes_.OnPassed(known.job.node);
    if (known.is_new) start_time_ = known.starting;
  }
  if (!has_lasted) return;
  known.verdict = JobVerdict::kSettled;
  early_ends_ = {};
  bad_nodes_.OnLasted(known.job.node);
}

// A scheduler may preempt any job, so only repeated losses are failures.
void JobJudge::OnEarlyEnd(const Facts& facts, KnownJob& known) {
  known.verdict = JobVerdict::kSettled;
  early_ends_ = {early_ends_.count + 1, std::min(early_ends_.first, facts.now),
                 early_ends_.have_repeated || known.submitted >= early_ends_.first};
  const bool blames_node = known.worker != JobWorker::kLeft &&
                           bad_nodes_.OnEarlyEnd(facts.now, known.job.node, known.submitted);
  if (!MustLast() && !(blames_node && facts.has_workers)) return;
  const std::string& id = known.job.id;
  Fail(facts, known,
       facts.kind.ProblemOf("job_ended",
                            "job " + id + " has lost its worker early, as have others before it",
                            "read its log: fanmill logs --host " + id +
                                ". After you have removed the cause, fanmill up retries at once"));
}

void JobJudge::OnNeverJoined(const Facts& facts, KnownJob& known, std::optional<Problem> problem) {
  // A late job has had its pause. Its end gives the cause, unless other jobs have passed since.
  if (known.verdict == JobVerdict::kLate && !growth_.Setback().has_value()) return;
  if (!problem.has_value()) return Fail(facts, known, growth_.Setback().value_or(Problem()));
  problem->text.insert(0, "job " + known.job.id + " failed before its worker joined: ");
  if (facts.has_workers && problem->cause == facts.kind.Key() + "_not_shared") {
    problem->advice = "other nodes have that directory, so report this one to the administrator";
  }
  Fail(facts, known, *std::move(problem));
}

void JobJudge::Fail(const Facts& facts, KnownJob& known, Problem problem, Duration ago) {
  known.verdict = known.HasJoined() ? JobVerdict::kFailed : JobVerdict::kLate;
  const bool frees_node = !known.HasJoined() && ago == Duration{0};
  growth_.OnFailed(facts.now, {known.submitted, facts.now - ago, frees_node, std::move(problem)},
                   facts.has_workers);
  if (!known.HasJoined()) bad_nodes_.OnFailed(facts.now, known.job.node);
}

}  // namespace fanmill::fleet
