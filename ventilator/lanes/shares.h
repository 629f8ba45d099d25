// Shares: counts the slots and the items that each batch and each owner holds in the whole cluster,
// and for how long they have held them. It decides nothing; schedule/turns.h compares the counts.
// The counts of a lane lag behind its chunks until the next Recount. R162
//
// A team counts as one item of its owner, and each member as 1/N of an item of its batch. R240
#ifndef FANMILL_VENTILATOR_LANES_SHARES_H_
#define FANMILL_VENTILATOR_LANES_SHARES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/node_hash_map.h"
#include "ventilator/batch/batch.h"
#include "ventilator/lanes/lane.h"

namespace fanmill::ventilator {

using LaneTokens = absl::btree_set<uint64_t>;

// The use of one resource by a batch, by an owner or by the whole cluster.
class Share {
 public:
  // Both changes count in parts of Holding::kWhole.
  void Hold(Instant now, int64_t change);
  void Reserve(int64_t change) { reserved_ += change; }
  // Returns the units that it holds or has reserved.
  double Units() const { return static_cast<double>(held_ + reserved_) / Holding::kWhole; }
  double Held() const { return static_cast<double>(held_) / Holding::kWhole; }
  // Returns the held units, summed over the seconds.
  double Used(Instant now) const;
  void RaiseUsed(Instant now, double least);

  // A member that had always had an equal part of this share would have used this much.
  double even_use() const { return even_use_; }
  // Divides the use since the last call among the members, and raises the result to `least`.
  void AdvanceEvenUse(Instant now, size_t members, double least);

 private:
  int64_t held_ = 0;
  int64_t reserved_ = 0;
  double used_ = 0;  // until `at_`
  Instant at_{};
  double even_use_ = 0;
  double divided_ = 0;
};

// A batch is a member of its owner, and an owner is a member of the cluster.
struct Sharer {
  Sharer* group = nullptr;
  Share slots;
  std::map<std::string, Share> items;
  int64_t places = 0;  // as in Holding
  size_t members = 1;  // that had waiting tasks when the Feeder last listed them

  // Drops the time that it did not use while it had no waiting tasks.
  void CatchUp(Instant now);
};

struct OwnerShares : Sharer {
  std::string name;
  size_t batches = 0;
  uint64_t free_seats = 0;            // in all its teams
  std::vector<BatchShares*> waiting;  // The Feeder lists the batches that have tasks to hand out.
  uint64_t listed = 0;                // the last of the Feeder's lists that had the owner
  int32_t highest_priority = 0;       // among those batches
  uint32_t highest_batch = 0;
  Duration longest_task{0};  // among those that have ended lately
  Instant longest_until{};
  // This batch has taken a turn because it was overdue, and has at most that one task.
  const BatchShares* overdue = nullptr;
  Instant overdue_changed{};
  uint64_t last_gang = 0;  // It rises with each gang that commits in the cluster. R287

  void OnRan(Instant now, Duration task);
  void SetOverdue(Instant now, const BatchShares* batch);
};

// The turn of a batch whose tool displaces another one. It lasts much longer than the start. R199
class ToolTurn {
 public:
  void Begin(Instant now);  // It does nothing while a turn lasts.
  void OnRan(Instant now, Duration run);
  bool Lasts(Instant now) const { return now < ends_; }

 private:
  Instant starting_since_ = kNever;
  Instant ends_{};
};

struct BatchShares : Sharer {
  Batch* batch = nullptr;
  OwnerShares* owner = nullptr;
  // The batches that count for its max_running, also itself. R163
  std::vector<BatchShares*>* limited = nullptr;
  uint64_t tasks = 0;        // that wait or run on lanes
  LaneTokens lanes;          // These lanes have a window of the batch.
  LaneTokens reserved;       // These lanes have a reservation for it.
  uint64_t listed = 0;       // as in OwnerShares
  bool is_new = false;       // The list before that one did not have it.
  Instant waits_since{};     // It was new, or `tasks` has changed.
  Instant reserved_since{};  // No reservation has been served since then.
  uint64_t awaited = 0;      // the sum over its reservations
  std::string scarce;        // Its next task lacked this on a lane with an idle slot.
  ToolTurn tool_turn;
};

class Shares {
 public:
  // Owners without batches keep their used time, until there are more owners than this.
  static constexpr size_t kOwnersKeptMax = 4096;

  Shares() = default;
  Shares(const Shares&) = delete;  // Its parts point to each other.

  // Returns the shares of the batch. They exist from the first call until Forget.
  BatchShares& Of(Batch& batch);
  BatchShares* Find(uint32_t batch);
  const BatchShares* Find(uint32_t batch) const;
  // REQUIRES: no lane has a window or a reservation of the batch.
  void Forget(uint32_t batch);

  // Brings the counts in line with the lane's windows and teams, and deletes the empty ones.
  void Recount(Instant now, Lane& lane);
  void Reserve(Lane& lane, const Reservation& reservation);
  void SetSlots(Reservation& reservation, double slots);
  void Release(Lane& lane, const BatchShares& batch);  // It may have no reservation there.
  void ReleaseAll(Lane& lane);

  Instant recounted() const { return recounted_; }  // the time of the last Recount
  Sharer& cluster() { return cluster_; }
  const Sharer& cluster() const { return cluster_; }
  const std::map<std::string, OwnerShares>& owners() const { return owners_; }

 private:
  Instant recounted_{};
  Sharer cluster_;
  std::map<std::string, OwnerShares> owners_;
  absl::node_hash_map<uint32_t, BatchShares> batches_;
  std::map<uint32_t, std::vector<BatchShares*>> limited_;  // by the batch that has set the limit
};

// Returns the slots as which these resources count on the lane.
double SlotsOf(const Lane& lane, double places, uint64_t memory_bytes);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_SHARES_H_
