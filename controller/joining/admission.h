// Admission: handles Hello and Heartbeat. It decides which process may join, and calls the other
// parts when a member joins, leaves, dies or falls silent. R10 to R19, R104
#ifndef FANMILL_CONTROLLER_JOINING_ADMISSION_H_
#define FANMILL_CONTROLLER_JOINING_ADMISSION_H_

#include <cstdint>
#include <map>
#include <string>

#include "controller/batch/batch_starts.h"
#include "controller/batch/batch_updates.h"
#include "controller/batch/sink_queries.h"
#include "controller/book/book_compaction.h"
#include "controller/controller_state.h"
#include "controller/joining/worker_receipts.h"
#include "controller/shutdown/shutdowns.h"

namespace fanmill::control {

class Admission {
 public:
  Admission(ControllerState& state, BookCompaction& compaction, BatchStarts& starts,
            SinkQueries& sink, BatchUpdates& updates, Shutdowns& shutdowns,
            WorkerReceipts& receipts)
      : state_(state),
        compaction_(compaction),
        starts_(starts),
        sink_(sink),
        updates_(updates),
        shutdowns_(shutdowns),
        receipts_(receipts) {}

  void OnHello(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnHeartbeat(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void Sweep(Instant now, Outbox& outbox);
  void Refuse(PeerId to, std::string reason, Outbox& outbox);
  Duration HeartbeatEvery(pb::Role role) const;

 private:
  // A server that has started from an older copy of the present one's state. R217
  struct Rival {
    uint64_t epoch = 0;
    Instant since;
  };

  void OnRival(Instant now, PeerId from, uint64_t epoch, const Member& present, Outbox& outbox);
  void OnRoleHello(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnWorkerHello(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  Member& Join(Instant now, const pb::Envelope& envelope, pb::Hello hello, Outbox& outbox);
  void NoticeJoin(const Member& member);
  Duration TellHowOften(const Member& member) const;
  void Welcome(Instant now, PeerId to, pb::Role role, uint32_t number, Outbox& outbox);
  void AnswerHeartbeat(Instant now, PeerId to, const Member& member, const pb::Heartbeat& heartbeat,
                       Outbox& outbox);
  void OnDeath(Instant now, const pb::Envelope& envelope, Outbox& outbox);
  void OnLeaving(Instant now, Member& member, Outbox& outbox);
  void OnAway(Instant now, Outbox& outbox);
  void ReviewOwed(const Member& member);
  void EndWorkerWish(const Member& worker);

  ControllerState& state_;
  BookCompaction& compaction_;
  BatchStarts& starts_;
  SinkQueries& sink_;
  BatchUpdates& updates_;
  Shutdowns& shutdowns_;
  WorkerReceipts& receipts_;
  std::map<pb::Role, Rival> rivals_;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_JOINING_ADMISSION_H_
