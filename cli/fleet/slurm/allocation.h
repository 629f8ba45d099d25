// Allocation: how many jobs a cluster requests from Slurm, and when. Each job runs one worker.
// Pure: the caller passes the time, the jobs in the queue, their logs and the cluster's status.
//
// The first job is a test, so that a wrong option costs one job. As many jobs may wait as workers
// have joined: 1, 1, 2, 4, 8. After a job whose worker never joined, the next one follows after a
// pause of 1, 2, 4 ... 60 minutes, until a worker joins.
#ifndef FANMILL_CLI_FLEET_SLURM_ALLOCATION_H_
#define FANMILL_CLI_FLEET_SLURM_ALLOCATION_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/fleet/slurm/slurm_job.h"
#include "cli/fleet/slurm/slurm_report.h"
#include "lib/client/status.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

inline constexpr Duration kMinute = Seconds(60);  // the unit of Slurm's time limits
inline constexpr size_t kFailedJobsReportedMax = 10;

struct AllocationOptions {
  uint32_t workers_max = 1;
  Duration job_time{0};    // a job ends after this time
  std::string controller;  // the address that the jobs get
  std::function<JobLog(const std::string& job)> read_log;
};

class Allocation {
 public:
  explicit Allocation(AllocationOptions options) : options_(std::move(options)) {}

  // The next actions of the caller, which reports their results with the functions below.
  struct Step {
    std::vector<ReportedJob> failed;   // jobs whose workers never joined
    std::vector<std::string> abandon;  // failed jobs that are still in the queue: cancel them
    std::vector<std::string> cancel;   // jobs that are not needed: cancel them if they still wait
    uint32_t submit = 0;               // the number of jobs to submit
  };
  // `queue`: all jobs of the cluster, seen before `status`; null: as before.
  Step Next(Instant now, const std::vector<Job>* queue, const pb::CommandReply& status);
  // Whether the next call needs the queue. Slurm's controller serves many users.
  bool NeedsQueue(Instant now) const;

  void OnSubmitted(const std::vector<std::string>& jobs);
  // The submission gave no ids. Its jobs may exist nevertheless, so the next one waits for a look
  // at the queue.
  void OnSubmitFailed(Instant now, SlurmProblem problem);

  SlurmReport Report(Instant now) const;

 private:
  struct KnownJob {
    Job job;
    bool joined = false;    // its worker has been a member of the cluster
    bool is_alive = false;  // its worker is one now
    bool requeued = false;
    bool was_ending = false;
    std::optional<Duration> calling = {};  // how long its worker has run without joining
  };
  // The state of the pauses between failures.
  struct Record {
    uint64_t proven = 0;  // workers that have joined since the last failure
    uint32_t failures = 0;
    Instant retry_due = {};
    std::optional<SlurmProblem> failure = {};
  };
  // How long tasks of a batch have been running since the last one ended.
  struct Pace {
    uint64_t ended = 0;
    Duration without_end{0};
  };

  void SeeQueue(Instant now, const std::vector<Job>& queue);
  void SeeWorkers(const pb::CommandReply& status);
  void SeeCallingWorkers(Duration passed, bool reads_logs);
  void DropEnded(Instant now, Step& step);
  void OnFailure(Instant now, SlurmProblem problem);
  // Whether tasks of the batch do not fit into a job.
  bool IsTooLong(const pb::BatchProgress& batch, Duration passed);
  uint64_t WantedWorkers(const pb::CommandReply& status, Duration passed);
  std::vector<std::string> TakeWaiting(uint64_t count);
  uint64_t Joined() const;

  const AllocationOptions options_;
  std::map<std::string, KnownJob> jobs_;
  std::vector<ReportedJob> failed_;  // the last ones
  std::map<uint32_t, Pace> paces_;   // by batch
  std::optional<Instant> queue_read_;
  Duration queue_after_{0};   // from queue_read_ to the next read
  Instant last_;              // the last call of Next
  uint32_t slots_ = 1;        // of one worker
  uint32_t ready_slots_ = 0;  // of all workers of the cluster
  uint32_t ready_workers_ = 0;

  Record record_;
  std::optional<Record> before_doubt_;  // set while a failed submission may have made jobs
  bool is_awaited_ = false;             // a batch has too few workers to go on
  std::string why_enough_;              // why no more jobs are requested; empty: more are
  std::vector<SlurmProblem> too_long_;  // one for each such batch
};

}  // namespace fanmill::fleet

#endif  // FANMILL_CLI_FLEET_SLURM_ALLOCATION_H_
