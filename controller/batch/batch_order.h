// Decides whether the earlier batches of a batch's Order let it start. R169
#ifndef FANMILL_CONTROLLER_BATCH_BATCH_ORDER_H_
#define FANMILL_CONTROLLER_BATCH_BATCH_ORDER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "controller/controller_state.h"

namespace fanmill::control {

struct OrderVerdict {
  std::vector<uint32_t> awaited;  // These have to end, or to start for Order.after_each.
  std::string waiting;            // "waiting for batch 12 to succeed"
  std::string failure;            // "batch 12 failed": the batch can never start.
  bool is_unsure = false;         // The ventilator has yet to list one of `awaited`.

  bool IsMet() const { return awaited.empty() && failure.empty(); }
};

OrderVerdict JudgeOrder(const ControllerState& state, const Batch& batch);

// Returns the worst end among the batches that the user has named in Order.after_any. Returns
// FORMING if there is no such batch, or if a forgotten end may hide a failure. R278
pb::BatchPhase EarlierEndOf(const ControllerState& state, const Batch& batch);

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_BATCH_ORDER_H_
