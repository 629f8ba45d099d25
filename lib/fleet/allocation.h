// Allocation: how many jobs a cluster requests from a batch system such as Slurm, and when. Each
// job runs one worker. Pure: the caller passes the time, the jobs in the queue and the cluster's
// status.
//
// The first job is a test, so that a wrong option costs one job. As many jobs may wait as workers
// have joined: 1, 1, 2, 4, 8. After a job whose worker never joined, the next one follows after a
// pause of 1, 2, 4 ... 60 minutes, until a worker joins.
#ifndef FANMILL_LIB_FLEET_ALLOCATION_H_
#define FANMILL_LIB_FLEET_ALLOCATION_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "lib/client/cluster.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

inline constexpr Duration kMinute = Seconds(60);  // the unit of Slurm's time limits

struct Job {
  std::string id;        // "1234_5"
  bool waiting = false;  // false: it is running
  std::string reason;    // why it waits, in the words of the batch system
};

// The name of the worker that the job runs.
std::string WorkerNameOf(const std::string& job);

struct AllocationOptions {
  uint32_t workers_max = 1;
  Duration job_time{0};  // a job ends after this time
};

class Allocation {
 public:
  explicit Allocation(AllocationOptions options) : options_(options) {}

  // The next actions of the caller, which reports their results with the functions below.
  struct Step {
    std::vector<std::string> failed;  // jobs that ended and whose workers never joined
    std::vector<std::string> cancel;  // jobs that wait and are not needed
    uint32_t submit = 0;              // the number of jobs to submit
  };
  // `queue`: all jobs of the cluster, seen before `status`; null: as before.
  Step Next(Instant now, const std::vector<Job>* queue, const client::ClusterStatus& status);
  // Whether the next call needs the queue. Slurm's controller serves many users.
  bool NeedsQueue(Instant now) const;

  void OnSubmitted(const std::vector<std::string>& jobs);
  // A job was refused, or its worker never joined. `why`: a sentence without its full stop.
  void OnFailure(Instant now, std::string why);

  // For users: the jobs, and why no more of them are requested. Several lines.
  std::string Describe(Instant now) const;

 private:
  struct KnownJob {
    bool waiting = true;
    bool joined = false;  // its worker has been a member of the cluster
    bool requeued = false;
    bool listed = true;
    std::string reason = {};
  };
  // How long tasks of a batch have been running since the last one ended.
  struct Pace {
    uint64_t ended = 0;
    Duration without_end{0};
  };

  void SeeQueue(const std::vector<Job>& queue);
  void SeeWorkers(const client::ClusterStatus& status);
  std::vector<std::string> DropEnded();
  // Whether tasks of the batch do not fit into a job.
  bool IsTooLong(const client::BatchStatus& batch, Duration passed);
  uint64_t WantedWorkers(const client::ClusterStatus& status, Duration passed);
  std::vector<std::string> TakeWaiting(uint64_t count);
  uint64_t Joined() const;

  const AllocationOptions options_;
  std::map<std::string, KnownJob> jobs_;
  std::map<uint32_t, Pace> paces_;  // by batch
  bool queue_seen_ = false;
  Instant queue_due_;
  Instant last_;              // the last call of Next
  uint32_t slots_ = 1;        // of one worker
  uint32_t ready_slots_ = 0;  // of all workers of the cluster
  uint32_t ready_workers_ = 0;

  uint64_t proven_ = 0;  // workers that have joined since the last failure
  uint32_t failures_ = 0;
  Instant retry_due_;
  std::string failure_;
  std::string why_enough_;             // why no more jobs are requested; empty: more are
  std::vector<std::string> too_long_;  // a sentence for each such batch
};

}  // namespace fanmill::fleet

#endif  // FANMILL_LIB_FLEET_ALLOCATION_H_
