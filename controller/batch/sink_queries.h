// SinkQueries: asks the sink for the summaries of batches, learns from them that a batch is closed,
// and answers the clients that wait for a report. R95, R96
#ifndef FANMILL_CONTROLLER_BATCH_SINK_QUERIES_H_
#define FANMILL_CONTROLLER_BATCH_SINK_QUERIES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "controller/batch/batch_ends.h"
#include "controller/controller_state.h"

namespace fanmill::control {

class SinkQueries {
 public:
  SinkQueries(ControllerState& state, BatchEnds& ends) : state_(state), ends_(ends) {}

  void ConnectFacts(Instant now, Outbox& outbox);
  void CheckLedger(Instant now, Batch& batch, Outbox& outbox);
  void AskSummary(Instant now, Batch& batch, Outbox& outbox);
  void OnSummary(Instant now, const pb::BatchSummary& summary, Outbox& outbox);
  // Handles the command REPORT. Returns false if the request waits for the sink.
  bool Report(Instant now, PeerId from, const pb::Command& command, pb::CommandReply& reply,
              Outbox& outbox);
  void TellReports(Instant now, uint32_t batch, Outbox& outbox);
  Instant NextDeadline() const {
    return report_waiters_.empty() ? kNever : report_waiters_.front().deadline;
  }
  void CheckInvariants() const;

 private:
  struct ReportWaiter {
    PeerId from;
    uint64_t request;
    uint32_t batch;
    Instant deadline;
  };

  ControllerState& state_;
  BatchEnds& ends_;
  std::vector<ReportWaiter> report_waiters_;  // by deadline
  std::string facts_;                         // the sink's endpoint that we connected to
  Instant facts_asked_ = kNever;              // since when an answer is owed
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_SINK_QUERIES_H_
