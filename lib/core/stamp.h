// A stamp tells apart two batches with the same number. Numbers repeat if servers return with an
// older or an empty state. The stamp 0 is unknown, and fits every batch. R213
#ifndef FANMILL_LIB_CORE_STAMP_H_
#define FANMILL_LIB_CORE_STAMP_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "lib/core/instant.h"
#include "lib/core/wire.h"

namespace fanmill {

constexpr uint64_t StampOfToken(uint64_t high, uint64_t low) { return low != 0 ? low : high; }
inline uint64_t StampOfToken(const pb::OpenBatch& open) {
  return StampOfToken(open.token_high(), open.token_low());
}

constexpr bool StampsDiffer(uint64_t a, uint64_t b) { return a != b && a != 0 && b != 0; }

// Returns the batch that Envelope.stamp belongs to, or 0 if the body is not about one batch.
uint32_t StampedBatch(const pb::Envelope& envelope);

// Returns the error for a user whose batch the cluster no longer has.
std::string LostBatchText(uint32_t batch);

// Returns the reply to a request that has another stamp than the server's batch. R215
pb::Envelope LostBatchReply(const Identity& server, uint32_t batch, uint64_t stamp_of_request);

// Returns true if a batch waits for more tasks, although the client has known its seal for
// `sealed_for`. A status may be older than a new seal. R215
constexpr bool LacksSeal(pb::WaitKind wait, Duration sealed_for) {
  return wait == pb::WAIT_SUBMITTER_GONE || (wait == pb::WAIT_SUBMITTER && sealed_for > Seconds(5));
}

// The first stamp that a process has seen for each of the batches with the highest numbers.
class BatchStamps {
 public:
  static constexpr size_t kBatchesMax = 65536;

  // Returns false, and changes nothing, if the number already has another stamp.
  bool Learn(uint32_t batch, uint64_t stamp);
  uint64_t Of(uint32_t batch) const;
  uint32_t highest() const { return stamps_.empty() ? 0 : stamps_.rbegin()->first; }

 private:
  std::map<uint32_t, uint64_t> stamps_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_STAMP_H_
