// OldBatches: the ended batches that the controller's status no longer lists. R233
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "lib/client/cluster.h"
#include "lib/core/range_set.h"

namespace fanmill::cli {

class OldBatches {
 public:
  // Reads the batches that `status`, the status of all, omits.
  static absl::StatusOr<OldBatches> Read(client::Cluster& cluster, const pb::CommandReply& status);

  // Asks the sink which of them have results. If it is silent, the set may
  // include others.
  RangeSet WithResults(client::Cluster& cluster) const;
  bool Contains(uint32_t batch) const { return undeleted_.Contains(batch) || HasPhase(batch); }
  // Reads the names and owners of those that are jobs of sbatch, and returns these batches. R244
  absl::StatusOr<RangeSet> ReadJobs(client::Cluster& cluster, const pb::CommandReply& status);
  bool HasPhase(uint32_t batch) const;
  // The result has `only_phase`. The phase is DONE if it is unknown.
  client::BatchStatus StatusOf(uint32_t batch) const;

 private:
  RangeSet undeleted_;  // as far as the controller knows
  std::map<pb::BatchPhase, RangeSet> by_phase_;
  std::map<std::string, RangeSet> by_owner_;
  std::map<uint32_t, pb::JobRecord> jobs_;
};

}  // namespace fanmill::cli
