// Derives the order of a retry from the conditions of the batch that it repeats. A condition names
// a batch, and is met when its tasks have succeeded anywhere in that batch's family. R191
#ifndef FANMILL_CLI_BATCH_RETRY_ORDER_H_
#define FANMILL_CLI_BATCH_RETRY_ORDER_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/client/family.h"

namespace fanmill::cli {

struct EarlierStages {
  pb::Order all;                   // `after_any` has all their batches.
  uint32_t newest_retry = 0;       // among these
  std::vector<uint32_t> finished;  // those with a success, and without tasks to run
};

// `spec.order` has the typed options, and `inherited` has the conditions of the batch `repeated`.
// Writes the spec's `conditions`, `order` and `unblocked` for the tasks with these numbers.
// kInvalidArgument names the earlier tasks that cannot succeed any more.
absl::StatusOr<EarlierStages> KeepOrder(client::Cluster& cluster, const client::Relative& repeated,
                                        const pb::Order& inherited, const RangeSet& numbers,
                                        pb::Spec& spec);

// Lets a new batch follow the retries of its failed earlier batches too. Leaves the order as it is
// if they cannot mend a batch of --after. REQUIRES: the spec has its partners.
absl::Status FollowRetries(client::Cluster& cluster, pb::Spec& spec);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_RETRY_ORDER_H_
