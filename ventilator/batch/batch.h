// Batch: the parts of one batch, and the events that concern several of them. A task is in exactly
// one place (FreshTasks has the first, TaskStates the next two, and WaitingTasks the others):
//
//   fresh -> held -> terminal
//              | ^
//              v |
//            again | alone | backing off | resting | cancelled | finalising
//
// fresh: never handed out (from the frontier on, in the look-ahead, or in the Gate).
// held: in one chunk that counts.
// again: to be handed out once more. alone: likewise, but with nothing beside it (R54).
// backing off: failed, and its time to be tried again has not come (R108).
// resting: may be with a worker that has not come back since this ventilator's restart (R56).
// cancelled: by a user (R154) or by the Gate (R170); it waits for its turn to be finalising.
// finalising: out of attempts or cancelled, the sink is asked to write FINAL_FAILED (R62).
// Memory: three bitmaps, a frontier, ranges; entries only for exceptions.
#ifndef FANMILL_VENTILATOR_BATCH_BATCH_H_
#define FANMILL_VENTILATOR_BATCH_BATCH_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lib/core/checkpoints.h"
#include "lib/core/limits.h"
#include "lib/core/task_numbers.h"
#include "ventilator/batch/copies.h"
#include "ventilator/batch/gang_state.h"
#include "ventilator/batch/gate.h"
#include "ventilator/batch/input_wait.h"
#include "ventilator/batch/item_record.h"
#include "ventilator/batch/outcomes.h"
#include "ventilator/batch/served_pauses.h"
#include "ventilator/batch/task_costs.h"
#include "ventilator/batch/waiting_tasks.h"
#include "ventilator/options.h"

namespace fanmill::ventilator {

// Why a task that was held is held no more, and by nobody else.
enum class Loss : uint8_t {
  kReturned,   // unstarted, given back: the attempt was never used
  kStopped,    // given back, and it had begun to run: the attempt is used, nobody is blamed. R35
  kFailed,     // the attempt ended, not OK
  kOutgrown,   // the attempt was killed, and the next one gets more memory. R167
  kElsewhere,  // its host could not start it, and another host should try: no attempt is used. R114
  kLost,       // with its worker, its connection, its chunk
  kSilent,     // likewise, and it was running when its worker fell silent
  kBlamed,     // likewise, and its worker's guardian named it
};

// Returns true if the attempt may still run, or its result may still arrive.
inline bool MayLeaveCopy(Loss loss) {
  return loss == Loss::kLost || loss == Loss::kSilent || loss == Loss::kBlamed;
}

// A batch hands out nothing while this many of its tasks wait for FINAL_FAILED. R62
inline constexpr size_t kFinalisingMax = 16384;

// The course of --halt in a batch. R156
struct HaltState {
  std::optional<pb::Halted> reason;
  bool is_durable = false;
  bool wants_cancel = false;
  uint64_t first_heartbeat = 0;  // that can name the halt; 0: the batch has not halted
  bool is_settled = false;       // All tasks have ended, and the controller knows of any halt.
};

struct Batch {
  // `ready` outlives it.
  Batch(uint32_t number, const pb::OpenBatch& open, const DispatcherOptions& options, Instant now,
        const ReadyHosts& ready);
  Batch(const Batch&) = delete;  // its parts refer to each other

  // ---- its life -------------------------------------------------------------------------------
  void Cancel();                              // R92: nothing of it is held or handed out any more
  void Close(const pb::BatchClosed& closed);  // R73, R74: memory is freed
  // Applies a row of the manifest. Returns false if the batch lacks a task of the row.
  bool RecoverFrontier(const pb::Frontier& row);
  void RestBelowFrontier();  // R56: once the manifest was read
  void Halt(const pb::Halted& reason) {
    life.Halt();
    halt.reason = reason;
  }
  // Returns the reason if the batch meets its condition once it has so many further ends. A
  // cancelled task is no failure. R156
  std::optional<pb::Halted> WouldHalt(uint64_t more_ok, uint64_t more_failed) const;
  // Returns true if these ends, and those that the sink is writing, would halt the batch.
  bool MayHaltSoon(uint64_t more_ok, uint64_t more_failed) const;
  // If no task without an end can have started, makes all of them fresh again, takes the frontier
  // back to the first one, and returns true. A restart then loses none of them. R151
  bool Rewind();
  // Does the same in a batch with a gate, for each task that has not started. Returns the row.
  pb::Frontier RewindGate();
  bool HasNumbers() const { return !spec.numbers().step().empty(); }  // R158
  uint64_t accepted() const { return blocks.size(); }
  bool HasAllEnds() const { return life.sealed() && states.ended_through() >= accepted(); }

  // ---- gangs ----------------------------------------------------------------------------------
  bool IsGang() const { return gang.parts != 0; }
  // Returns true if the parts may start, because each one is prepared or has run. R285
  bool IsPrepared() const {
    return IsGang() && (states.ok() > 0 ||
                        (gang.prepared.count() == gang.parts && states.held() == gang.parts));
  }
  // Returns true if the workers must start no further task. A pause comes too late for a gang whose
  // parts are handed out. R155, R286
  bool RecallsTasks() const {
    const bool goes_on = IsGang() && fresh.next() > 0 && !life.halted() && !life.lacks_secrets();
    return life.IsStopped() && !goes_on;
  }

  // ---- handing out ----------------------------------------------------------------------------
  // Returns true if a task could be handed out now.
  bool HasWork() const {
    if (!life.HandsOut() || copies.AwaitsSink() || lacks_sink_room) return false;
    if (waiting.finalising().size() >= kFinalisingMax) return false;
    if (spec.has_halt() && MayHaltSoon(0, 0)) return false;
    return waiting.HasWork() || fresh.HasWork();
  }
  // Returns true if tasks wait only for the frontier. R151
  bool AwaitsFrontier() const;
  // Sealed, and there is nothing left to hand out.
  bool IsDry() const {
    return life.sealed() && fresh.size() == 0 && waiting.IsDry() && blocked() == 0;
  }
  // Tasks that wait to be handed out, those included that were accepted and may not be yet.
  uint64_t Left() const { return fresh.size() + waiting.CountAgain(); }
  // Returns the number of tasks that lack only room on a worker, or a place under max_running.
  uint64_t Startable() const { return life.HandsOut() ? Left() + waiting.lonely() : 0; }
  // Returns the number of tasks that wait for Order.after_each. Left() excludes them. R170
  uint64_t blocked() const {
    return gate == nullptr || !life.live() ? 0
                                           : gate->blocked().size() + accepted() - gate->admitted();
  }
  // Call this when the queue may have run empty, and after a commit. R274
  void MeasureInput(Instant now) {
    input.Set(now, !life.sealed() && life.HandsOut() && Startable() + blocked() == 0,
              accepted() > life.durable());
  }
  // These three concern the retries with more memory. R167
  uint64_t MemoryOf(uint64_t task) const { return troubles.MemoryOf(task); }
  uint64_t MemoryWanted() const { return waiting.MemoryWanted(); }
  uint64_t memory_retries() const { return troubles.memory_retries(); }
  // All that is left to hand out waits to be tried again.
  bool IsBackingOff() const { return life.HandsOut() && !waiting.back_off().empty() && !HasWork(); }

  // ---- what became of its tasks ---------------------------------------------------------------
  void OnFinished(Instant now, const std::string& host, const pb::Finished& finished);
  void EndOk(uint64_t begin, uint64_t end);  // whatever state they were in
  void EndFailed(uint64_t task);             // FINAL_FAILED is durable. R72
  // None of the tasks is handed out again. A chunk keeps its task until the worker returns it.
  // REQUIRES: the batch is live, and the tasks are below fresh.Usable(). Their cancel is durable,
  // or they are in `withdrawing` or `valueless`. R154
  void CancelTasks(const RangeSet& tasks);
  // Returns those of the tasks that wait, are not cancelled, and have certainly never started. R204
  RangeSet NeverStarted(RangeSet tasks) const;
  // Of these the sink knows no end. Returns how many had one here: they are done again, as if they
  // had never run. R110
  uint64_t TakeBack(const RangeSet& tasks);
  // Cancels those of the tasks whose values are deleted, and adds them to `valueless`. REQUIRES:
  // none of the tasks has an end. R203
  void GiveUpDropped(const RangeSet& tasks);
  // A failed attempt, told by ack or facts (R62, R71). Whoever holds that attempt loses it first.
  void AttemptFailed(const pb::AttemptFailure& failure);
  // A task that the host holds failed there. Returns what that means for the task.
  Loss JudgeFailure(Instant now, const std::string& host, const pb::AttemptFailure& failure);
  // Nobody holds it any more. `attempt`: of this epoch, 0: of an earlier one. False: it was not
  // held at all. `death` is that of its lane.
  bool Lose(Instant now, uint64_t task, uint32_t attempt, Loss loss, const std::string& death);

  void CheckInvariants() const;

  const uint32_t id;
  const uint64_t stamp;  // R213
  const pb::Spec spec;
  const Needs needs = NeedsOf(spec);
  const TaskNumbers numbers{spec.numbers()};
  const uint64_t tasks_max;  // The spec's `numbers` may lower the general limit. R158
  const Instant opened;
  std::pair<Instant, uint64_t> last_turn{opened, 0};  // The time and the id of its last chunk.
  // No task is finalised before the controller has answered this heartbeat, because the reply may
  // show that the batch is cancelled.
  uint64_t awaited_heartbeat = 0;
  pb::BatchPhase earlier_end = pb::FORMING;  // as in BatchState
  bool lacks_sink_room = false;              // Its uploads wait for space. R188
  // These tasks are cancelled before their start. The sink learns of none until its row is durable,
  // and it moves from the first set to the second. R204
  RangeSet withdrawing, withdrawn;
  RangeSet may_have_run;        // before a restart, or before the sink lost their results
  RangeSet valueless;           // These tasks have lost their ends, and cannot run again. R203
  uint64_t frontier_row = 0;    // the newest Frontier in the manifest; 0: there is none
  uint64_t frontier_asked = 0;  // This frontier is written, but may not be durable yet.
  std::map<uint64_t, uint64_t> restart_rows;  // the newest RestartedJob of each task. R282
  BatchLife life;
  InputWait input;
  HaltState halt;
  GangState gang{spec.gang().parts()};
  ServedPauses pauses;
  PayloadBlocks blocks;
  Troubles troubles;
  HostRecord hosts;
  ItemRecord items;
  Copies copies;
  RangeSet late_copies;  // the numbers of the tasks that ran on after their result. R281
  TaskStates states;
  const std::unique_ptr<Gate> gate;  // null without Order.after_each
  Outcomes* outcomes = nullptr;      // receives the ends while another batch follows this one
  FreshTasks fresh;
  WaitingTasks waiting;
  TaskCosts costs{blocks, fresh, ProgressTime(spec)};
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_BATCH_H_
