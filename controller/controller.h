// Controller: who is in the cluster, what is wished of it, and the life of every batch.
//
// It decides when a batch starts (R90, R91), makes cancels and shutdowns certain by receipts (R92,
// R100 to R103), gathers the reports (R95), and answers people. It holds no task and no result, and
// nothing that runs needs it: after a restart it is told all it forgot, or reads it in its book.
//
// A wish goes: command -> row in the book -> durable -> state -> signal -> receipts. A request that
// must outlive a crash before it is answered waits for its row, and is then handled a second time;
// requests may be repeated, so that is all there is to it.
//
// This class routes messages and time to its parts. Each part calls only those above it:
//
//   book/      BookCompaction   which rows of the book are deleted
//   batch/     BatchStarts      when a batch starts
//              BatchEnds        cancels, ends and reports
//              SinkQueries      the summaries of the sink
//              BatchUpdates     the progress of the ventilator, and the deadlines of batches
//   shutdown/  Shutdowns        how the cluster or a single worker leaves
//   joining/   WorkerReceipts   the receipts and accounts of workers
//              Admission        Hello, Heartbeat and silence
//   book/      BookRecovery     the state after a restart
#ifndef FANMILL_CONTROLLER_CONTROLLER_H_
#define FANMILL_CONTROLLER_CONTROLLER_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "controller/batch/batch_ends.h"
#include "controller/batch/batch_starts.h"
#include "controller/batch/batch_updates.h"
#include "controller/batch/sink_queries.h"
#include "controller/book/book_compaction.h"
#include "controller/book/book_recovery.h"
#include "controller/controller_state.h"
#include "controller/joining/admission.h"
#include "controller/joining/worker_receipts.h"
#include "controller/shutdown/shutdowns.h"
#include "lib/core/node.h"

namespace fanmill {

class Controller final : public Node {
 public:
  explicit Controller(ControllerOptions options);

  void Start(Instant now, Outbox& outbox) override;
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override;
  bool Done() const override { return done_; }
  void CheckInvariants() const override;
  const std::map<std::string, uint64_t>& Counters() const override { return state_.counters; }
  std::vector<std::string> TakeNotices() override { return std::exchange(state_.notices, {}); }

  // Returns true if a shutdown has ended the whole cluster.
  bool HasShutDown() const { return shutdowns_.over_durable(); }
  bool HasRunningBatch() const;

 private:
  void OnWire(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnStranger();
  void OnBadFrame(PeerId from, const BadFrame& bad, Outbox& outbox);
  void OnStopAsked();
  void OnCommand(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  bool RunCommand(Instant now, PeerId from, const Wire& wire, pb::CommandReply& reply,
                  Outbox& outbox);
  bool MayComeYet(uint32_t batch) const;
  void OnDurable(Instant now, uint64_t through, Outbox& outbox);
  Instant BeginStep(Instant loop_time);
  void NoticePause(Instant now);

  control::ControllerState state_;
  control::BookCompaction compaction_{state_};
  control::BatchStarts starts_{state_};
  control::BatchEnds ends_{state_, compaction_};
  control::SinkQueries sink_{state_, ends_};
  control::BatchUpdates updates_{state_, starts_, ends_, sink_};
  control::Shutdowns shutdowns_{state_, compaction_};
  control::WorkerReceipts receipts_{state_, compaction_, ends_};
  control::Admission admission_{state_,   compaction_, starts_,  sink_,
                                updates_, shutdowns_,  receipts_};
  control::BookRecovery recovery_{state_,   compaction_, starts_,   ends_,     sink_,
                                  updates_, shutdowns_,  receipts_, admission_};

  bool heard_strangers_ = false;  // members of another cluster
  Instant last_step_;
  bool done_ = false;
};

}  // namespace fanmill

#endif  // FANMILL_CONTROLLER_CONTROLLER_H_
