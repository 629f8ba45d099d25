// Gangs: decides when and where the parts of each gang start. A gang passes three stages:
//
//   1. It gathers: it bids for lanes, and keeps their room until it has enough. Only one gang does
//      that at a time, because two could each keep a part of the hosts. A second one may gather
//      while the first waits for its caller, and then goes first. R287
//   2. It commits as soon as enough hosts have room, and the frontier moves past all parts (R151).
//      Any gang may do that with room that no other batch waits for, or that it may borrow.
//   3. It starts when the frontier is durable. If a lane has lost its room by then, no part starts,
//      and the gang begins again. R284
#ifndef FANMILL_VENTILATOR_SCHEDULE_GANGS_H_
#define FANMILL_VENTILATOR_SCHEDULE_GANGS_H_

#include <cstdint>
#include <set>
#include <vector>

#include "lib/core/random.h"
#include "ventilator/lanes/lanes.h"
#include "ventilator/schedule/bids.h"
#include "ventilator/schedule/pacer.h"

namespace fanmill::ventilator {

class Gangs {
 public:
  // The caller sends part i to lane i, and releases the reservation there.
  struct Start {
    BatchShares* gang = nullptr;
    std::vector<Lane*> lanes;
    pb::GangPlace place;
  };
  struct Decisions {
    std::vector<Start> starts;
    bool has_changed_room = false;  // All lanes need a new auction.
  };

  Gangs(Mill& mill, Lanes& lanes) : mill_(mill), lanes_(lanes) {}

  // Returns true if the gang, which has tasks to start, takes part in the auctions. Each such call
  // makes a review due.
  bool Enlist(const BatchShares& gang);
  // Returns true if the lane may get or keep a reservation for the gang's bid.
  bool MayReserve(Instant now, const Lane& lane, const Bid& bid) const;
  // Call it after the auctions, when it is due. `waiting` has the batches that took part in them.
  Decisions Review(Instant now, const std::vector<BatchShares*>& waiting);
  // A committed gang needs a review even if it has no tasks to start any more.
  void BeginList() {
    if (!committed_.empty() || gathering_ != 0) pacer_.Want();
  }
  Instant due() const { return pacer_.due(); }

 private:
  struct Survey {
    uint32_t suiting_hosts = 0;
    bool has_twins = false;        // See GangWait.
    std::vector<Lane*> with_room;  // one of each host, the best first
  };

  bool Gathers(uint32_t batch) const { return batch == gathering_ || batch == callee_; }
  void ReviewCommitted(Instant now, Decisions& decisions);
  void ReviewWaiting(Instant now, const std::vector<BatchShares*>& waiting, Decisions& decisions);
  std::vector<BatchShares*> InOrderOfTurns(const std::vector<BatchShares*>& waiting);
  Survey SurveyLanes(Instant now, BatchShares& gang, const std::vector<BatchShares*>& waiting);
  bool HasRoom(Instant now, const Lane& lane, BatchShares& gang,
               const std::vector<BatchShares*>& waiting);
  void Commit(Instant now, BatchShares& gang, const std::vector<Lane*>& lanes);
  Start MakeStart(BatchShares& gang, uint32_t port);
  void ReleaseAll(const BatchShares& gang);
  std::set<uint32_t> FreePorts() const;

  Mill& mill_;
  Lanes& lanes_;
  Pacer pacer_{Millis(5)};
  Random random_{mill_.options.seed + 1};
  uint32_t gathering_ = 0;        // a batch; 0: none
  uint32_t callee_ = 0;           // It gathers too, because that batch waits for its caller.
  std::set<uint32_t> committed_;  // batches
  uint64_t commits_ = 0;
  uint64_t looks_ = 0;  // in the current review
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_GANGS_H_
