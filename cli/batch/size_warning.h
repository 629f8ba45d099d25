// Warns at the submit if the workers have the first size of --memory, but not the largest. R167
#ifndef FANMILL_CLI_BATCH_SIZE_WARNING_H_
#define FANMILL_CLI_BATCH_SIZE_WARNING_H_

#include "lib/client/cluster.h"
#include "proto/fanmill.pb.h"

namespace fanmill::cli {

void WarnOfLargestSize(client::Cluster& cluster, const v1::Spec& spec);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_SIZE_WARNING_H_
