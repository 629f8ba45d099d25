// JobJudge: decides whether each job of one shape passes its test, and keeps what follows from that
// for later jobs. Pure.
//
// A job passes when its worker can get a waiting task. It fails if it ends before that, or has had
// its node for too long. After ten jobs have ended early, a job must also last for some minutes.
#ifndef FANMILL_FLEET_JOBS_JOB_JUDGE_H_
#define FANMILL_FLEET_JOBS_JOB_JUDGE_H_

#include <cstdint>
#include <optional>

#include "fleet/jobs/bad_nodes.h"
#include "fleet/jobs/demand.h"
#include "fleet/jobs/growth.h"
#include "fleet/jobs/known_jobs.h"

namespace fanmill::fleet {

inline constexpr Duration kJobPatience = 5 * kMinute;

class JobJudge {
 public:
  // The state of the shape at one look.
  struct Facts {
    Instant now;
    Duration passed;  // since the last look
    const SchedulerKind& kind;
    Duration job_time;     // 0: no limit
    const Demand* demand;  // null: no task waits
    bool has_workers;      // in jobs that have passed
  };

  // Call it at each look, before Judge.
  void SeeUse(const ShapeUse& use);
  void Judge(const Facts& facts, KnownJob& known);
  // The job is over, and its worker has never joined. Without a problem, the last one stays.
  void OnNeverJoined(const Facts& facts, KnownJob& known, std::optional<Problem> problem);
  // Returns true if a new job would probably get a worker sooner than this one.
  bool IsHopeless(const KnownJob& known) const;

  Growth& growth() { return growth_; }
  const Growth& growth() const { return growth_; }
  const BadNodes& bad_nodes() const { return bad_nodes_; }
  // Returns the number of tasks that the last worker could run at once.
  uint32_t places() const { return places_; }

 private:
  // The workers that were lost early, since one has lasted or a task has succeeded.
  struct EarlyEnds {
    uint32_t count = 0;
    Instant first = kNever;
    bool have_repeated = false;  // a single crash of a node may end many jobs
  };

  bool MustLast() const;
  void OnEarlyEnd(const Facts& facts, KnownJob& known);
  Duration StartPatience() const;
  void JudgeStart(const Facts& facts, KnownJob& known);
  void JudgeFit(const Facts& facts, KnownJob& known);
  void JudgeLife(const Facts& facts, KnownJob& known);
  void Fail(const Facts& facts, KnownJob& known, Problem problem, Duration ago = Duration{0});

  Growth growth_;
  BadNodes bad_nodes_;
  uint32_t places_ = 1;
  std::optional<Duration> start_time_;  // of the last job that has passed
  EarlyEnds early_ends_;
  bool has_job_ender_ = false;  // a task under which many jobs have ended
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_JOB_JUDGE_H_
