// Where the time of a worker's slots goes, batch by batch. Each slot is at each moment in exactly
// one state as a batch sees it: running a first attempt of it, running a further one, or
// one that was stopped, taken by another batch, or idle for one named cause. The parts of an
// account therefore add up to slots times window to the microsecond, also when the window's ends
// are learned late.
#ifndef FANMILL_WORKER_SLOT_ACCOUNT_H_
#define FANMILL_WORKER_SLOT_ACCOUNT_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/core/instant.h"
#include "lib/core/local.h"
#include "lib/core/range_set.h"
#include "worker/tally.h"

namespace fanmill::worker {

class SlotAccounts {
 public:
  using IdleCauses = google::protobuf::RepeatedPtrField<pb::IdleCause>;

  SlotAccounts(uint32_t slots, Instant arrival);

  // Facts about the worker.
  void BecomeReady(Instant now);
  void BecomeDraining(Instant now);

  // Facts about a batch. A batch is known from the first of them until it is forgotten.
  void TasksCame(Instant now, uint32_t batch);
  // `waits`: unstarted tasks are held here. `lacking` is SlotSchedule::lacking().
  void SetWaitingHere(Instant now, uint32_t batch, bool waits, std::string_view lacking = "");
  // Of these nothing is left to hand out; of those, what is left waits to be tried again.
  void SetWhyIdle(Instant now, const RangeSet& dry, const RangeSet& backing_off);
  void SetPaused(Instant now, const RangeSet& paused);        // R155
  void SetHalted(Instant now, const RangeSet& halted);        // R156
  void SetIdleCauses(Instant now, const IdleCauses& causes);  // R171
  // `start` and `end` may lie in the past; of each the first word counts. Who tells the end tells
  // both by one clock: the account is of no longer time than lies between them. BatchEnded: whether
  // that was news, and the final account is there now.
  void BatchStarted(Instant now, uint32_t batch, Instant start);
  bool BatchEnded(Instant now, uint32_t batch, Instant start, Instant end);
  // Its tasks are being stopped: what is in slots counts as stopped, until they tell more.
  void BatchStopped(uint32_t batch);
  void Forget(uint32_t batch);

  // What a slot does. It is handed tasks, tells in one or more words what ran when, and is idle.
  // `stopped`: the last part of what ran, of attempts that were stopped. Each task of a batch
  // has the same `cpus`, and counts for so many slots.
  void Hand(Instant now, uint32_t slot, uint32_t batch, bool retry, uint32_t cpus = 1,
            std::string_view owner = "");
  void Ran(Instant now, uint32_t slot, Instant began, Instant ended, bool idle,
           Duration stopped = Duration{0});

  // Adds the slot's wait for files and their bytes. Call it before Ran. R182
  void AddFiles(const TasksRan& ran);
  void AddReturned(uint32_t batch, const Uploaded& uploaded);
  // The batch's results have waited so long for a full link, which has carried `bytes` of them.
  // R270
  void AddLinkWait(uint32_t batch, Duration wait, uint64_t bytes);
  // This process has stood still until now. It last ran at `seen`, and was `due` to run again.
  void AddPause(Instant now, Instant seen, Instant due);

  bool Knows(uint32_t batch) const { return batches_.contains(batch); }
  std::vector<uint32_t> BatchesOutside(const RangeSet& set) const;
  // Returns when the batch started, as far as this worker knows. It may be before its arrival. R133
  Instant Origin(uint32_t batch) const;
  // The whole account of an ended batch; of one that has not ended, up to `now`.
  pb::SlotAccount Account(Instant now, uint32_t batch) const;

 private:
  enum Part {
    kRun,
    kRetrying,
    kStopped,
    kOther,
    kStarting,
    kTransferring,
    kWaiting,
    kPaused,
    kLimited,
    kUnfit,
    kReserved,
    kBlocked,
    kBackingOff,
    kTail,
    kDraining
  };
  static constexpr size_t kParts = 15;
  using Parts = std::array<int64_t, kParts>;
  struct Cause {
    Part part = kWaiting;
    std::string scarce = {};  // for kUnfit

    auto operator<=>(const Cause&) const = default;
  };
  // From `at` on idle slots are idle for `cause`; until then `idle` had been added up.
  struct CauseStep {
    Instant at;
    Part cause;
    Parts idle;
  };
  struct Piece {
    Instant from;
    Instant to;
    Part part;  // kRun, kRetrying or kStopped
  };
  struct Pause {
    Instant from{};
    Instant to{};
    int64_t slots = 0;  // with tasks of the batch
  };
  struct Batch {
    explicit Batch(Instant origin) : mine(origin) {}
    Tally mine;  // slots that were handed a task of it
    uint32_t cpus = 1;
    std::string owner;                // known from the first Hand on
    std::optional<Cause> waits_here;  // why idle slots do not start the tasks that are held here
    std::string scarce;               // of the last step of `causes`
    std::map<std::string, int64_t> unfit;  // by scarce resource, until that step
    OwnerTallies::Reading owners;          // at the start
    bool stopped = false;
    std::deque<CauseStep> causes;  // never empty
    Parts ran{};                   // run, retrying and stopped
    std::deque<Piece> pieces;      // the last ones of these
    std::optional<Instant> first_came;
    Parts at_first_came{};
    std::optional<Instant> origin;
    std::optional<Instant> start;  // of the account
    Parts at_start{};
    int64_t files_us = 0;     // a part of kTransferring
    int64_t software_us = 0;  // a part of files_us
    pb::FileBytes file_bytes;
    Instant last_ran{};  // the end of its last attempt
    Duration link_wait{0};
    uint64_t link_bytes = 0;
    int64_t frozen_us = 0;
    Pause last_pause;
    std::optional<pb::SlotAccount> final;
  };
  struct Slot {
    bool busy = false;
    uint32_t batch = 0;
    bool retry = false;
    Instant since;  // handed, or the end of what it told last
    uint32_t cpus = 1;
    std::optional<size_t> owner = {};  // its index in owners_
  };

  Batch& Open(Instant now, uint32_t batch);
  static void AddPiece(const Piece& piece, Batch& batch);
  int64_t IdleAt(Instant t) const;
  Cause CauseOf(uint32_t number, const Batch& batch) const;
  void Review(Instant now, uint32_t number, Batch& batch);
  void ReviewAll(Instant now);
  // Reviews the batches that are in only one of the sets.
  void ReviewChanged(Instant now, const RangeSet& before, const RangeSet& after);
  void Replace(Instant now, RangeSet& set, const RangeSet& by);
  Parts IdlePartsAt(Instant t, const Batch& batch) const;
  Parts PartsAt(Instant t, uint32_t number, const Batch& batch) const;
  Parts PartsFrom(Instant start, const Batch& batch, const Parts& at_end) const;
  pb::SlotAccount Between(uint32_t number, const Batch& batch, Instant start, Instant end) const;
  std::string ScarceUntil(Instant end, const Batch& batch) const;
  static void AddWaits(Instant end, const Batch& batch, pb::SlotAccount& account);
  void AddOthers(Instant end, const Batch& batch, pb::SlotAccount& account) const;

  uint32_t slots_count_;
  Instant arrival_;
  std::optional<Instant> ready_;
  bool draining_ = false;
  RangeSet dry_, backing_off_, paused_, halted_;
  std::map<Cause, RangeSet> stated_;  // the batches of each cause in LeaseReply.idle
  Tally busy_;
  OwnerTallies owners_;
  std::vector<Slot> slots_;
  std::map<uint32_t, Batch> batches_;
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_SLOT_ACCOUNT_H_
