// Growth: the rule that limits the new jobs of one shape. Pure.
//
// A job that passes its test permits all wanted jobs. Until then, one test job goes
// first, and after a failure a few. Each failure causes a pause: a minute while workers of the
// shape run, and otherwise ever longer. A refusal makes no job, and therefore proves nothing about
// jobs. It halves the next submission, and the end of any job of the fleet ends its pause.
#ifndef FANMILL_FLEET_JOBS_GROWTH_H_
#define FANMILL_FLEET_JOBS_GROWTH_H_

#include <cstddef>
#include <cstdint>
#include <optional>

#include "lib/client/problem.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

class Growth {
 public:
  struct Failure {
    Instant submitted;
    Instant failed;           // for a job that hangs: when it got its node
    bool frees_node = false;  // the next job would probably get the same node
    Problem problem;
  };

  // Returns how many jobs may be submitted now, beside `untested` earlier ones.
  uint64_t Allowed(Instant now, uint64_t untested) const;
  // Returns how many jobs to request beyond the needed ones. They occupy the bad nodes.
  uint64_t Spares() const;

  void OnPassed(Instant now);
  void ForgetFailures() { failures_ = {}; }
  // `has_workers`: jobs of the shape that have passed are still running.
  void OnFailed(Instant now, Failure failure, bool has_workers);
  void OnAccepted(uint64_t jobs);
  // `is_limit`: other jobs of the shape run or wait, so the site probably limits their number.
  void OnRefused(Instant now, uint64_t jobs, Problem problem, bool is_limit);
  // A job of any shape has left the queue.
  void OnPlaceFreed();

  bool is_proven() const { return is_proven_; }
  // Returns the last refusal or failure, unless a success has followed.
  const std::optional<Problem>& Setback() const;
  Instant PauseEnd() const;

 private:
  // The failures since the last job has passed.
  struct Failures {
    size_t rounds = 0;  // that have failed while no worker ran
    Instant last_round = {};
    Instant pause_end = {};
    Instant paid_off = {};  // until then, only a pair of jobs goes at once
    bool frees_node = false;
    std::optional<Problem> problem = {};
  };
  // The last refusal, and what has happened since.
  struct Refusal {
    uint64_t jobs_max = UINT64_MAX;  // of a submission
    uint32_t pauses = 0;             // in a row
    Instant pause_end = {};
    std::optional<Problem> problem = {};
    uint64_t accepted = 0;  // jobs
    uint64_t freed = 0;     // places, since the last submission
  };

  bool is_proven_ = false;
  Failures failures_;
  Refusal refusal_;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_GROWTH_H_
