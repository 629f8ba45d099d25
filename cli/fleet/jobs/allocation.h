// Allocation: how many jobs of each shape a cluster requests, and when. Each job runs
// one worker. Pure: the caller passes the time, the jobs in the queue, their logs and the cluster's
// status.
//
// The first job of a shape is a test, so that a wrong option costs one job. As many jobs may wait
// as have passed: 1, 1, 2, 4, 8. After a job whose worker never joined, or could not run the tasks,
// the next one of that shape follows after a pause of 1, 2, 4 ... 60 minutes, until one passes.
//
// The shapes get equal parts of --max-workers, as far as they can use them. A shape above its part
// loses its waiting jobs, and then its workers, one at a time and after their running tasks.
#ifndef FANMILL_CLI_FLEET_JOBS_ALLOCATION_H_
#define FANMILL_CLI_FLEET_JOBS_ALLOCATION_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cli/fleet/jobs/demand.h"
#include "cli/fleet/jobs/job.h"
#include "cli/fleet/jobs/job_report.h"
#include "cli/fleet/jobs/job_shape.h"
#include "lib/client/status.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

inline constexpr size_t kFailedJobsReportedMax = 10;
inline constexpr size_t kShapesAtOnceMax = 4;

struct AllocationOptions {
  uint32_t workers_max = 1;
  Duration job_time{0};    // a job ends after this time; 0: never
  std::string controller;  // the address that the jobs get
  std::function<JobLog(const std::string& job)> read_log;
  std::set<std::string> tags = {};  // of each job's worker
  SchedulerKind kind = {};
};

class Allocation {
 public:
  explicit Allocation(AllocationOptions options)
      : options_(std::move(options)), counter_(options_.kind, options_.job_time, options_.tags) {}

  // The next actions of the caller, which reports their results with the functions below.
  struct Step {
    std::vector<ReportedJob> failed;   // jobs that have failed, or whose workers never joined
    std::vector<std::string> abandon;  // failed jobs that are still in the queue: cancel them
    std::vector<std::string> cancel;   // jobs that are not needed: cancel them if they still wait
    std::string drain;                 // the name of a worker that has to leave; empty: none
    uint32_t submit = 0;               // the number of jobs to submit
    JobShape shape;                    // of their tasks
    uint64_t tasks = 0;                // a job needs room for no more tasks than these
  };
  // `queue`: all jobs of the cluster, seen before `status`; null: as before.
  Step Next(Instant now, const std::vector<Job>* queue, const pb::CommandReply& status);
  // Whether the next call needs the queue. A scheduler serves many users.
  bool NeedsQueue(Instant now) const;

  // These two report the submission of the last step.
  void OnSubmitted(const std::vector<std::string>& jobs);
  // The submission gave no ids. Its jobs may exist nevertheless, so the next one waits for a look
  // at the queue.
  void OnSubmitFailed(Instant now, Problem problem);

  // The jobs that the last step has cancelled may still wait, so the next step needs the queue.
  void OnCancelFailed() { queue_read_.reset(); }

  JobReport Report(Instant now) const;

 private:
  struct KnownJob {
    Job job;
    bool joined = false;    // its worker has been a member of the cluster
    bool is_alive = false;  // its worker is one now
    bool is_draining = false;
    bool is_idle = false;    // its worker runs no task, and can get none
    bool is_new = false;     // this process has seen it wait
    bool is_judged = false;  // it has passed the test, or has failed it
    bool requeued = false;
    bool was_ending = false;
    Instant listed_by = {};                // until then, a new job may be missing from the queue
    uint32_t running = 0;                  // tasks
    std::optional<Duration> calling = {};  // how long its worker has run without joining
    std::optional<Duration> unused = {};   // how long its ready worker could get no task
    std::string why_unused = {};
  };
  // The state of the pauses between failures.
  struct Record {
    uint64_t proven = 0;  // jobs that have passed since the last failure
    uint32_t failures = 0;
    Instant retry_due = {};
    std::optional<Problem> failure = {};
  };
  // The requests for the jobs of one shape.
  struct Request {
    Record record;
    std::optional<Record> before_doubt;  // set while a failed submission may have made jobs
    uint32_t places = 1;                 // of one worker
    Instant submitted = {};              // the last time

    // Each call of Next sets these again.
    const Demand* demand = nullptr;
    uint64_t judged = 0;  // jobs
    uint64_t idle = 0;    // those of them whose workers are idle
    uint64_t coming = 0;  // the jobs that are not judged
    uint64_t wanted = 0;  // the number of jobs that it should have in all
    uint64_t share = 0;   // as many of those as --max-workers allows

    uint64_t jobs() const { return judged + coming; }
    bool IsPaused(Instant now) const { return now < record.retry_due || before_doubt.has_value(); }
    bool IsAwaited() const { return demand != nullptr && demand->is_awaited; }
  };

  void SeeQueue(Instant now, const std::vector<Job>& queue);
  void SeeWorkers(Instant now, Duration passed, const pb::CommandReply& status);
  void Judge(Instant now, Duration passed, const pb::Member& worker, KnownJob& known);
  void SeeCallingWorkers(Duration passed, bool reads_logs);
  void DropEnded(Instant now, Step& step);
  void OnFailure(Instant now, const JobShape& shape, Problem problem);
  // Returns the shapes in the order of their claims.
  std::vector<JobShape> CountJobs();
  void DivideWorkers(Instant now, const std::vector<JobShape>& order);
  void CancelWaiting(Step& step);
  void ChooseSubmission(Instant now, const std::vector<JobShape>& order, Step& step);
  std::string WorkerToDrain() const;

  const AllocationOptions options_;
  DemandCounter counter_;
  Demands demands_;
  std::map<JobShape, Request> requests_;
  JobShape submitting_;
  std::map<std::string, KnownJob> jobs_;
  std::vector<ReportedJob> failed_;  // the last ones
  std::optional<Instant> queue_read_;
  Duration queue_after_{0};     // from queue_read_ to the next read
  Instant last_;                // the last call of Next
  bool has_cancelled_ = false;  // since queue_read_; those jobs may have started nevertheless
  bool has_ready_worker_ = false;
  std::string why_enough_;  // why no more jobs are requested; empty: more are
};

}  // namespace fanmill::fleet

#endif  // FANMILL_CLI_FLEET_JOBS_ALLOCATION_H_
