#include "fleet/jobs/growth.h"

#include <algorithm>
#include <utility>

#include "fleet/jobs/demand.h"

namespace fanmill::fleet {
namespace {

constexpr uint64_t kJobsAtOnceMax = 1000;  // Slurm's default MaxArraySize is 1001
constexpr uint64_t kJobsInPair = 2;
constexpr Duration kDebtPerFailure = Seconds(15);  // so at most four jobs a minute keep failing
constexpr Duration kDebtAfterPassMax = 2 * kMinute;
constexpr Duration kRefusalPauseMax = 60 * kMinute;
constexpr Duration kLifetimeCountedMax = 120 * kMinute;
constexpr Duration kFirstResults = Seconds(2);  // they show whether the tasks are short

struct TestRound {
  uint32_t jobs;
  Duration pause;  // after their failure
};

// A bad node is always free, so it would get each single job. The rounds add up to 27 jobs in the
// first day, and the last one repeats.
TestRound RoundAfter(size_t failed_rounds) {
  constexpr TestRound kRounds[] = {
      {1, kMinute}, {2, 6 * kMinute}, {3, 24 * kMinute}, {1, 60 * kMinute}, {2, 140 * kMinute}};
  return kRounds[std::min(failed_rounds, std::size(kRounds) - 1)];
}

}  // namespace

uint64_t Growth::Allowed(Instant now, uint64_t untested) const {
  if (now < PauseEnd()) return 0;
  uint64_t untested_max = RoundAfter(failures_.rounds).jobs;
  if (is_proven_) untested_max = now < failures_.paid_off ? kJobsInPair : UINT64_MAX;
  return std::min({untested_max - std::min(untested, untested_max),
                   refusal_.freed > 0 ? refusal_.freed : refusal_.jobs_max, kJobsAtOnceMax});
}

uint64_t Growth::Spares() const {
  if (!failures_.frees_node) return 0;
  return (is_proven_ ? kJobsInPair : RoundAfter(failures_.rounds).jobs) - 1;
}

void Growth::OnPassed(Instant now) {
  failures_ = {.paid_off =
                   is_proven_ ? std::min(failures_.paid_off, now + kDebtAfterPassMax) : now};
  refusal_.pause_end = std::min(refusal_.pause_end, now + kMinute);
  if (!std::exchange(is_proven_, true)) failures_.pause_end = now + kFirstResults;
}

void Growth::OnFailed(Instant now, Failure failure, bool has_workers) {
  failures_.problem = std::move(failure.problem);
  failures_.frees_node = failure.frees_node;
  failures_.paid_off = std::max(failures_.paid_off, now) + kDebtPerFailure;
  if (failure.submitted < failures_.last_round) return;  // Its round has had a pause.
  failures_.last_round = now;
  failures_.pause_end = failure.failed + kMinute;
  is_proven_ = has_workers;
  if (has_workers) return;
  // The jobs of a round take as long as they would one after the other.
  const TestRound round = RoundAfter(failures_.rounds++);
  const Duration lifetime = std::min(failure.failed - failure.submitted, kLifetimeCountedMax);
  failures_.pause_end = failure.failed + round.pause + lifetime * (round.jobs - 1);
}

// After a refusal, the submissions double again.
void Growth::OnAccepted(uint64_t jobs) {
  if (refusal_.jobs_max == UINT64_MAX) return;
  const uint64_t accepted = refusal_.accepted + jobs;
  refusal_ = {.jobs_max = accepted, .accepted = accepted};
}

void Growth::OnRefused(Instant now, uint64_t jobs, Problem problem, bool is_limit) {
  uint32_t pauses = is_limit ? 0 : refusal_.pauses;
  if (refusal_.freed > 0 && pauses > 0) --pauses;  // The last pause was cut short.
  refusal_ = {std::max<uint64_t>(jobs / 2, 1), pauses, now, std::move(problem)};
  if (jobs > 1) return;
  refusal_.pause_end += std::min(kMinute * (1 << std::min(pauses, 6u)), kRefusalPauseMax);
  if (!is_limit) ++refusal_.pauses;
}

void Growth::OnPlaceFreed() {
  if (!refusal_.problem.has_value()) return;
  refusal_.pause_end = {};
  ++refusal_.freed;
}

const std::optional<Problem>& Growth::Setback() const {
  const bool is_failure_later = failures_.problem && failures_.pause_end > refusal_.pause_end;
  return is_failure_later || !refusal_.problem ? failures_.problem : refusal_.problem;
}

Instant Growth::PauseEnd() const { return std::max(failures_.pause_end, refusal_.pause_end); }

}  // namespace fanmill::fleet
