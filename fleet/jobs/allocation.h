// Allocation: how many jobs of each shape a cluster requests, and when. Each job runs
// one worker. Pure: the caller passes the time, the jobs in the queue, their logs and the cluster's
// status.
//
// A shape wants a job for each worker that its Demand lacks, and gets as many as its Growth allows.
// The shapes get equal parts of --max-workers, as far as they can use them. A shape above its part
// loses its waiting jobs, and then its workers, one at a time and after their running tasks.
#ifndef FANMILL_FLEET_JOBS_ALLOCATION_H_
#define FANMILL_FLEET_JOBS_ALLOCATION_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "fleet/jobs/demand.h"
#include "fleet/jobs/job.h"
#include "fleet/jobs/job_judge.h"
#include "fleet/jobs/job_report.h"
#include "fleet/jobs/job_shape.h"
#include "fleet/jobs/known_jobs.h"
#include "lib/client/status.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

inline constexpr size_t kFailedJobsReportedMax = 10;
inline constexpr size_t kShapesAtOnceMax = 4;

struct AllocationOptions {
  uint32_t workers_max = 1;
  Duration job_time{0};    // a job ends after this time; 0: never
  std::string controller;  // the address that the jobs get
  ReadJobLog read_log;
  std::set<std::string> tags = {};  // of each job's worker
  SchedulerKind kind = {};
  uint32_t slots = 0;  // of each job, at most; 0: no limit
};

class Allocation {
 public:
  explicit Allocation(AllocationOptions options)
      : options_(std::move(options)),
        counter_(options_.kind, options_.job_time, options_.tags),
        jobs_(options_.kind, options_.read_log) {}

  // The caller stores these jobs, for `fanmill down` and for the Resume of the next process.
  PossibleJobs Possible() const;
  void Resume(Instant now, const PossibleJobs& earlier);

  // The next actions of the caller, which reports their results with the functions below.
  struct Step {
    std::vector<ReportedJob> failed;   // jobs that have failed, or whose workers never joined
    std::vector<std::string> abandon;  // jobs in the queue that will have no worker: cancel them
    std::vector<std::string> unseen;   // jobs that no list has shown: cancel them if they exist
    std::vector<std::string> cancel;   // jobs that are not needed: cancel them if they still wait
    std::string drain;                 // the name of a worker that has to leave; empty: none
    uint32_t submit = 0;               // the number of jobs to submit
    JobShape shape;                    // of their tasks
    uint64_t tasks = 0;                // a job needs room for no more tasks than these
    std::vector<std::string> avoid;    // nodes
  };
  // `queue`: all jobs of the cluster, seen before `status`; null: as before.
  Step Next(Instant now, const std::vector<Job>* queue, const pb::CommandReply& status);
  // Whether the next call needs the queue.
  bool NeedsQueue(Instant now) const;

  // These two report the submission of the last step.
  void OnSubmitted(Instant now, const std::vector<std::string>& jobs);
  // The submission gave no ids. Its jobs may exist nevertheless, so they keep their places until a
  // list can show them.
  void OnSubmitFailed(Instant now, Problem problem);

  // The jobs that the last step has cancelled may still wait, so the next step needs the queue.
  void OnCancelFailed() { jobs_.DistrustList(); }

  // `explain`: the scheduler's command that explains the state of the job {}; may be empty.
  JobReport Report(Instant now, const std::string& explain = "") const;

 private:
  // A submission that may have made jobs. The next one follows directly after a list.
  struct Doubt {
    uint64_t jobs;   // that keep their places; 0 after the list that was due
    Instant due;     // an earlier list may lack them
    bool is_likely;  // the scheduler has not replied at once
  };
  // The jobs of one shape at one look.
  struct Counts {
    uint64_t coming = 0;    // they will probably take waiting tasks
    uint64_t judged = 0;    // all others
    uint64_t on_trial = 0;  // this field and the next two count judged jobs
    uint64_t fresh = 0;     // the status may not show their first tasks yet
    uint64_t idle = 0;
    uint64_t needed = 0;  // for the waiting tasks, including the coming ones
    uint64_t wanted = 0;  // the number of jobs that the shape should have in all
    uint64_t share = 0;   // as many of those as --max-workers allows

    uint64_t jobs() const { return judged + coming; }
  };
  // The requests for the jobs of one shape.
  struct Request {
    JobJudge judge;
    std::optional<Doubt> doubt;
    Instant submitted = {};  // the last time
    Instant demanded = {};   // the last time that tasks waited

    // Each call of Next sets these again.
    const Demand* demand = nullptr;
    bool has_workers = false;  // in jobs that have passed
    Counts counts;

    bool IsAwaited() const { return demand != nullptr && demand->is_awaited; }
    // Sets `counts.needed`, and returns the number of jobs that should be coming. A new job has
    // room for at least `places_min` tasks, even if the last one was smaller.
    uint64_t CountWanted(Instant now, uint32_t places_min);
  };

  void SeeQueue(Instant now, const std::vector<Job>& queue, Step& step);
  void SeeDemand(Duration passed, const pb::CommandReply& status);
  void JudgeJobs(Instant now, Duration passed, bool has_queue, Step& step);
  void NoteEnd(const JobJudge::Facts& facts, KnownJob& known, Step& step);
  // Returns the shapes in the order of their claims.
  std::vector<JobShape> CountJobs();
  void DivideWorkers(Instant now, const std::vector<JobShape>& order);
  void CancelWaiting(Instant now, Step& step);
  void ChooseSubmission(Instant now, const std::vector<JobShape>& order, Step& step);
  std::string WorkerToDrain() const;
  void ReportShape(Instant now, const JobShape& shape, const std::string& explain,
                   JobReport& report) const;

  const AllocationOptions options_;
  DemandCounter counter_;
  Demands demands_;
  KnownJobs jobs_;
  std::map<JobShape, Request> requests_;
  JobShape submitting_;
  uint32_t submitting_jobs_ = 0;
  std::vector<ReportedJob> failed_;  // the last ones
  Instant last_;                     // the last call of Next
  bool has_ready_worker_ = false;
  std::string why_enough_;  // why no more jobs are requested; empty: more are
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_ALLOCATION_H_
