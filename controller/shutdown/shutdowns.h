// Shutdowns: lets the whole cluster leave in stages, the controller last (R100 to R102), and lets
// single workers leave while the cluster continues (R131).
#ifndef FANMILL_CONTROLLER_SHUTDOWN_SHUTDOWNS_H_
#define FANMILL_CONTROLLER_SHUTDOWN_SHUTDOWNS_H_

#include <cstdint>
#include <map>

#include "controller/book/book_compaction.h"
#include "controller/controller_state.h"

namespace fanmill::control {

class Shutdowns {
 public:
  Shutdowns(ControllerState& state, BookCompaction& compaction)
      : state_(state), compaction_(compaction) {}

  // These two handle commands. They return false if the request waits for the book.
  bool ShutDown(Instant now, PeerId from, const Wire& wire, pb::CommandReply& reply, Outbox& out);
  bool DrainWorkers(Instant now, PeerId from, const Wire& wire, pb::CommandReply& reply,
                    Outbox& outbox);
  void ApplyClusterWish(Instant now, const pb::ClusterWish& wish, Outbox& outbox);
  void ApplyWorkerWish(const pb::WorkerWish& wish, Outbox& outbox);
  void AdvanceShutdown(Instant now, Outbox& outbox);
  // Returns true if the reply to this heartbeat is sent later, with those to the other workers.
  bool WaitsForTheOthers(PeerId from, const Member& member, uint64_t sequence);
  void Tick(Instant now, Outbox& outbox);
  // Returns true if the controller exits now.
  bool Leave(Instant now);
  Instant NextDeadline() const;
  bool WaitsForDisk() const { return over_since_ != kNever && !over_durable_; }
  bool over_durable() const { return over_durable_; }

 private:
  void SignalWish(Outbox& outbox);
  void WriteWorkerWish(const Member& worker, pb::Wish wish, Outbox& outbox);

  ControllerState& state_;
  BookCompaction& compaction_;
  std::map<PeerId, uint64_t> farewells_;  // heartbeats of killed workers that wait for an answer
  Instant over_since_ = kNever;
  Instant told_ = kNever;
  Instant repeat_at_ = kNever;
  bool over_durable_ = false;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_SHUTDOWN_SHUTDOWNS_H_
