// Decides the state of each element of a job. Only the sink or the controller can end an element,
// so late or missing news leaves it in the list. R245
#pragma once

#include <vector>

#include "absl/status/status.h"
#include "slurm/query/jobs.h"

namespace fanmill::slurm {

// The ventilator's news of one job, which is older than the job's record.
struct JobNews {
  pb::JobActivity activity;
  std::vector<const pb::ActiveTask*> tasks;
};

// Completes the elements, which have only their numbers. It may ask the sink about an array.
absl::Status FillElements(client::Cluster& cluster, const Selection& selection, const JobNews& news,
                          Job& job);

}  // namespace fanmill::slurm
