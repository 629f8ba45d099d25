// MissingOwners: asks the controller for the owners of the ended batches that an older version has
// stored. It writes no row, because a restarted sink can ask again. R230
#ifndef FANMILL_SINK_OWNERS_H_
#define FANMILL_SINK_OWNERS_H_

#include <cstdint>

#include "absl/container/btree_set.h"
#include "sink/batches.h"

namespace fanmill {

inline constexpr uint64_t kOwnersAskedMax = 1000;  // in one heartbeat

class MissingOwners {
 public:
  explicit MissingOwners(Batches& batches) : batches_(batches) {}

  void AddIfMissing(const Batch& batch);
  void Ask(pb::Heartbeat& heartbeat) const;
  // Returns true if the next heartbeat has new questions.
  bool OnReply(const pb::HeartbeatReply& reply);

 private:
  Batches& batches_;
  absl::btree_set<uint64_t> missing_;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_OWNERS_H_
