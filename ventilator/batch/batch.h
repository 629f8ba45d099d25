// BatchTasks: one batch as the ventilator sees it, and where each of its tasks is. A task is in
// exactly one place:
//
//   fresh -> held -> terminal
//              | ^
//              v |
//            again | alone | backing off | resting | finalising
//
// fresh: never handed out (from the frontier on, or in the look-ahead). held: in one chunk that
// counts. again: to be handed out once more. alone: likewise, but with nothing beside it (R54).
// backing off: failed, and its time to be tried again has not come (R108).
// resting: may be with a worker that has not come back since this ventilator's restart (R56).
// finalising: out of attempts, the sink is asked to write FINAL_FAILED (R62).
// Memory: three bitmaps, a frontier, ranges; entries only for exceptions.
#ifndef FANMILL_VENTILATOR_BATCH_BATCH_H_
#define FANMILL_VENTILATOR_BATCH_BATCH_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "lib/core/bitmap.h"
#include "lib/core/instant.h"
#include "lib/core/range_set.h"
#include "ventilator/batch/back_off.h"
#include "ventilator/batch/copies.h"
#include "ventilator/batch/host_record.h"
#include "ventilator/batch/look_ahead.h"
#include "ventilator/batch/payload_blocks.h"
#include "ventilator/batch/retries.h"
#include "ventilator/lanes/lane.h"
#include "ventilator/options.h"

namespace fanmill::ventilator {

// Why a task that was held is held no more, and by nobody else.
enum class Loss : uint8_t {
  kReturned,   // unstarted, given back: the attempt was never used
  kStopped,    // given back, and it had begun to run: the attempt is used, nobody is blamed. R35
  kFailed,     // the attempt ended, not OK
  kElsewhere,  // its host could not start it, and another host should try: no attempt is used. R114
  kLost,       // with its worker, its connection, its chunk
  kSilent,     // likewise, and it was running when its worker fell silent
  kBlamed,     // likewise, and its worker's guardian named it
};

// Returns true if the attempt may still run, or its result may still arrive.
inline bool MayLeaveCopy(Loss loss) {
  return loss == Loss::kLost || loss == Loss::kSilent || loss == Loss::kBlamed;
}

class BatchTasks {
 public:
  // `ready` outlives it.
  BatchTasks(uint32_t id, const pb::OpenBatch& open, const DispatcherOptions& options,
             Instant opened, const ReadyHosts& ready);

  // ---- what it is -----------------------------------------------------------------------------
  uint32_t id() const { return id_; }
  const pb::Spec& spec() const { return *spec_; }
  Instant opened() const { return opened_; }
  const PayloadBlocks& blocks() const { return blocks_; }
  uint64_t bytes() const { return blocks_.bytes(); }

  // ---- its life -------------------------------------------------------------------------------
  // `row`: of the manifest, that has the same.
  void Accept(const pb::AppendTasks& append, uint64_t row) { blocks_.Append(append, row); }
  // After a restart; the bytes stay in the row until Refill.
  void Recover(const pb::AppendTasks& append, uint64_t row);
  void Refill(uint64_t row, const pb::AppendTasks& append) { blocks_.Refill(row, append); }
  void MakeDurable(uint64_t tasks) { durable_ = std::max(durable_, tasks); }
  void Seal() { sealed_ = true; }
  void Start() { started_ = true; }
  void Cancel();                              // R92: nothing of it is held or handed out any more
  void Close(const pb::BatchClosed& closed);  // R73, R74: memory is freed
  void Settle() { settled_ = true; }          // closed, and its rows were forgotten
  void SetDeserted(bool deserted) { deserted_ = deserted; }  // its submitter is not there. R112
  bool deserted() const { return deserted_; }
  bool settled() const { return settled_; }
  uint64_t accepted() const { return blocks_.size(); }
  uint64_t durable() const { return durable_; }
  bool sealed() const { return sealed_; }
  bool started() const { return started_; }
  bool cancelled() const { return cancelled_; }
  bool closed() const { return closed_; }
  bool live() const { return !closed_ && !cancelled_; }
  uint64_t ok() const { return ok_; }
  uint64_t failed() const { return failed_; }
  uint64_t lost() const { return lost_; }  // of failed: quarantined, while this ventilator was here
  uint64_t cancelled_tasks() const { return cancelled_tasks_; }
  uint64_t ended_through() const { return ended_through_; }  // every task below it has ended
  bool HasAllEnds() const { return sealed_ && ended_through_ >= accepted(); }

  // ---- handing out ----------------------------------------------------------------------------
  // Everything below may have been handed out before a restart; below `allowed` it may be now.
  void SetFrontier(uint64_t below) { allowed_ = std::max(allowed_, below); }
  // If no task without an end can have started, makes all of them fresh again, takes the frontier
  // back to the first one, and returns true. A restart then loses none of them. R151
  bool Rewind();
  uint64_t next() const { return next_; }
  uint64_t allowed() const { return allowed_; }
  bool HasWork() const;  // something could be handed out now
  // Returns true if tasks wait only for the frontier. R151
  bool AwaitsFrontier() const;
  bool IsDry() const;  // sealed, and there is nothing left to hand out
  // Tasks that wait to be handed out, those included that were accepted and may not be yet.
  uint64_t Left() const { return accepted() - next_ + ahead_.size() + again_.size(); }
  // All that is left to hand out waits to be tried again.
  bool IsBackingOff() const { return live() && started_ && !HasWork() && !back_off_.empty(); }
  bool HasLonely() const { return !alone_.empty(); }
  // The first run of tasks that the host may get again, or run alone; empty: none. R115
  std::pair<uint64_t, uint64_t> PeekAgain(Instant now, const std::string& host) {
    return PeekFor(now, host, again_);
  }
  std::pair<uint64_t, uint64_t> PeekLonely(Instant now, const std::string& host) {
    return PeekFor(now, host, alone_);
  }
  // Whether the host may get this task, if it is handed out again. R114, R115
  bool MayRunOn(Instant now, const std::string& host, uint64_t task) {
    return troubles_.FirstBarred(now, task, task + 1, host, hosts_) > task;
  }
  // The first run of fresh tasks in number order, at most `count` of them; empty: none.
  std::pair<uint64_t, uint64_t> PeekFresh(uint64_t count);
  // The longest fresh task inside the look-ahead; null: none.
  const LookAhead::Entry* PeekLongest();
  void TakeAgain(uint64_t begin, uint64_t end);  // and the next ones: now they are held
  void TakeFresh(uint64_t begin, uint64_t end);
  void TakeLongest();
  void TakeLonely(uint64_t task);
  uint32_t NextAttempt(uint64_t task) const { return troubles_.NextAttempt(task); }
  bool RunsAlone(uint64_t task) const { return troubles_.RunsAlone(task); }
  // R54: the task's end is being asked for; why. Null: it is not quarantined.
  const std::string* QuarantineOf(uint64_t task) const;
  const BackOff& back_off() const { return back_off_; }
  bool IsHopeless(uint64_t task) const { return troubles_.IsHopeless(task); }
  // Whose time has come is handed out again. False: nobody's has.
  bool EndBackOff(Instant now);
  bool plain() const { return troubles_.empty(); }
  void CountRetried(uint64_t tasks) { retried_ += tasks; }
  uint64_t retried() const { return retried_; }

  // ---- what became of it ----------------------------------------------------------------------
  bool IsTerminal(uint64_t task) const { return terminal_.Test(task); }
  void EndOk(uint64_t begin, uint64_t end);  // whatever state they were in
  void EndFailed(uint64_t task);             // FINAL_FAILED is durable. R72
  // Of these the sink knows no end. Returns how many had one here: they are done again, as if they
  // had never run. R110
  uint64_t TakeBack(const RangeSet& tasks);
  // A failed attempt, told by ack or facts (R62, R71). Whoever holds that attempt loses it first.
  void AttemptFailed(const pb::AttemptFailure& failure);
  // Nobody holds it any more. `attempt`: of this epoch, 0: of an earlier one. False: it was not
  // held at all.
  bool Lose(Instant now, const Lane& lane, uint64_t task, uint32_t attempt, Loss loss);
  // A task that the host holds failed there. Returns what that means for the task.
  Loss JudgeFailure(Instant now, const std::string& host, const pb::AttemptFailure& failure);
  // The next attempt gets a higher number. A worker finds the processes of an attempt by it.
  void NoteAttempt(uint64_t task, uint32_t attempt) {
    if (!IsTerminal(task)) troubles_.Used(task, attempt);
  }
  // A worker holds it that nobody knew of. False: it is held already, or terminal. R38, R39
  bool Adopt(uint64_t task);

  // ---- after a restart ------------------------------------------------------------------------
  void Blame(uint64_t task, const std::string& death) { troubles_.Blame(task, death); }
  void RecoverFrontier(uint64_t below) { allowed_ = below; }
  void RestBelowFrontier();  // R56: once the manifest was read
  void WakeResting();        // a lease later
  uint64_t resting() const { return resting_.size(); }

  // ---- hosts ----------------------------------------------------------------------------------
  HostRecord& hosts() { return hosts_; }
  const HostRecord& hosts() const { return hosts_; }

  // ---- copies ---------------------------------------------------------------------------------
  Copies& copies() { return copies_; }
  const Copies& copies() const { return copies_; }

  // ---- facts ----------------------------------------------------------------------------------
  const std::map<uint64_t, pb::AttemptFailure>& finalising() const { return finalising_; }
  const RangeSet& again() const { return again_; }
  uint64_t held() const { return held_.count(); }

  // ---- costs ----------------------------------------------------------------------------------
  void OnFinished(Instant now, const std::string& host, const pb::Finished& finished);
  uint64_t CostNs(uint64_t task) const;                // declared, else learned, else 0
  uint64_t learned_ns() const { return learned_ns_; }  // mean run time of a task; 0: unknown
  // Of all that is left: the sum in the look-ahead, and what is not there as if each took so long.
  double LeftNs(uint64_t cost_ns) const;
  uint64_t chunk_max() const { return chunk_max_; }  // grows while costs prove small

  void CheckInvariants() const;

 private:
  std::pair<uint64_t, uint64_t> PeekFor(Instant now, const std::string& host,
                                        const RangeSet& waiting);
  void Learn(uint64_t tasks, uint64_t run_us);  // these ran so long, in sum
  void End(uint64_t task);
  void PassEnded();
  void Unplace(uint64_t begin, uint64_t end);           // they wait for nothing any more
  void Place(uint64_t task);                            // a task in no place
  void PlaceStarted(uint64_t task, const char* cause);  // likewise, and it may have started. R151
  bool Unwait(uint64_t task);  // false: it did not wait to be handed out again
  bool FitsLookAhead() const { return accepted() - next_ <= LookAhead::kTasksMax; }
  void FillLookAhead();
  void EmptyLookAhead();  // what waits there is handed out again
  uint64_t Reach() const;
  bool Fresh(uint64_t task) const { return !terminal_.Test(task) && !held_.Test(task); }

  const uint32_t id_;
  std::shared_ptr<const pb::Spec> spec_;
  const Instant opened_;
  const bool values_may_change_;
  PayloadBlocks blocks_;
  uint64_t durable_ = 0;
  bool sealed_ = false, started_ = false, cancelled_ = false, closed_ = false, settled_ = false;
  bool deserted_ = false;

  uint64_t allowed_ = 0;
  uint64_t next_ = 0;
  LookAhead ahead_;
  Bitmap held_;
  Bitmap terminal_;
  Bitmap failures_;  // of these, FINAL_FAILED
  RangeSet again_, alone_, resting_;
  BackOff back_off_;
  std::map<uint64_t, pb::AttemptFailure> finalising_;
  Troubles troubles_;
  HostRecord hosts_;
  Copies copies_;

  uint64_t ok_ = 0, failed_ = 0, lost_ = 0, cancelled_tasks_ = 0, retried_ = 0;
  uint64_t ended_through_ = 0;
  uint64_t learned_ns_ = 0;
  uint64_t chunk_max_ = 1;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_BATCH_H_
