// KnownJobs: the jobs of a fleet, as its submissions, the scheduler's lists and the cluster's
// status show them. It also decides when the next list is due, because a scheduler serves many
// users. Pure.
#ifndef FANMILL_FLEET_JOBS_KNOWN_JOBS_H_
#define FANMILL_FLEET_JOBS_KNOWN_JOBS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "fleet/jobs/job.h"
#include "lib/client/status.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

// A script may need a request to its scheduler for each log.
inline constexpr size_t kLogsPerLookMax = 20;

using ReadJobLog = std::function<JobLog(const std::string& job)>;

enum class JobWorker {
  kNone,  // it has not joined yet
  kAlive,
  kSilent,
  kLeft,  // in order
  kDied,
};

enum class JobVerdict {
  kOpen,
  kLate,     // it has counted as a failure, but its worker may still join
  kOnTrial,  // its worker can run the tasks, and has yet to prove that it lasts
  kPassed,
  kSettled,  // nothing more follows from its end
  kFailed,
};

struct KnownJob {
  Job job;
  Instant submitted = {};  // or when this process first saw it
  bool is_new = false;     // this process has seen it wait
  bool is_listed = false;  // some list has shown it
  bool requeued = false;
  bool was_dropped = false;  // and a list has shown it again

  JobWorker worker = JobWorker::kNone;
  const pb::Member* member = nullptr;    // in the status of the last SeeWorkers
  bool is_draining = false;              // or was, when its worker went
  Duration starting{0};                  // from its node to its worker
  std::optional<Duration> calling = {};  // how long its worker has run without joining
  Instant log_read = {};
  Duration worked{0};
  Duration deserted{0};  // since its worker went, unless it is suspended

  JobVerdict verdict = JobVerdict::kOpen;
  std::optional<Duration> unused = {};  // how long its ready worker could get no task
  std::string why_unused = {};

  bool HasJoined() const { return worker != JobWorker::kNone; }
  bool IsAlive() const { return worker == JobWorker::kAlive; }
  bool HasWorkerEnded() const { return worker == JobWorker::kLeft || worker == JobWorker::kDied; }
};

class KnownJobs {
 public:
  using Map = std::map<std::string, KnownJob>;  // by id

  KnownJobs(SchedulerKind kind, ReadJobLog read_log)
      : kind_(std::move(kind)), read_log_(std::move(read_log)) {}

  // The jobs that are not dropped.
  Map& all() { return jobs_; }
  const Map& all() const { return jobs_; }
  // These two include the dropped jobs that may still be in the queue.
  uint64_t PlacesTaken() const;
  std::vector<std::string> Ids() const;

  void Add(Instant now, const std::string& id, const JobShape& shape);
  // Adds a job of an earlier process. It only takes a place, until a list can show it.
  void Remember(Instant now, const std::string& id);
  // The job has ended, or is being cancelled. It keeps its place until a list confirms that, and
  // returns if the list shows otherwise.
  void Drop(Instant now, const std::string& id);
  // Returns the number of places that have become free since the last call.
  uint64_t TakeFreed() { return std::exchange(freed_, 0); }

  struct News {
    std::vector<JobShape> found;      // one for each job that was not known
    std::vector<std::string> unseen;  // these jobs are forgotten, and no list has ever shown them
  };
  News SeeQueue(Instant now, const std::vector<Job>& queue);
  // `passed`: since the last call. REQUIRES: the status outlives the use of `member`.
  void SeeWorkers(Instant now, Duration passed, const pb::CommandReply& status);

  bool has_list() const { return listed_.has_value(); }
  bool NeedsList(Instant now) const;
  void ListSoon() { is_changing_ = true; }
  void DistrustList() { listed_.reset(); }

 private:
  struct Dropped {
    KnownJob known;
    Instant due;  // an earlier list confirms nothing
  };

  void SeeListed(const Job& job, KnownJob& known);
  void SeeUnlisted(Instant now, KnownJob& known);
  void SeeWorker(Duration passed, KnownJob& known);
  void ReadLogs(Instant now);
  void Restore(const std::string& id);

  const SchedulerKind kind_;
  const ReadJobLog read_log_;
  Map jobs_;
  std::map<std::string, Dropped> dropped_;
  uint64_t freed_ = 0;
  std::optional<Instant> listed_;
  Duration lag_ = kind_.ListLag();  // after it, a new job that no list has shown has ended
  bool is_changing_ = false;        // since the last list
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_KNOWN_JOBS_H_
