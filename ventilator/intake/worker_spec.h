// Adds the variables that only workers get to a batch's spec. R237, R278
#ifndef FANMILL_VENTILATOR_INTAKE_WORKER_SPEC_H_
#define FANMILL_VENTILATOR_INTAKE_WORKER_SPEC_H_

#include "ventilator/intake/secrets.h"

namespace fanmill::ventilator {

// REQUIRES: the batch is live, and does not lack its secrets.
pb::Spec SpecForWorker(const Batch& batch, const Secrets& secrets);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_INTAKE_WORKER_SPEC_H_
