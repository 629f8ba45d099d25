// Fetches the files that the hosts have kept of a batch's tasks. R291
#ifndef FANMILL_CLI_BATCH_FETCH_KEPT_H_
#define FANMILL_CLI_BATCH_FETCH_KEPT_H_

#include <string>

#include "batch/options/batch_names.h"
#include "lib/client/cluster.h"

namespace fanmill::cli {

// Writes them below `folder`, and returns the exit code. An empty `folder` means kept-BATCH.
int FetchKept(client::Cluster& cluster, const NamedBatch& named, const std::string& folder);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_FETCH_KEPT_H_
