// A bid is the next task of one batch for one lane. This file decides which task that is, whether
// it fits into the lane's free room, and which other bids must wait while room is kept for it. It
// does not decide which bid wins. R163, R164, R168, R240
#ifndef FANMILL_VENTILATOR_SCHEDULE_BIDS_H_
#define FANMILL_VENTILATOR_SCHEDULE_BIDS_H_

#include <cstdint>
#include <forward_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "ventilator/lanes/shares.h"
#include "ventilator/schedule/chunk_maker.h"

namespace fanmill::ventilator {

// Returns true if the batch has tasks to hand out, now or once the frontier has moved. R91
bool HasTasksToStart(const Batch& batch);
// Returns the number of further tasks that --max-running allows. `shares` may be null. R163
uint64_t RoomUnderLimit(const Batch& batch, const BatchShares* shares);
// Returns the number of lanes that may keep room for so many tasks. It grows slowly while they
// wait, because a lane may take hours to become free.
uint64_t ReservationsMax(Instant now, const BatchShares& shares, uint64_t tasks);

// A bid is valid as long as the LaneRoom that has made it.
struct Bid {
  // A task gathers its resources in this order. The part of a gang always lacks its partners.
  enum class Lack : uint8_t { kItems, kMemory, kCpus, kPartners, kNothing };

  Bid(BatchShares& bidder, const NextTask& first) : shares(&bidder), next{first.task, first.from} {}

  BatchShares* shares = nullptr;
  NextTask next;
  uint32_t cpus = 1;
  uint64_t memory_bytes = 0;
  double slots = 1;  // It counts as this many for the turns.
  // The task must not get these items, and they may be free. It is null if there are none. R201
  const ItemLabels* barred = nullptr;
  const Team* team = nullptr;    // The task joins it. Without one, a share opens a new team.
  std::string_view scarce = {};  // the name of the lack, as in IdleCause
  Lack lack = Lack::kNothing;
  bool insists = false;         // It reserves the lane without a turn, because it has had one.
  bool competes = false;        // It fits, or it has a reason to reserve the lane.
  bool passes_own = false;      // It passes a wider task of its batch, which keeps its reservation.
  bool displaces_tool = false;  // R199
  bool is_single = false;       // Its chunk has only this task, which is not sent in advance.

  Batch& batch() const { return *shares->batch; }
  const std::map<std::string, uint32_t>& items() const { return batch().needs.amounts.items; }
  bool needs_share() const { return batch().needs.amounts.shares > 1; }
  bool Joins(const std::string& name) const { return team != nullptr && team->resource == name; }
  bool fits() const { return lack == Lack::kNothing; }
  bool HasRoom() const { return lack >= Lack::kPartners; }
};
static_assert(std::is_trivially_copyable_v<Bid>, "each auction copies the bids of all batches");

// LaneRoom: the resources of a lane that no task holds.
class LaneRoom {
 public:
  explicit LaneRoom(const Lane& lane);

  // Returns the batch's bid. If it has none, `unfit` may get the resource that the worker lacks.
  std::optional<Bid> BidOf(Instant now, BatchShares& shares,
                           std::string_view* unfit = nullptr) const;
  // Returns the bid for a task of the batch that neither runs alone nor lacks raised memory.
  std::optional<Bid> NarrowBidOf(Instant now, BatchShares& shares) const;
  // Returns the number of such tasks that could start at once.
  uint64_t PlacesFor(Instant now, const Bid& bid) const;
  void SetAside(const Bid& bid, uint64_t tasks);
  // Sets Bid::team. Call it again after the lane has got a reservation, or has closed a team.
  void ChooseTeam(Instant now, Bid& bid) const;

  // Returns true if the free places are too few for a chunk that is worth its message.
  bool HasOnlyCrumbs() const;
  uint64_t FreeItems(const std::string& name) const;
  // Returns the number of further free items that the bid waits for.
  uint64_t MissingItems(const Bid& bid, const std::string& name) const;
  const Lane& lane() const { return lane_; }
  bool has_teams() const { return !lane_.teams.empty(); }
  // Returns true if the bid waits for items, and the lane has none to keep for it.
  bool HasNothingFor(const Bid& bid) const;
  double set_aside() const { return set_aside_; }  // in places
  // Returns true if `other` could run beside the bid and the lane's other tasks that need items.
  bool LeavesRoom(const Bid& bid, const Bid& other) const;
  // Returns true if `other` has to wait while the lane keeps room for `first`.
  bool Blocks(const Bid& first, const Bid& other) const;

 private:
  std::optional<Bid> FirstBid(Instant now, BatchShares& shares, const uint64_t* free_memory,
                              std::string_view* unfit) const;
  bool HasFree(const Amounts& tasks) const;
  bool FitsBeside(const Bid& part, const Bid& other) const;
  Bid::Lack Judge(Instant now, Bid& bid) const;
  ItemLabels BarredFor(Instant now, Batch& batch, uint64_t task) const;
  const ItemLabels* IdleBarredFor(Instant now, Batch& batch, uint64_t task) const;
  uint64_t UsableItems(const Bid& bid, const std::string& name) const;
  void DropHeld(ItemLabels& labels) const;
  absl::InlinedVector<const Team*, 8> TeamsFor(Instant now, const Bid& bid) const;
  bool HasSeatFor(const Team& team, const BatchShares& batch) const;
  void Take(const Amounts& task, uint64_t tasks, uint64_t memory_bytes);

  const Lane& lane_;
  double places_;
  double sure_places_;  // Each of the last tasks of a batch counts here as if it ran for long.
  double set_aside_ = 0;
  uint64_t cpus_;  // Each task in advance counts here as if it ran.
  uint64_t memory_bytes_;
  absl::InlinedVector<std::pair<const Amounts*, uint64_t>, 4> item_tasks_;
  uint64_t item_cpus_ = 0;  // of these tasks
  uint64_t item_memory_bytes_ = 0;
  // The shares of these batches wait for a frontier, and will open so many teams. R151
  std::forward_list<std::pair<const BatchShares*, uint64_t>> awaited_shares_;
  mutable std::forward_list<ItemLabels> barred_;  // The bids point to these.
};

// Returns true if `a` goes before `b` because of their priorities. R162
bool Outranks(const Bid& a, const Bid& b);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_BIDS_H_
