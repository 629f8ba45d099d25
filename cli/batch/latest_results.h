// fanmill results --latest: prints the latest result of each task of a family. R190
#ifndef FANMILL_CLI_BATCH_LATEST_RESULTS_H_
#define FANMILL_CLI_BATCH_LATEST_RESULTS_H_

#include "batch/options/batch_names.h"
#include "batch/output/output_options.h"
#include "lib/client/family.h"

namespace fanmill::cli {

struct LatestOptions {
  OutputOptions output;
  bool failed = false;
  bool reads_values = false;
};

// Waits for the running batches of the family, and returns the exit code. kAborted: stdout has no
// reader.
absl::StatusOr<int> PrintLatest(client::Cluster& cluster, client::Family family,
                                const NamedBatch& named, LatestOptions wanted);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_LATEST_RESULTS_H_
