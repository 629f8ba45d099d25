// Reports: brings the chunks that are outstanding on a lane in line with those that its worker
// reports. It finds the row in the two tables of section 3 of PROTOCOL.md, and acts on it.
#ifndef FANMILL_VENTILATOR_LANES_REPORTS_H_
#define FANMILL_VENTILATOR_LANES_REPORTS_H_

#include <cstdint>

#include "ventilator/lanes/leases.h"

namespace fanmill::ventilator {

enum class Row : uint8_t {
  kKeep,                // R30
  kResend,              // R31
  kStuck,               // R32
  kLost,                // R33
  kLostWithConnection,  // R34
  kDropUnknown,         // R36
  kDropDone,            // R37
  kResume,              // R38: RESEND, and outstanding here again
  kAdopt,               // R39
};

// The rule's number, as counters name it.
const char* RuleOf(Row row);

class Reports {
 public:
  Reports(Mill& mill, Lanes& lanes, Leases& leases) : mill_(mill), lanes_(lanes), leases_(leases) {}

  // Judges a chunk that a LeaseHello names. `before` has the chunks of the worker's earlier lane.
  Row TakeOver(Instant now, Lane& lane, const pb::HeldChunk& held, Chunks& before);
  void OnReport(Instant now, PeerId from, uint64_t incarnation, const pb::LeaseReport& report,
                Outbox& outbox);
  void OnFinished(Instant now, PeerId from, uint64_t incarnation, const pb::Finished& finished);
  // Ends a batch whose tasks may have run twice: when all tasks have ended, it asks every worker
  // what it still runs, and then lets the sink close the batch (R148). Call it after every step.
  // `workers_may_return`: workers from before the ventilator's restart are still awaited (R56).
  void CheckCopies(Instant now, bool workers_may_return, Outbox& outbox);

 private:
  void TakeRunning(Instant now, Lane& lane, const pb::LeaseReport& report, pb::LeaseReply& reply);
  void NotePrepared(const pb::LeaseReport& report, Outbox& outbox);
  void HandOver(Lane& lane, const pb::RunningTask& earlier, uint64_t later);
  Row JudgeReported(Instant now, Lane& lane, const pb::HeldChunk& held);
  void TakeReturned(Instant now, Lane& lane, Chunk& chunk, const pb::HeldChunk& held);
  void JudgeUnreported(Instant now, Lane& lane, const pb::LeaseReport& report);
  void StopFeeding(Instant now, Lane& lane, Chunk& chunk);

  Mill& mill_;
  Lanes& lanes_;
  Leases& leases_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_REPORTS_H_
