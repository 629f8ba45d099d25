// The check that ends a batch whose tasks may have run twice: when all tasks have ended, it asks
// every worker what it still runs, and then lets the sink close the batch. R148
#ifndef FANMILL_VENTILATOR_COPY_CHECK_H_
#define FANMILL_VENTILATOR_COPY_CHECK_H_

#include "ventilator/lanes/leases.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

// Call it after every step. `workers_may_return`: workers from before the ventilator's restart are
// still awaited (R56).
void CheckCopies(Instant now, Mill& mill, Lanes& lanes, Leases& leases, bool workers_may_return,
                 Outbox& outbox);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_COPY_CHECK_H_
