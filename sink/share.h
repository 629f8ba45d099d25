// LastShare: decides which batches have to leave the last twentieth of the sink's space to other
// owners. With one owner, it keeps nothing. R231
#ifndef FANMILL_SINK_SHARE_H_
#define FANMILL_SINK_SHARE_H_

#include <cstdint>
#include <map>
#include <string>

#include "sink/batches.h"

namespace fanmill {

class LastShare {
 public:
  // Visits all batches. `space` is the sink's space, free or used.
  void Count(const Batches& batches, uint64_t space);
  // The sink has taken so many bytes of inputs, perhaps before it knows the batch.
  void OnInputs(uint32_t batch, uint64_t bytes);

  uint64_t bytes() const { return bytes_; }
  // A batch up to this size may use the share, unless its owner uses the most space.
  uint64_t SmallBytes() const { return bytes_ / 4; }
  // Returns true if the batch may not use the share after it has grown by `more` bytes.
  bool Excludes(const Batch& batch, uint64_t more = 0) const;
  bool ExcludesInputs(uint32_t batch, uint64_t more) const;

 private:
  uint64_t bytes_ = 0;
  std::string largest_owner_;            // empty if no owner uses more than the share
  std::map<uint32_t, uint64_t> inputs_;  // of the newest batches
};

}  // namespace fanmill

#endif  // FANMILL_SINK_SHARE_H_
