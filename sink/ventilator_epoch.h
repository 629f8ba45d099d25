// VentilatorEpoch: the newest start of a ventilator that the sink has seen. The sink ignores all
// earlier ones, also after its own restart. R76, R217
#ifndef FANMILL_SINK_VENTILATOR_EPOCH_H_
#define FANMILL_SINK_VENTILATOR_EPOCH_H_

#include <algorithm>
#include <cstdint>

#include "lib/core/member.h"
#include "sink/commit.h"
#include "sink/scene.h"

namespace fanmill {

class VentilatorEpoch {
 public:
  VentilatorEpoch(const Member& member, Commit& commit) : member_(member), commit_(commit) {}

  // Returns true if the ventilator's message counts. A newer epoch gets a row.
  bool Admits(const pb::Envelope& envelope, const LedgerScene& scene);
  // Replies to a message that does not count, if its sender is the cluster's present ventilator.
  void RefuseIfCurrent(PeerId from, const pb::Envelope& envelope, const LedgerScene& scene) const;
  // Takes the epoch of a row or a checkpoint.
  void OnStored(uint64_t epoch) { newest_ = std::max(newest_, epoch); }

  uint64_t newest() const { return newest_; }
  bool IsDurable() const { return row_ <= commit_.durable(); }

 private:
  const Member& member_;
  Commit& commit_;
  uint64_t newest_ = 0;
  uint64_t row_ = 0;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_VENTILATOR_EPOCH_H_
