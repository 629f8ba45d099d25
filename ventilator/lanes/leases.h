// Leases: who is pinged when, and what becomes of a lane whose worker fell silent, died, or cannot
// be reached. Thousands of lanes cost what is due, not what there is.
#ifndef FANMILL_VENTILATOR_LANES_LEASES_H_
#define FANMILL_VENTILATOR_LANES_LEASES_H_

#include <cstdint>
#include <vector>

#include "ventilator/lanes/lanes.h"

namespace fanmill::ventilator {

// The batches that give no tasks to any worker, by their cause. R108, R171
struct StillBatches {
  RangeSet dry, backing_off, limited, blocked;
};

class Leases {
 public:
  Leases(Mill& mill, Lanes& lanes) : mill_(mill), lanes_(lanes) {}

  pb::Envelope Reply(const Lane& lane) const;
  // These are the two halves of Reply, for a caller that may not send it.
  pb::Envelope BeginReply(const Lane& lane) const;
  void AddCauses(const Lane& lane, pb::LeaseReply& reply) const;
  // Asks the worker for a report. Returns the sequence that the report will have.
  uint64_t AskNow(Instant now, Lane& lane, Outbox& outbox);
  StillBatches& still() { return still_; }  // Each reply lists them.
  void NotifyAll(Outbox& outbox) const;     // Sends a reply that asks nothing to each ready worker.
  // Asks the worker to return up to so many unstarted tasks of the batch. R43
  void Recall(const Lane& lane, uint32_t batch, uint64_t tasks, Outbox& outbox) const;
  void OnUndeliverable(Instant now, const Undeliverable& failed);
  void OnDeath(Instant now, uint64_t incarnation, const pb::DeathReport& report, Outbox& outbox);
  // Sends the pings and probes that are due, and ends leases. Call it at Lanes::NextDeadline.
  void Tick(Instant now, Outbox& outbox);
  void Excuse(Duration pause);  // R55

 private:
  void AddCancelled(const Lane& lane, pb::LeaseReply& reply) const;
  Duration PingQuiet() const;
  Duration PingEvery(Instant now, const Lane& lane) const;
  void Ping(Instant now, Lane& lane, Outbox& outbox);
  void Probe(Instant now, Lane& lane, Outbox& outbox);
  void LeaseTick(Instant now, const std::vector<uint64_t>& due, Outbox& outbox);
  void EndLease(Instant now, Lane& lane, Outbox& outbox);
  Duration PatienceFor(const Lane& lane, const Lane::Running& task) const;
  bool HasSuccessor(const Lane& lane) const;
  void GiveGraceIfManyVanish(Instant now);
  void Strip(Instant now, Lane& lane);

  Mill& mill_;
  Lanes& lanes_;
  StillBatches still_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_LEASES_H_
