// Reads jobs and the states of their elements. A list has each job whose sbatch has returned, and
// is never partial: a read waits through an outage, and then fails. It prints nothing, and does not
// count as reading the results. R245
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/client/cluster.h"
#include "lib/core/range_set.h"

namespace fanmill::slurm {

inline constexpr Duration kQueryPatience = Seconds(30);
// squeue can show an ended job for so long.
inline constexpr Duration kMinJobAge = Seconds(300);

enum class JobState : uint8_t {
  kPending,
  kRunning,
  kCompleting,
  kCompleted,  // This state and the later ones are final.
  kFailed,
  kCancelled,
  kTimeout,
  kOutOfMemory,
  kNodeFail,
};

// One element of an array, or the whole of another job.
struct Element {
  uint32_t task = 0;  // in its batch
  uint32_t index = 0;
  uint32_t raw_id = 0;  // It is $SLURM_JOB_ID.
  JobState state = JobState::kPending;
  int exit_code = 0;  // These two form Slurm's ExitCode, which is 0:125 for kOutOfMemory.
  int signal = 0;
  std::string host;   // This field and the rest are empty or 0 if they are unknown.
  Duration start{0};  // since 1970
  Duration elapsed{0};
  uint64_t peak_bytes = 0;
  uint32_t attempt = 0;  // of a running element

  bool HasEnded() const { return state >= JobState::kCompleted; }
};

struct Job {
  uint32_t id = 0;
  pb::JobRecord record;           // It has the batch, the name and the owner.
  std::vector<Element> elements;  // the selected ones, by index
  bool is_whole = true;           // The selection names the job, and not some of its elements.

  bool IsArray() const { return !record.job().array().empty(); }
};

// A job, some of its elements, or an element by its own id.
struct JobName {
  uint64_t id = 0;
  std::optional<RangeSet> indexes;
};

// A job has to meet all conditions. An empty list is no condition.
struct Selection {
  std::vector<JobName> ids;
  std::vector<std::string> names;
  std::vector<std::string> users;
  std::optional<Duration> ended_within;  // With 0, ended jobs and elements are left out.
  bool wants_runs = false;  // The ended elements of arrays have their hosts, times and peaks.
};

// Returns the jobs by ascending id. It sets the cluster's patience to kQueryPatience.
absl::StatusOr<std::vector<Job>> ReadJobs(client::Cluster& cluster, const Selection& selection);

// Returns kNotFound if no job or element has this id.
absl::StatusOr<Job> ReadJob(client::Cluster& cluster, uint64_t id);
absl::Status UnknownJob(uint64_t id);

}  // namespace fanmill::slurm
