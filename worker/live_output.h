// LiveOutput answers the ventilator's requests for the output of a running task. It finds the
// task's slot, and the executor copies the bytes. Every request gets one reply. R157
#ifndef FANMILL_WORKER_LIVE_OUTPUT_H_
#define FANMILL_WORKER_LIVE_OUTPUT_H_

#include <cstdint>
#include <optional>

#include "lib/core/message.h"
#include "worker/batch_table.h"
#include "worker/held_chunks.h"
#include "worker/session_context.h"
#include "worker/slot_schedule.h"

namespace fanmill::worker {

class LiveOutput {
 public:
  static constexpr uint32_t kOpenPeeksMax = 32;  // that the executor has not answered

  LiveOutput(SessionContext context, const HeldChunks& held, const BatchTable& batches,
             const SlotSchedule& schedule)
      : context_(context), held_(held), batches_(batches), schedule_(schedule) {}

  void OnPeek(const pb::OutputRequest& request, Outbox& outbox);
  void OnPeeked(const OutputPeeked& peeked, Outbox& outbox);

 private:
  // Returns the slot that has the task. Of two copies, the one that was handed out later counts.
  std::optional<uint32_t> SlotOf(uint32_t batch, uint64_t task) const;
  void Reply(pb::OutputReply reply, Outbox& outbox) const;

  const SessionContext context_;
  const HeldChunks& held_;
  const BatchTable& batches_;
  const SlotSchedule& schedule_;
  uint32_t open_ = 0;
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_LIVE_OUTPUT_H_
