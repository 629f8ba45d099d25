// Decides which requests a person's ticket may make. A person changes only own batches, and
// reads only own and shared ones. The cluster's key may make every request. R236, R296
#ifndef FANMILL_VENTILATOR_INTAKE_OWNERS_H_
#define FANMILL_VENTILATOR_INTAKE_OWNERS_H_

#include <optional>
#include <string>

#include "lib/core/message.h"
#include "ventilator/intake/intake.h"
#include "ventilator/intake/stored_values.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

// Returns true if the sender may read the values and outputs of the batch.
bool MayRead(const Mill& mill, const Wire& request, uint32_t batch, const std::string& owner);

// Returns the refusal if the request would change a batch that its sender does not own, or read the
// live output of a private one.
std::optional<pb::Envelope> RefuseOtherOwner(const Mill& mill, const Intake& intake,
                                             const StoredValues& stored, const Wire& request);

// Returns the request's OpenBatch. A person's ticket replaces the owner that the spec claims.
pb::OpenBatch WithTrueOwner(const Wire& request);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_INTAKE_OWNERS_H_
