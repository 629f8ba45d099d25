// Lane: the worker's conversation with the ventilator. Probes and chunks arrive over the lane; the
// lease carries hellos, reports, verdicts, recalls and specs. It decides whether the worker has a
// lane, when to send a hello or a report, and when to replace the sockets.
//
//   no ventilator known --state--> asking --LeaseGrant--> granted --probe came back--> ready
//                                    ^                       |
//                                    +--unknown, newer epoch, silence for a lease: of the
//                                       ventilator, or of a lane that is not ready (any more)
#ifndef FANMILL_WORKER_LANE_H_
#define FANMILL_WORKER_LANE_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "worker/batch_table.h"
#include "worker/leaving.h"
#include "worker/result_spool.h"
#include "worker/task_flow.h"

namespace fanmill::worker {

class Lane {
 public:
  Lane(SessionContext context, const Leaving& leaving, HeldChunks& held, SlotAccounts& accounts,
       BatchTable& batches, ResultSpool& results, TaskFlow& tasks);

  // The cluster's state names the ventilator.
  void Know(Instant now, uint64_t epoch, const std::string& endpoint, Outbox& outbox);
  void OnLane(Instant now, std::shared_ptr<const pb::Envelope> envelope, Outbox& outbox);
  void OnLease(Instant now, const pb::Envelope& envelope, Outbox& outbox);
  // A slice or a credit has arrived, so the ventilator is alive.
  void OnFlow(Instant now) { silent_since_ = std::max(silent_since_, now); }
  // Echoes the newest probe, unless its echo is known to have arrived.
  void Echo(Outbox& outbox) const;
  void ReportSoon() { report_due_ = true; }
  void ReportIfDue(Instant now, Outbox& outbox);
  // R55: nothing starts until the ventilator has answered.
  void Pause(Instant now, Duration pause);
  // Acts on silence.
  void Tick(Instant now, Outbox& outbox);
  Instant NextDeadline() const;

  bool granted() const { return granted_; }
  uint64_t epoch() const { return epoch_; }  // the highest of any ventilator
  Duration lease() const { return lease_; }
  bool paused() const { return paused_; }
  // Returns true after a pause, until the ventilator has answered and the old copies have ended.
  bool MayRunOldCopies() const;

 private:
  using Verdicts = google::protobuf::RepeatedPtrField<pb::Verdict>;

  void OnProbe(Instant now, const pb::Probe& probe, Outbox& outbox);
  void OnChunk(Instant now, std::shared_ptr<const pb::Envelope> envelope, Outbox& outbox);
  // Takes the lane. False when it is the one that it has already.
  bool Grant(Instant now, uint64_t epoch, const pb::LeaseGrant& grant, Outbox& outbox);
  void OnReply(Instant now, const pb::Envelope& envelope, Outbox& outbox);
  void TakeIdleCauses(Instant now, const pb::LeaseReply& reply, Outbox& outbox);
  // Nothing starts until the ventilator has answered a report with `paused`.
  void AwaitAnswer(Instant now);
  // As the ventilator says with every word of its own.
  void SetReady(Instant now, bool ready);
  void OnVerdicts(Instant now, const Verdicts& verdicts, Outbox& outbox);
  void OnDurable(Instant now, uint64_t through, Outbox& outbox);
  // There is no lane any more; LeaseHello is due.
  void Lose(Instant now);
  void SayHello(Instant now, Outbox& outbox);
  void Report(Instant now, uint64_t sequence, Outbox& outbox, uint64_t probe = 0);
  // Returns when to report to a late ventilator, which may not know a new connection yet. R20
  Instant ReminderDue() const;
  void Hint(Instant now, uint64_t state_version);
  void ConnectLease(Outbox& outbox) const;
  bool IsOfLane(uint64_t epoch) const { return granted_ && epoch == epoch_; }

  const SessionContext context_;
  const Leaving& leaving_;
  HeldChunks& held_;
  SlotAccounts& accounts_;
  BatchTable& batches_;
  ResultSpool& results_;
  TaskFlow& tasks_;
  Duration lease_ = context_.options.lease;
  Duration hello_wait_ = context_.options.hello_every;  // grows until there is a lane
  std::string endpoint_;                                // the ventilator's; empty: not known
  uint64_t epoch_ = 0;
  bool granted_ = false;
  bool ready_ = false;
  bool paused_ = false;
  uint64_t pauses_ = 0;  // of this process, so far
  uint64_t answered_pauses_ = 0;
  google::protobuf::RepeatedPtrField<pb::RunningTask> old_copies_;  // from the last such answer
  uint64_t token_ = 0;
  std::string lane_endpoint_;
  // The lane was silent. Its next grant replaces the socket, unless a message arrives before. R23
  bool doubts_socket_ = false;
  uint64_t round_ = 1;  // as in LeaseHello
  uint64_t newest_chunk_ = 0;
  uint64_t through_ = 0;
  uint64_t durable_ = 0;
  std::optional<uint64_t> nonce_;
  Instant silent_since_{};  // or will be
  Instant lane_heard_{};
  Instant reported_{};
  Instant lease_heard_{};
  Instant echo_due_ = kNever;  // since when the echo of a probe is missed; kNever: none is
  Instant word_due_{};         // hello, or paused
  Instant paused_until_{};     // then a new lane is asked for
  bool report_due_ = false;    // unasked, at the end of this step
  bool told_full_ = false;     // the last report granted no room
  uint64_t hinted_version_ = 0;
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_LANE_H_
