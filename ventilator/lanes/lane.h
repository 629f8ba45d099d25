// Lane: one incarnation of one worker as the ventilator sees it: the chunks that are outstanding
// there, how much more it may be given, how long it has been silent.
#ifndef FANMILL_VENTILATOR_LANES_LANE_H_
#define FANMILL_VENTILATOR_LANES_LANE_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "lib/core/flow/outflow.h"
#include "lib/core/instant.h"
#include "lib/core/peer.h"
#include "lib/core/range_set.h"
#include "lib/core/suits.h"
#include "ventilator/batch/task_list.h"
#include "ventilator/lanes/batch_windows.h"
#include "ventilator/lanes/lane_delay.h"
#include "ventilator/lanes/teams.h"

namespace fanmill::ventilator {

// What a result is reckoned to take in its worker's spool, beside what the task was given.
inline constexpr uint64_t kResultBytesReckoned = 64;

// Tasks in one message, until all of them are terminal, returned or lost.
struct Chunk {
  uint64_t id = 0;
  uint32_t batch = 0;
  bool finished = false;    // no task of it waits or runs there
  bool late = false;        // its tasks went elsewhere, yet its results count. R32
  bool doubted = false;     // the net did not take some message of the lane since it was sent
  uint64_t unfinished = 0;  // tasks that wait or run there: they fill the window
  TaskList tasks;
  RangeSet gone;   // indexes that this chunk does not hold: ended, returned, elsewhere
  RangeSet spent;  // indexes that have failed or were returned, so that no result of them will come
  std::vector<uint32_t> attempts;  // empty: all 1
  uint64_t bytes = 0;              // what its results are reckoned to take until they are durable
  uint64_t memory_bytes = 0;       // of each task
  uint64_t team = 0;               // as in TaskChunk
  Instant sent{};
  Instant finished_at{};  // or when RESEND was told last
  // If its results have reached the sink, they lie in the ledger up to this row. R31
  std::optional<uint64_t> last_row;
  Instant resend_due = kNever;

  uint64_t live() const { return tasks.size() - gone.size(); }  // tasks that it holds
  uint32_t attempt(uint64_t index) const { return attempts.empty() ? 1 : attempts[index]; }
  RangeSet IndexesOf(const RangeSet& wanted) const;
};

using Chunks = std::map<uint64_t, Chunk>;  // by id

// The lane keeps room free for the next task of a batch. R162
struct Reservation {
  BatchShares* shares = nullptr;
  double slots = 1;      // It counts as this many slots of the batch.
  uint64_t awaited = 0;  // This many tasks fit now, and wait only for the frontier. R151
  Instant since{};
};

// The reason why the idle slots of a lane get no tasks of a batch. R171
struct LaneCause {
  uint32_t batch = 0;
  std::string scarce;  // It is empty if the room is reserved.

  bool operator==(const LaneCause&) const = default;
};

// All batches with the same LaneCause::scarce, in the form that each LeaseReply repeats.
struct PackedCause {
  std::string scarce;
  absl::InlinedVector<uint64_t, 8> steps;  // as in pb::Ranges
};

inline Amounts operator+(Amounts sum, const Amounts& task) {
  sum.cpus += task.cpus;
  sum.memory_bytes += task.memory_bytes;
  for (const auto& [name, count] : task.items) sum.items[name] += count;
  return sum;
}

struct Lane {
  uint64_t token = 0;
  uint64_t incarnation = 0;
  PeerId lease;  // where its worker speaks from
  uint32_t number = 0;
  std::string name, host;
  std::string address;  // as in LeaseHello
  uint32_t slots = 0;
  bool is_job = false;      // R218
  bool has_ticket = false;  // R51
  Offer offer;
  Instant ends = kNever;     // Its tasks are stopped then. R168
  uint64_t spool_bytes = 0;  // 0: the worker did not say

  std::string endpoint;     // empty: the net has not opened it yet
  pb::LeaseGrant grant;     // what to answer the hello with, once it is
  bool ready = false;       // R23
  bool is_counted = false;  // in ReadyHosts
  uint64_t nonce = 0;
  Instant probe_due = kNever;
  Duration probe_wait{0};  // from the next one to that after it

  std::unique_ptr<Outflow> flow;  // of its chunks. R250
  bool is_cut_from_sink = false;  // R32
  pb::ResultFlow results;         // as last reported
  Instant moved{};          // A slice or a credit of the worker has arrived, here or at the sink.
  Instant stall_excused{};  // The sink was silent then. R32
  Duration ping_gap{0};     // It keeps the reports to a small part of a full link.

  Chunks chunks;
  uint64_t unfinished = 0;  // sums over the chunks, kept by Add, SetUnfinished and Remove
  uint64_t undurable_bytes = 0;
  uint64_t cpus = 0;  // of the unfinished tasks
  uint64_t finished_chunks = 0;
  Instant acked_chunk_sent{};  // when the chunk of the last ack that ended a task was sent
  std::vector<Team> teams;
  std::vector<Reservation> reservations;  // the oldest first
  uint64_t trial = 0;      // the last chunk that has borrowed their room on trial. R198
  Instant unsold_until{};  // No bid won its room, and the room has not changed since.
  bool is_full = false;    // An auction found no room, and its unfinished tasks are the same since.
  std::vector<LaneCause> causes;  // as the worker was last sent them
  std::vector<PackedCause> packed_causes;
  uint64_t pause = 0;         // the newest LeaseReport.pause. R55
  uint64_t sent_through = 0;  // highest chunk sent on it
  bool spool_full = false;
  bool draining = false;
  struct Running {
    uint64_t chunk;
    uint32_t index;
    uint32_t slot;
    Instant since;
    uint32_t batch;
    uint64_t task;
    std::string items;
  };
  std::vector<Running> running;  // as last reported
  // The batches whose tasks wait or run there, as last reported, in ascending order.
  std::vector<uint32_t> busy_with;
  // The needs of the lost attempts in that report that are not being stopped. Only gangs count
  // them.
  Amounts lost{0};
  uint64_t awaited_report = 0;  // `busy_with` is too old without this report; 0: it is not. R148
  Instant changed{};            // when Lanes::Changed was last said of it

  Instant opened{};  // by its last LeaseHello
  Instant heard{};
  Duration grace{0};     // one lease more. R52
  Duration patience{0};  // its lease has ended, and it keeps long tasks up to this silence. R150
  uint64_t asks = 0;
  LaneDelay delay;
  Instant asked = kNever;  // the oldest ask since it was heard last; kNever: none
  Instant ping_due = kNever;
  Instant wake = kNever;         // when Lanes looks at it next, at the latest
  Instant unreachable = kNever;  // since when the net finds nobody there; kNever: it does
  std::string death;             // what its worker died of, as its guardian said; empty: it lives
  bool stripped = false;         // its unstarted tasks went elsewhere meanwhile. R51

  BatchWindows windows;  // It is large, so it stands last.

  // Returns the time at which R51 takes its waiting tasks. A worker with a ticket may use the door,
  // and a restart of the door ends its connection too.
  Instant StripDue(Duration patience) const {
    return stripped || has_ticket ? kNever : After(unreachable, patience);
  }
  bool IsFed() const { return ready && !draining && !spool_full && unreachable == kNever; }
  // Returns null unless results of the batch wait in the worker's spool.
  const pb::Backlog* BacklogOf(uint32_t batch) const;
  // Returns how many further tasks of the batch the link to the sink allows. R251
  uint64_t TasksAllowed(uint32_t batch) const;
  bool HasUnsent() const { return flow->HasUnsent(); }
  bool IsIdle() const { return cpus < slots; }
  // Returns the chunks and indexes of the tasks that count as running if the worker falls silent.
  std::set<std::pair<uint64_t, uint64_t>> PresumedRunning() const;
  // Returns the chunk of a task of the last report, or null if the task is known to have left it.
  const Chunk* ChunkOf(const Running& task) const;
  // Returns the number of the batch's tasks that are not known to have started.
  uint64_t Unstarted(uint32_t batch) const;
  bool IsBusyWith(uint32_t batch) const { return std::ranges::binary_search(busy_with, batch); }
  bool IsReservedFor(const BatchShares& batch) const {
    return std::ranges::count(reservations, &batch, &Reservation::shares) > 0;
  }
  // Returns true if the lost attempts alone leave no room for the task. R283
  bool IsFullOfLost(const Amounts& task) const {
    return lost.cpus > 0 && !Scarce(offer.amounts, lost + task).empty();
  }
  bool IsOverdue() const { return patience != Duration{0}; }
  // Returns true if the worker is reachable and may run a task of the batch. R148
  bool MayRun(uint32_t batch) const {
    return !IsOverdue() && (IsBusyWith(batch) || (awaited_report != 0 && !stripped));
  }
  // Every chunk up to it is durable or gone: the worker may forget all of them. R41
  uint64_t DurableThrough() const;
  // Only a question makes silence count, so who has no work may be asked as rarely as one likes.
  Instant LeaseEnd(Duration lease) const;

  Chunk& Add(Chunk chunk);  // REQUIRES: the chunk's batch has a window.
  void SetUnfinished(Chunk& chunk, uint64_t unfinished);
  void Finish(Chunk& chunk, Instant now);
  Chunks::iterator Remove(Chunks::iterator chunk);
  void CheckInvariants() const;
};

std::string WorkerText(const Lane& lane);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_LANE_H_
