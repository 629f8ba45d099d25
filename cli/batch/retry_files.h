// Compares the files that a batch has sent with those on the disk, and reads them again for
// `retry --resend`. R192
#ifndef FANMILL_CLI_BATCH_RETRY_FILES_H_
#define FANMILL_CLI_BATCH_RETRY_FILES_H_

#include "cli/batch/earlier_batch.h"
#include "cli/batch/retry_order.h"
#include "lib/transfer/parcel.h"

namespace fanmill::cli {

// Refuses an input that an earlier stage has yet to bring up to date. R194
absl::Status CheckRetryInputs(client::Cluster& cluster, const EarlierBatch& earlier,
                              const RangeSet& chosen, const EarlierStages& stages, pb::Spec spec);

struct RetryParcels {
  Parcel common;
  Parcel software;  // empty: only the store has it
};

struct RetryFlags {  // as typed for this retry
  bool resend = false;
  bool allow_stale = false;
};

// Reads the common files and the old batch's software for --resend. Without a flag, it refuses
// files that have changed.
absl::Status PrepareFiles(client::Cluster& cluster, const EarlierBatch& earlier,
                          const client::Family& family, const RangeSet& chosen, RetryFlags flags,
                          pb::Spec& spec, RetryParcels& parcels);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_RETRY_FILES_H_
