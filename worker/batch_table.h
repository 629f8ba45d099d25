// BatchTable: one record for each batch on this worker. It decides whether the tasks of a batch may
// start, when to ask for its spec, when to report its ended tasks, and when a receipt is due.
#ifndef FANMILL_WORKER_BATCH_TABLE_H_
#define FANMILL_WORKER_BATCH_TABLE_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/core/range_set.h"
#include "lib/core/stamp.h"
#include "lib/core/task_numbers.h"
#include "worker/held_chunks.h"
#include "worker/session_context.h"

namespace fanmill::worker {

class BatchTable {
 public:
  BatchTable(SessionContext context, const HeldChunks& held) : context_(context), held_(held) {}

  BatchStamps& stamps() { return stamps_; }

  // Returns true if the batch has everything that its tasks need to start.
  bool MayStart(uint32_t batch) const { return !IsDead(batch) && SpecOf(batch) != nullptr; }
  // Requests what the batch lacks, unless a request is under way. REQUIRES: the worker has a lane.
  void Prepare(Instant now, uint32_t batch, Outbox& outbox);
  void AskSpecs(Instant now, bool has_lane, Outbox& outbox);
  void OnGrant(Instant now);
  bool OnSpec(const pb::SpecReply& reply);       // returns false if no request was under way
  const pb::Spec* SpecOf(uint32_t batch) const;  // null if it is not here
  // Notes that a slot gets tasks of the batch, and returns the spec. REQUIRES: MayStart.
  std::shared_ptr<const pb::Spec> Hand(uint32_t batch);
  // REQUIRES: MayStart.
  const TaskNumbers& NumbersOf(uint32_t batch) const { return records_.at(batch).numbers; }

  void AddWord(Instant now, const HeldChunk& chunk, uint32_t tasks, uint32_t failed, Duration run,
               uint32_t idle_slots);
  void AddItems(const HeldChunk& chunk, bool is_ok);  // REQUIRES: AddWord has counted its task.
  void SayFinished(Instant now, bool has_lane, uint32_t idle_slots, Outbox& outbox);

  // Returns true if the batch was not dead yet. If it ran here, it is stopping until Stopped.
  bool Kill(Instant now, uint32_t batch, uint64_t generation);
  // Returns true if the ended batch awaits tools on this worker. It is then stopping until Stopped.
  bool CloseTools(uint32_t batch);
  void Stopped(Instant now, uint32_t batch);
  bool IsDead(uint32_t batch) const { return dead_.Contains(batch); }
  // The reply to a later heartbeat than this one has all cancels so far.
  uint64_t killed_after() const { return killed_after_; }
  bool IsStopping(uint32_t batch) const;
  bool IsClosingTools(uint32_t batch) const { return IsStopping(batch) && !IsDead(batch); }
  void AddReceipts(pb::Heartbeat& heartbeat) const;

  // `listed` has the batches of the newest state. `in_use` also has those of the held chunks.
  void ForgetOthers(const RangeSet& listed, const RangeSet& in_use);
  Instant NextDeadline() const { return std::min(specs_due_, words_due_); }

 private:
  struct Word {  // of Finished
    std::vector<uint64_t> chunks;
    uint64_t tasks = 0;
    uint64_t failed = 0;  // of these
    uint64_t run_us = 0;
    std::vector<std::string> ok_items, failed_items;
  };
  struct Request {  // for a spec
    Instant due;
    Duration wait;  // from one request to the next
  };
  struct Record {
    std::shared_ptr<const pb::Spec> spec = nullptr;
    TaskNumbers numbers = {};           // from the spec
    bool ran = false;                   // a slot was handed tasks of it
    bool stopping = false;              // the executor has not answered StopTasks yet
    std::optional<uint64_t> owed = {};  // the generation of its receipt, while it is listed
  };

  const SessionContext context_;
  const HeldChunks& held_;
  std::map<uint32_t, Record> records_;
  // Each tick visits these two, so they have only the batches with something to send.
  std::map<uint32_t, Request> requests_;
  std::map<uint32_t, Word> words_;
  // These two outlive the records, as do the executor's tools and run times of a batch.
  BatchStamps stamps_;
  RangeSet dead_;
  uint64_t killed_after_ = 0;  // the newest heartbeat when the last batch died
  Instant specs_due_ = kNever;
  Instant words_due_ = kNever;
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_BATCH_TABLE_H_
