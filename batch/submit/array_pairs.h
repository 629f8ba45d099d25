// Decides whether --after-each pairs the tasks of two arrays by index or by position. R170
#ifndef FANMILL_BATCH_SUBMIT_ARRAY_PAIRS_H_
#define FANMILL_BATCH_SUBMIT_ARRAY_PAIRS_H_

#include "absl/status/status.h"
#include "lib/client/cluster.h"

namespace fanmill::cli {

// Replaces the spec's partners. Refuses two arrays that could pair in both ways.
absl::Status PairArrays(client::Cluster& cluster, pb::Spec& spec);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_SUBMIT_ARRAY_PAIRS_H_
