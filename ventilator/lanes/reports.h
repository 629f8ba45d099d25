// Reports: brings the chunks that are outstanding on a lane in line with those that its worker
// reports. It applies both tables of section 3 of PROTOCOL.md, which reconcile.h has.
#ifndef FANMILL_VENTILATOR_LANES_REPORTS_H_
#define FANMILL_VENTILATOR_LANES_REPORTS_H_

#include <cstdint>

#include "ventilator/lanes/leases.h"
#include "ventilator/lanes/reconcile.h"

namespace fanmill::ventilator {

class Reports {
 public:
  Reports(Mill& mill, Lanes& lanes, const Leases& leases)
      : mill_(mill), lanes_(lanes), leases_(leases) {}

  // Judges a chunk that a LeaseHello names. `before` has the chunks of the worker's earlier lane.
  Row TakeOver(Instant now, Lane& lane, const pb::HeldChunk& held, Chunks& before);
  void OnReport(Instant now, PeerId from, uint64_t incarnation, const pb::LeaseReport& report,
                Outbox& outbox);
  void OnFinished(Instant now, PeerId from, uint64_t incarnation, const pb::Finished& finished);

 private:
  void TakeRunning(Instant now, Lane& lane, const pb::LeaseReport& report, pb::LeaseReply& reply);
  void HandOver(Lane& lane, const pb::RunningTask& earlier, uint64_t later);
  Row JudgeReported(Instant now, Lane& lane, const pb::HeldChunk& held,
                    const ReconcileTimes& times);
  void TakeReturned(Instant now, Lane& lane, Chunk& chunk, const pb::HeldChunk& held);
  void JudgeUnreported(Instant now, Lane& lane, const pb::LeaseReport& report,
                       const ReconcileTimes& times);
  void StopFeeding(Instant now, Lane& lane, Chunk& chunk);

  Mill& mill_;
  Lanes& lanes_;
  const Leases& leases_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_REPORTS_H_
