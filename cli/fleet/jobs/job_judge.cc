#include "cli/fleet/jobs/job_judge.h"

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

void JobJudge::Judge(const Facts& facts, KnownJob& known) {
  if (facts.use.has_new_success) early_ends_ = 0;
  if (!known.HasJoined()) return JudgeStart(facts, known);
  if (known.verdict == JobVerdict::kLate) known.verdict = JobVerdict::kOpen;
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
  return !known.HasJoined() && known.starting >= kHopelessFactor * StartPatience() &&
         (start_time_.has_value() || known.job.phase == JobPhase::kWaiting);
}

void JobJudge::JudgeStart(const Facts& facts, KnownJob& known) {
  if (known.verdict != JobVerdict::kOpen) return;
  const bool is_ending = known.job.phase == JobPhase::kEnding;
  if (is_ending ? known.was_dropped : known.starting < StartPatience()) return;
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

void JobJudge::JudgeLife(const Facts& facts, KnownJob& known) {
  const bool is_timed = facts.job_time > Duration{0};
  const Duration trial = is_timed ? std::min(kTrialMax, facts.job_time / 2) : kTrialMax;
  const bool is_young = known.is_new && known.worked < trial;
  const bool ends_early =
      is_young && !known.IsAlive() && (known.worker != JobWorker::kLeft || facts.use.ends_jobs);
  const bool is_settled = !is_young || !known.IsAlive();
  if (is_settled) early_ends_ = ends_early ? early_ends_ + 1 : 0;
  const bool must_last = early_ends_ >= kEndedJobsMax || facts.use.ends_jobs;
  if (ends_early && must_last) {
    return Fail(
        facts, known,
        facts.kind.ProblemOf(
            "job_ended",
            absl::StrCat("job ", known.job.id, " has lost its worker early, as have many others"),
            "read its log: fanmill logs --host " + known.job.id +
                ". After you have removed the cause, fanmill up retries at once"));
  }
  if (known.verdict == JobVerdict::kOnTrial && !ends_early && (is_settled || !must_last)) {
    known.verdict = JobVerdict::kPassed;
    growth_.OnPassed(facts.now);
    bad_nodes_.OnPassed(known.job.node);
    if (known.is_new) start_time_ = known.starting;
  }
  if (is_settled) known.verdict = JobVerdict::kSettled;
}

void JobJudge::OnNeverJoined(const Facts& facts, KnownJob& known, Problem problem) {
  // A late job has had its pause. Its end gives the cause, unless other jobs have passed since.
  if (known.verdict == JobVerdict::kLate && !growth_.Setback().has_value()) return;
  problem.text.insert(0, "job " + known.job.id + " failed before its worker joined: ");
  Fail(facts, known, std::move(problem));
}

void JobJudge::Fail(const Facts& facts, KnownJob& known, Problem problem, Duration ago) {
  known.verdict = known.HasJoined() ? JobVerdict::kFailed : JobVerdict::kLate;
  const bool frees_node = !known.HasJoined() && ago == Duration{0};
  growth_.OnFailed(facts.now, {known.submitted, facts.now - ago, frees_node, std::move(problem)},
                   facts.has_workers);
  if (!facts.use.ends_jobs || !known.HasJoined()) bad_nodes_.OnFailed(facts.now, known.job.node);
}

}  // namespace fanmill::fleet
