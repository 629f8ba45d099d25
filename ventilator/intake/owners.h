// Decides which requests a person's ticket may make. A person changes only own batches, but may
// read and follow all of them. The cluster's key may make every request. R236
#ifndef FANMILL_VENTILATOR_INTAKE_OWNERS_H_
#define FANMILL_VENTILATOR_INTAKE_OWNERS_H_

#include <optional>

#include "lib/core/message.h"
#include "ventilator/intake/intake.h"
#include "ventilator/intake/stored_values.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

// Returns the refusal if the request would change a batch that its sender does not own.
std::optional<pb::Envelope> RefuseOtherOwner(const Mill& mill, const Intake& intake,
                                             const StoredValues& stored, const Wire& request);

// Returns the request's OpenBatch. A person's ticket replaces the owner that the spec claims.
pb::OpenBatch WithTrueOwner(const Wire& request);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_INTAKE_OWNERS_H_
