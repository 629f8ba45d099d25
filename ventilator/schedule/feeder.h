// Feeder: decides which lane gets the next chunk, and of which batch. Each batch with waiting tasks
// bids for the free room of a lane (bids.h), and turns.h chooses among the bids. A batch that does
// not suit a lane blocks no other (R94). If the winner does not fit, and other tasks would take the
// room that it needs, the lane keeps that room for it (R162), and lends it meanwhile (loans.h).
// No auction starts a gang: gangs.h does that with the room that is kept or left over.
#ifndef FANMILL_VENTILATOR_SCHEDULE_FEEDER_H_
#define FANMILL_VENTILATOR_SCHEDULE_FEEDER_H_

#include <algorithm>
#include <cstdint>
#include <set>
#include <vector>

#include "ventilator/lanes/leases.h"
#include "ventilator/mill.h"
#include "ventilator/schedule/gangs.h"
#include "ventilator/schedule/idle_causes.h"
#include "ventilator/schedule/overdue.h"
#include "ventilator/schedule/pacer.h"
#include "ventilator/schedule/recalls.h"
#include "ventilator/schedule/turns.h"
#include "ventilator/schedule/waiting_list.h"

namespace fanmill::ventilator {

class Feeder {
 public:
  Feeder(Mill& mill, Lanes& lanes, Leases& leases)
      : mill_(mill), lanes_(lanes), recalls_(mill, lanes, leases), causes_(mill, lanes, leases) {}

  // After every message and tick: hands out what there is to whom there is room for. False:
  // nothing has changed since the last call.
  bool Feed(Instant now, Outbox& outbox);
  // Returns the time at which Feed is due although nothing happens: a pass over all lanes came too
  // soon after another one, a back-off ends, or a host may get a task that it did not get before.
  Instant NextDeadline() const {
    return std::min({recalls_.due(), causes_.due(), all_lanes_.due(), waits_due_});
  }
  // Returns the number of the batch's tasks that have their room, and wait only for the frontier.
  uint64_t IdleSlots(const Batch& batch);

 private:
  enum class Round : uint8_t { kItemsToShare, kIdleSlots, kAll };  // It feeds the lanes with these.

  void EndWaits(Instant now, Batch& batch, Outbox& outbox);
  void ListWaiting(Instant now, Outbox& outbox);
  void FeedAll(Instant now, Outbox& outbox);
  void FeedLeastBusy(Instant now, Outbox& outbox);
  bool FeedRounds(Instant now, Round round, Outbox& outbox);
  void FeedFull(Instant now, Lane& lane, Outbox& outbox);
  bool FeedOnce(Instant now, Lane& lane, Outbox& outbox);
  bool HoldAuction(Instant now, Lane& lane, Outbox& outbox);
  bool Lend(Instant now, Lane& lane, Outbox& outbox);
  void RenewReservations(Instant now, Lane& lane, LaneRoom& room);
  void CollectBids(Instant now, const Lane& lane, const LaneRoom& room);
  void DropOutranked(Lane& lane);
  void DropHarmless(Instant now, const LaneRoom& room);
  void Reserve(Instant now, Lane& lane, const Bid& bid, uint64_t awaited);
  void ReleaseUnwanted(Instant now, Outbox& outbox);
  void StartGangs(Instant now, Outbox& outbox);
  bool Serve(Instant now, Lane& lane, const LaneRoom& room, const Bid& bid, Outbox& outbox);
  bool Send(Instant now, Lane& lane, BatchShares& shares, MadeChunk made, pb::TaskChunk& tasks,
            Outbox& outbox);

  Mill& mill_;
  Lanes& lanes_;
  Recalls recalls_;
  IdleCauses causes_;
  Gangs gangs_{mill_, lanes_};
  Turns turns_;
  Overdue overdue_;
  Pacer all_lanes_{Millis(5)};

  WaitingList waiting_;
  std::vector<Lane*> fed_;               // These lanes had news in this Feed.
  std::set<uint32_t> reserving_;         // These batches may have reservations.
  std::vector<Bid> kept_, bids_;         // for one lane: with a reservation there, and without
  std::vector<Bid*> takers_, harmless_;  // DropHarmless reuses this memory.
  bool has_rivals_ = false;              // That lane had several bids.
  uint64_t looks_ = 0;                   // that brought no chunk, in the current pass
  uint64_t chunks_ = FirstCountOf(mill_.options.epoch, kChunkCounterBits);  // of the last id
  Instant waits_due_ = kNever;  // the first of all batches. R108, R115, R116, R284
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_FEEDER_H_
