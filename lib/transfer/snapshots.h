// Sends the snapshots of attempts to the store, and finds them there. The functions wait while the
// sink is silent. R292, R293
#ifndef FANMILL_LIB_TRANSFER_SNAPSHOTS_H_
#define FANMILL_LIB_TRANSFER_SNAPSHOTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/core/range_set.h"
#include "lib/transfer/parcel.h"
#include "lib/transfer/store_link.h"

namespace fanmill {

// The parcel has all contents that the snapshot names. Returns when the snapshot is durable, or
// with an error of Upload.
absl::Status SaveSnapshot(StoreLink& link, uint32_t batch, pb::Snapshot snapshot,
                          const Parcel& parcel, const TransferWatch& watch);

// Returns the snapshots of these tasks, or of all for null: by task and kind, and the oldest first.
// With `fetches`, the sink keeps the checkpoints among them while the caller downloads them.
absl::StatusOr<std::vector<pb::Snapshot>> ListSnapshots(StoreLink& link, uint32_t batch,
                                                        const RangeSet* tasks, bool fetches,
                                                        const TransferWatch& watch);

// Returns the newest checkpoint of the lineage, in any batch. The caller will download it.
absl::StatusOr<std::optional<pb::Snapshot>> FindCheckpoint(StoreLink& link, uint32_t batch,
                                                           const std::string& lineage,
                                                           const TransferWatch& watch);

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_SNAPSHOTS_H_
