// A family is a batch with its retries, and with their retries. Its tasks share their numbers.
// Family decides where each task stands. It is a snapshot, and lacks a retry whose report the
// controller has deleted, unless the named batch stems from that retry. R190
#ifndef FANMILL_LIB_CLIENT_FAMILY_H_
#define FANMILL_LIB_CLIENT_FAMILY_H_

#include <cstdint>
#include <map>
#include <utility>

#include "absl/status/statusor.h"
#include "lib/client/cluster.h"
#include "lib/core/range_set.h"

namespace fanmill::client {

// One batch of a family. All sets in this file contain task numbers.
struct Relative {
  BatchStatus status;
  RangeSet tasks = {};  // all numbers, while a first batch may still grow
  RangeSet ok = {};
  RangeSet failed = {};
  RangeSet withdrawn = {};  // the part of `failed` that is no failure. R234
  RangeSet open = {};       // These may still succeed in this batch.
  bool is_deleted = false;  // Its ends are unknown. `tasks` is empty if these are unknown too.
  bool halts_on_ok = false;
};

struct Family {
  // The newest batch that has a task decides whether it is `ok`, because each run may rewrite the
  // task's files. A task in none of the four sets needs a retry.
  explicit Family(std::map<uint32_t, Relative> relatives);

  uint32_t first() const { return batches.begin()->first; }
  // Returns those of the tasks that still need a run, and that no batch will run.
  RangeSet Unmended(RangeSet tasks) const;

  std::map<uint32_t, Relative> batches;
  RangeSet ok;
  RangeSet open;
  RangeSet withdrawn;
  RangeSet unknown;  // because results were deleted
};

// Returns true if the error means that the results or the values of a batch are gone.
inline bool IsDeleted(const absl::Status& status) {
  return absl::IsNotFound(status) || absl::IsDataLoss(status);
}

// Returns the batches of the batch's family, without reading their tasks.
absl::StatusOr<std::map<uint32_t, BatchStatus>> ListFamily(Cluster& cluster, uint32_t batch);
absl::StatusOr<Family> ReadFamily(Cluster& cluster, uint32_t batch);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_FAMILY_H_
