// Sender: the source of a request to the sink, and its rights to a batch. R230
#ifndef FANMILL_SINK_SENDER_H_
#define FANMILL_SINK_SENDER_H_

#include <string>

#include "lib/core/access.h"
#include "sink/batches.h"

namespace fanmill {

struct Sender {
  static Sender Of(const Wire& wire) {
    const bool is_worker = !IsPerson(wire) && wire.envelope->role() == pb::WORKER;
    return {is_worker ? "" : SenderOf(wire), IsPerson(wire), wire.bearer != nullptr, is_worker};
  }

  // Returns true if its reads count as those of the owner.
  bool Owns(const Batch& batch) const {
    return batch.owner.empty() ? !is_person : name.empty() || name == batch.owner;
  }
  // Returns true if it may ask for a deletion.
  bool MayChange(const Batch& batch) const { return !has_ticket || (is_person && Owns(batch)); }
  // Returns true if it may read the outputs and the files. R296
  bool MayRead(const Batch& batch, const Batches& batches) const {
    return !is_person || Owns(batch) || batches.IsShared(batch.fold.batch());
  }

  std::string name;        // empty for a worker or an older client
  bool is_person = false;  // It has a person's ticket.
  bool has_ticket = false;
  bool is_worker = false;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_SENDER_H_
