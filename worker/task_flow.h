// TaskFlow: moves tasks from the held chunks through the slots, and their outcomes to the spool. It
// decides when tasks start, and which ones are given back, dropped or stopped.
#ifndef FANMILL_WORKER_TASK_FLOW_H_
#define FANMILL_WORKER_TASK_FLOW_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "worker/batch_table.h"
#include "worker/result_spool.h"
#include "worker/slot_schedule.h"

namespace fanmill::worker {

class TaskFlow {
 public:
  using Cancelled = google::protobuf::RepeatedPtrField<pb::CancelledTasks>;

  TaskFlow(SessionContext context, HeldChunks& held, SlotAccounts& accounts, BatchTable& batches,
           ResultSpool& results)
      : context_(context), held_(held), accounts_(accounts), batches_(batches), results_(results) {}

  // `lane` is the token of the chunk's lane. A draining worker gives the tasks back at once.
  // These two return true if they gave tasks back.
  bool HoldChunk(Instant now, std::shared_ptr<const pb::Envelope> envelope, uint64_t lane,
                 bool draining, Outbox& outbox);
  bool OnSpec(Instant now, const pb::SpecReply& reply, Outbox& outbox);
  void SetCpus(std::vector<LogicalCpu> cpus) { schedule_.SetCpus(std::move(cpus)); }
  void Feed(Instant now, bool may_start, Outbox& outbox);
  // Takes back the tasks that wait behind slow ones. Returns true if it gave tasks back.
  bool TakeBackIfDue(Instant now, Outbox& outbox);
  // Returns true if tasks were stopped before they ended.
  bool OnRan(Instant now, const TasksRan& ran, Outbox& outbox);
  void OnUploaded(Instant now, const Uploaded& uploaded, Outbox& outbox);
  // Returns true if the ventilator needs a report at once, to stop an earlier copy or to start a
  // gang.
  bool OnBegan(uint32_t slot);

  void OnRecall(Instant now, const pb::Recall& recall, Outbox& outbox);
  void GiveBackAll(Instant now);
  // Returns true if it has given back waiting tasks of these batches. R231
  bool Yield(Instant now, const pb::Ranges& batches);
  // Gives back all tasks of these batches that have not begun, also those in slots.
  void FreeSlots(Instant now, const RangeSet& batches, Outbox& outbox);
  bool Runs(const pb::RunningTask& task) const;
  void StopCopy(const pb::RunningTask& task, Outbox& outbox);
  // Returns true if waiting tasks were given back. Tasks in slots come back later, with OnRan.
  bool Cancel(Instant now, const Cancelled& cancelled, Outbox& outbox);
  // No further task of these batches starts. All other batches may go on.
  void SetPaused(Instant now, RangeSet paused, Outbox& outbox);
  // Starts the parts of the prepared gangs, and stops those of the halted ones. R285, R286
  void SteerParts(const pb::LeaseReply& reply, const RangeSet& halted, Outbox& outbox);
  void Drop(Instant now, HeldChunk& chunk, Outbox& outbox);
  void KillBatch(Instant now, uint32_t batch, uint64_t generation, Outbox& outbox);
  // Forgets the batches that are neither in the state nor in a held chunk. Returns true if only
  // a chunk keeps a batch.
  bool ForgetBatches();

  Instant NextDeadline() const { return std::min(start_due_, take_back_due_); }
  const SlotSchedule& schedule() const { return schedule_; }

 private:
  // Returns true if any task of these batches was waiting.
  bool GiveBackBatches(Instant now, const RangeSet& batches);
  // Returns false if the tasks can never fit this worker, and gives them back.
  bool Enqueue(Instant now, HeldChunk& chunk, Outbox& outbox);
  void Hand(Instant now, const SlotSchedule::Start& start, Outbox& outbox);
  void ClearLateSlots(Instant now, uint32_t batch, Outbox& outbox);
  bool GiveBackStalled(Instant now);
  void TakePlain(HeldChunk& chunk, const TasksRan& ran);
  // Whether it was stopped before it ended.
  bool TakeOutcome(HeldChunk& chunk, uint32_t slot, const TaskOutcome& outcome, Outbox& outbox);
  void AddResult(HeldChunk& chunk, SlotOutcome outcome);
  void Changed(Instant now, HeldChunk& chunk);  // what waits of it

  const SessionContext context_;
  HeldChunks& held_;
  SlotAccounts& accounts_;
  BatchTable& batches_;
  ResultSpool& results_;
  SlotSchedule schedule_{context_.options.slots, context_.options.resources, context_.options.bite,
                         context_.options.start_gap};
  Instant start_due_ = kNever;
  Instant take_back_due_ = kNever;
  std::string lacking_;  // as the accounts know it
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_TASK_FLOW_H_
