// The summaries and the details of batches: their replies, and how many details the sink keeps.
#ifndef FANMILL_SINK_DETAILS_H_
#define FANMILL_SINK_DETAILS_H_

#include <cstdint>

#include "sink/deletions.h"
#include "sink/scene.h"

namespace fanmill {

void SendSummary(PeerId from, const pb::SummaryRequest& request, const LedgerScene& scene);
// The wire has a ReadRequest. The failures have their lines only if the sender may read them. R296
void SendDetails(PeerId from, const Wire& wire, const LedgerScene& scene);

// Only the batches that have ended last keep all their details. R142
class DetailsLimit {
 public:
  DetailsLimit(uint64_t bytes_max, Batches& batches, const Deletions& deletions)
      : bytes_max_(bytes_max), batches_(batches), deletions_(deletions) {}

  void OnLoaded(uint64_t bytes) { new_bytes_ += bytes; }
  void OnClosed(const Batch& ended);

 private:
  const uint64_t bytes_max_;
  Batches& batches_;
  const Deletions& deletions_;
  uint64_t new_bytes_ = 0;  // since the last pass
};

}  // namespace fanmill

#endif  // FANMILL_SINK_DETAILS_H_
