// Lanes: the table of all lanes and their chunks. It keeps its indexes in step, and decides what
// becomes of a task that a chunk loses. The other parts in this folder apply the protocol to it.
//
//   LeaseHello -> opening --LaneOpened--> granted --probe back--> ready --+
//                    ^                                                    |
//                    +---- LeaseHello anew --------- lease ends, death ---+--> closed
#ifndef FANMILL_VENTILATOR_LANES_LANES_H_
#define FANMILL_VENTILATOR_LANES_LANES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "ventilator/lanes/congestion.h"
#include "ventilator/lanes/lane.h"
#include "ventilator/lanes/loss_log.h"
#include "ventilator/lanes/shares.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

class Lanes {
 public:
  using LossOf = std::function<Loss(const Chunk& chunk, uint64_t index)>;

  explicit Lanes(Mill& mill) : mill_(mill) {}

  // ---- lanes ----------------------------------------------------------------------------------
  Lane& Add(uint64_t token, uint64_t incarnation);
  void Heard(Instant now, PeerId from, Lane& lane);
  void Close(Instant now, uint64_t token, const LossOf& loss_of, Outbox& outbox);
  void Erase(Instant now, Lane& lane);  // REQUIRES: it is not ready, and has no chunks
  std::map<uint64_t, Lane>& all() { return lanes_; }
  const std::map<uint64_t, Lane>& all() const { return lanes_; }
  // These return null if there is no such lane.
  Lane* ByToken(uint64_t token) { return Find(by_token_, token); }
  const Lane* ByToken(uint64_t token) const { return Find(by_token_, token); }
  Lane* ByIncarnation(uint64_t incarnation) { return Find(by_incarnation_, incarnation); }
  Lane* ByPeer(PeerId peer) { return Find(lane_of_peer_, peer.id); }
  Lane* HolderOf(uint64_t chunk) { return Find(lane_of_chunk_, chunk); }
  // Returns the tokens of the lanes that may have chunks of the batch.
  const LaneTokens& LanesOf(uint32_t batch) const;
  Shares& shares() { return shares_; }
  const Shares& shares() const { return shares_; }

  // ---- ready ----------------------------------------------------------------------------------
  void ProbeFrom(Instant now, Lane& lane);
  void SetReady(Instant now, Lane& lane, bool ready);
  void CountHost(Instant now, Lane& lane);
  void CheckEnd(Instant now, Lane& lane);  // Call it when the worker reports.
  void NoteWishes(Instant now);  // Stops counting the workers that the controller sends away.
  void Doubt(Instant now, Lane& lane);
  uint64_t ready_slots() const { return ready_slots_; }  // of all lanes that are ready
  void FillReady(pb::Heartbeat& heartbeat) const;

  // ---- chunks ---------------------------------------------------------------------------------
  void Send(Instant now, Lane& lane, Chunk chunk, pb::Envelope envelope, Outbox& outbox);
  void SendMore(Instant now, Lane& lane, Outbox& outbox);  // of its flow
  Chunk& AddChunk(Lane& lane, Chunk chunk);
  Chunks TakeChunks(Lane& lane);
  Chunks::iterator Remove(Lane& lane, Chunks::iterator chunk);
  Chunks::iterator RemoveIfEmpty(Lane& lane, Chunks::iterator chunk);
  // Call this when the batch is cancelled or closed: none of its chunks is outstanding any more.
  void Forget(uint32_t batch);
  // Ignores the indexes in `except`.
  bool AllTerminal(const Chunk& chunk, const RangeSet& except = {});
  // A living worker loses the chunk. `why` is as in LossLog.
  void LoseAll(Instant now, Lane& lane, Chunk& chunk, const char* why);
  // Requeues the tasks of a chunk that the worker has not received.
  void ReturnAll(Instant now, Lane& lane, Chunk& chunk);
  LossLog& losses() { return losses_; }
  void LoseIndex(Instant now, Lane& lane, Chunk& chunk, uint64_t index, Loss loss);
  void MarkHungry(const Lane& lane) { hungry_.push_back(lane.token); }
  // Lanes in which room may have appeared since the last call.
  std::vector<uint64_t> TakeHungry() { return std::exchange(hungry_, {}); }

  // ---- time -----------------------------------------------------------------------------------
  Congestion& congestion() { return congestion_; }
  const Congestion& congestion() const { return congestion_; }
  Duration PingBusy() const;
  void Changed(Instant now, Lane& lane);  // something was sent to it, ended there, or is news
  Instant DeadlineOf(const Lane& lane) const;
  void Wake(Lane& lane, Instant at);
  std::vector<uint64_t> TakeDue(Instant now);
  Instant NextDeadline() const { return wakes_.empty() ? kNever : wakes_.begin()->first; }

  void CheckInvariants() const;

 private:
  using Index = absl::flat_hash_map<uint64_t, Lane*>;

  static Lane* Find(const Index& index, uint64_t key) {
    const auto found = index.find(key);
    return found == index.end() ? nullptr : found->second;
  }
  void NoteEndOfJob(Instant now, const Lane& lane, const Chunk& chunk, uint64_t task, Loss loss);
  void NoteLoss(const Batch& batch, uint64_t task, Loss loss);

  Mill& mill_;
  std::map<uint64_t, Lane> lanes_;  // by token; they stay where they are
  Index by_token_, by_incarnation_, lane_of_chunk_, lane_of_peer_;
  Shares shares_;
  Congestion congestion_;
  LossLog losses_{mill_};
  std::vector<uint64_t> hungry_;
  uint64_t wishes_version_ = 0;  // of the state that NoteWishes saw last
  bool had_wishes_ = false;
  uint64_t ready_slots_ = 0;
  // When which lane (token) is looked at next. Thousands are pinged, each in its turn: nobody looks
  // through all of them for the one that is due.
  absl::btree_set<std::pair<Instant, uint64_t>> wakes_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_LANES_H_
