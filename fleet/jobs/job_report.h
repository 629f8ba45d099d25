// JobReport: what `fanmill allocate` knows about the cluster's jobs. It keeps the report in a
// file, so that other commands show it without a request to the scheduler.
#ifndef FANMILL_FLEET_JOBS_JOB_REPORT_H_
#define FANMILL_FLEET_JOBS_JOB_REPORT_H_

#include <string>
#include <vector>

#include "fleet/jobs/scheduler_kind.h"

namespace fanmill::fleet {

struct ReportedJob {
  std::string id;
  std::string
      state;  // waiting, starting, running, silent (without a worker), suspended, ending or failed
  std::string node;    // empty: none, or not known
  std::string reason;  // why it waits or has failed

  // "job 12_1 on n3: failed (REASON)"
  std::string Line() const;
  bool operator==(const ReportedJob&) const = default;
};

struct JobReport {
  std::vector<std::string> summary;  // lines: the number of jobs, and why there are no more
  std::vector<ReportedJob> jobs;     // those in the queue, then the last ones that failed
  bool is_awaited = false;           // a batch cannot go on without a further job
  std::vector<Problem> problems;     // why that job does not come
  bool is_short = false;             // the waiting tasks could use more workers
  bool is_paused = false;            // after a failure or a refusal
  SchedulerKind kind = {};           // the file omits it

  // Adds the problem and its fix to the summary. `blocks`: it keeps a batch from running.
  void Add(const Problem& problem, bool blocks);

  std::vector<std::string> WaitingJobs() const;
  // Returns the summary and a line for each job.
  std::string Lines() const;

  // The file has the lines of the summary, and other lines whose fields are separated by tabs.
  std::string Text() const;
  static JobReport Parse(const std::string& text);

  bool operator==(const JobReport&) const = default;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_JOB_REPORT_H_
