// Mill: what all parts of the dispatcher share: the batches, who we are, what the sink and the
// controller last said, and what was counted. Parts change it only through what is named here.
#ifndef FANMILL_VENTILATOR_MILL_H_
#define FANMILL_VENTILATOR_MILL_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/epoch.h"
#include "lib/core/member.h"
#include "lib/core/stamp.h"
#include "proto/records.pb.h"
#include "ventilator/batch/batch.h"
#include "ventilator/options.h"

namespace fanmill::ventilator {

// Shown to users.
inline constexpr char kShuttingDown[] = "the cluster is shutting down";

using ActiveBatches = std::vector<std::pair<uint32_t, Batch*>>;  // by ascending id

struct Mill {
  explicit Mill(const DispatcherOptions& o);

  const DispatcherOptions options;
  Member member;
  ReadyHosts ready_hosts;  // the batches look at it
  std::map<uint32_t, std::unique_ptr<Batch>> batches;
  // The batches that may change by themselves: all but those that are sealed and wait for their
  // start, and those that are settled. Code that runs for each message loops only over these. R172
  // Such a loop must not add or remove one.
  ActiveBatches active;
  RangeSet quiet;            // all other batches
  uint64_t quiet_bytes = 0;  // of their tasks
  // The active batches that may become quiet, with the first heartbeat that listed them so.
  std::map<uint32_t, uint64_t> calming;
  std::deque<uint32_t> closed;                 // in the order of their ends
  std::map<std::string, uint32_t> unfinished;  // the number of the other batches, by owner
  std::map<std::string, uint64_t> counters;
  std::vector<std::string> notices;

  uint64_t sink_room = 0;  // R65; 0 until it said so
  std::string sink_full;   // why it has no space at all, or none for the files of some batch
  RangeSet yielding;       // batches that leave the rest of its space to other owners. R231
  Instant sink_heard{};
  uint64_t sink_written = 0;  // The last credit has come behind this row of the ledger. R31
  uint64_t sink_durable = 0;
  uint64_t journal_room = UINT64_MAX;      // bytes by which the manifest may grow
  uint64_t last_read_token = 0;            // of a JournalRead
  bool feed_all = false;                   // something became available that any lane may take
  bool facts_news = false;                 // the sink should be told at once
  bool has_copies = false;                 // some batch may have copies of its tasks. R148
  bool has_halts = false;                  // some batch may have a condition of --halt. R156
  RangeSet stopped;                        // the batches that are paused or halted. R155
  RangeSet shared;                         // the stored batches that all persons may read. R297
  bool shared_news = false;                // Facts has yet to see a change of these
  std::vector<pb::ManifestRecord> losses;  // The Intake has yet to write these. R54, R282
  Instant larger_job_due = kNever;         // No wait for a larger job ends before this. R218
  // Tasks that are still to be done may be without their bytes: nothing is handed out. Refill
  bool lacks_bytes = true;

  void Add(uint32_t batch, const pb::OpenBatch& open, Instant now);
  void Erase(uint32_t batch);
  void SetShared(uint32_t batch, bool is_shared);
  // Call this before a change to a batch that may not be active.
  void Activate(Batch& batch);
  void Quieten(Batch& batch);  // REQUIRES: it is active.
  void Close(Batch& batch, const pb::BatchClosed& end);
  void EndWaitsForLargerJobs(Instant now);
  // Returns the first active batch with at least this id.
  ActiveBatches::const_iterator ActiveFrom(uint32_t batch) const;
  Batch* Find(uint32_t batch) {
    const auto found = batches.find(batch);
    return found == batches.end() ? nullptr : found->second.get();
  }
  const Batch* Find(uint32_t batch) const {
    const auto found = batches.find(batch);
    return found == batches.end() ? nullptr : found->second.get();
  }
  // Returns null also if the message has the stamp of another batch with the same number. R213
  template <class OfBatch>
  Batch* BatchOf(const OfBatch& message) {
    Batch* const batch = Find(message.batch());
    return batch == nullptr || StampsDiffer(message.stamp(), batch->stamp) ? nullptr : batch;
  }
  void Count(const char* what, uint64_t times = 1) { counters[what] += times; }
  pb::Envelope NewEnvelope() const { return fanmill::NewEnvelope(member.identity()); }
  bool IsOwnChunk(uint64_t chunk) const { return ChunkEpoch(chunk) == StartsOf(options.epoch); }
  void SetSinkRoom(uint64_t bytes) {  // R65
    if (sink_room == 0 && bytes > 0) feed_all = true;
    sink_room = bytes;
  }
  bool IsSinkFull() const { return sink_room == 0 && !sink_full.empty(); }
  bool IsShuttingDown() const { return member.state().wish() != pb::RUN; }
  // The whole cluster drains or dies, or this worker does: nothing more is handed out.
  bool IsLeaving(uint32_t worker) const;
  // For users: why no more tasks are accepted. R82
  std::string DiskFullText() const;
  // R55, R65: whether acks may be awaited at all.
  bool SinkIsSilent(Instant now) const { return now >= After(sink_heard, options.sink_silence); }
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_MILL_H_
