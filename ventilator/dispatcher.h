// Dispatcher: the ventilator. It takes batches from clients, hands their tasks to workers over one
// lane each, and stays responsible for every task until the sink says that its end is durable.
// This class is the table of contents; each part decides one thing:
//
//   Intake   what is accepted, durable before it is acknowledged        R80-R83
//   Lanes    who is there, what is outstanding with whom                R24, R41
//   Opening  which worker gets a lane, and when the lane is ready       R20-R23
//   Reports  what becomes of the chunks that a worker holds or lacks    R30-R39, R148, R149
//   Leases   when a silent or dead worker loses its tasks               R50-R55
//   Refill   what of the manifest must be in memory after a restart     R56
//   Facts    what the sink knows, and what it must be told              R70-R76
//   Feeder   who gets the next chunk, and of which batch                R91, R94, R44
//   Steering which tasks are cancelled, and which batches stop          R154-R156, R204
//   EarlierBatches, Followers  when a task may follow an earlier one    R170
//   Heartbeats                 which batches the controller hears of    R172
//   OutputReads                the output of running tasks              R157
//   StoredValues, ValueReads   how long values stay, and who reads them R134, R135
//   Secrets                    where the values of secrets go           R237
//   Visitors, RoundTrips       the probes of a doctor                   R137, R138
//
// It does not decide when a batch starts or is cancelled (the controller), nor when it is over (the
// sink).
#ifndef FANMILL_VENTILATOR_DISPATCHER_H_
#define FANMILL_VENTILATOR_DISPATCHER_H_

#include <map>
#include <string>
#include <vector>

#include "lib/core/flow/conversations.h"
#include "lib/core/node.h"
#include "ventilator/facts.h"
#include "ventilator/heartbeats.h"
#include "ventilator/intake/intake.h"
#include "ventilator/intake/refill.h"
#include "ventilator/intake/stored_values.h"
#include "ventilator/intake/value_reads.h"
#include "ventilator/lanes/opening.h"
#include "ventilator/mill.h"
#include "ventilator/options.h"
#include "ventilator/order/followers.h"
#include "ventilator/output_reads.h"
#include "ventilator/round_trips.h"
#include "ventilator/schedule/feeder.h"
#include "ventilator/steering/steering.h"
#include "ventilator/visitors.h"

namespace fanmill {

class Dispatcher final : public Node {
 public:
  explicit Dispatcher(const DispatcherOptions& options) : mill_(options) {}

  void Start(Instant now, Outbox& outbox) override;
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override;
  bool Done() const override { return done_; }
  int ExitCode() const override {
    if (lost_row_) return kBeginAgain;
    return is_refused_ ? 5 : 0;
  }
  void CheckInvariants() const override;
  const std::map<std::string, uint64_t>& Counters() const override { return mill_.counters; }
  std::vector<std::string> TakeNotices() override { return std::exchange(mill_.notices, {}); }

 private:
  void Take(Instant now, PeerId from, const Message& message, Outbox& outbox);
  void OnWire(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnControl(Instant now, const pb::Envelope& envelope, Outbox& outbox);
  void OnWhole(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnLease(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnIntake(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnAck(Instant now, const pb::Ack& ack, Outbox& outbox);
  void OnRecovered(Instant now, const JournalRecovered& page, Outbox& outbox);
  void OnState(Instant now, Outbox& outbox);
  void OnStopAsked();
  void OnRows(const JournalRows& rows, Outbox& outbox);
  void RestartWithAllRows(Outbox& outbox);
  void StartBatch(Instant now, ventilator::Batch& batch, Outbox& outbox);
  void CancelBatch(Instant now, ventilator::Batch& batch, Outbox& outbox);
  void CloseBatch(Instant now, const pb::BatchClosed& closed, Outbox& outbox);
  void AnswerSpec(PeerId to, uint32_t batch, Outbox& outbox);
  void CloseTaken(Instant now, uint32_t number, Outbox& outbox);
  void ForgetTaken(Instant now, uint32_t number, Outbox& outbox);
  void OnRefused(const std::string& server, const std::string& reason);
  void ForgetSettled(Outbox& outbox);
  void ForgetOldest(Outbox& outbox);
  // The messages of this step begin at `first`.
  void Settle(Instant now, size_t first, Outbox& outbox);
  void NotePause(Instant now);
  void WakeResting(Instant now);

  ventilator::Mill mill_;
  ventilator::Lanes lanes_{mill_};
  ventilator::Leases leases_{mill_, lanes_};
  ventilator::Reports reports_{mill_, lanes_, leases_};
  ventilator::Opening opening_{mill_, lanes_, leases_, reports_};
  ventilator::StoredValues stored_{mill_};
  ventilator::ValueReads value_reads_{mill_, stored_};
  ventilator::Secrets secrets_{mill_};
  ventilator::Intake intake_{mill_, stored_, secrets_};
  ventilator::EarlierBatches earlier_{mill_};
  ventilator::CopyCheck copy_check_{mill_, lanes_};
  ventilator::Followers followers_{mill_, intake_, earlier_, copy_check_};
  ventilator::Facts facts_{mill_, lanes_, earlier_, stored_};
  ventilator::Feeder feeder_{mill_, lanes_, leases_};
  ventilator::Steering steering_{mill_, lanes_, leases_, intake_, facts_, stored_};
  ventilator::OutputReads output_reads_{mill_, lanes_};
  ventilator::Refill refill_{mill_};
  ventilator::Heartbeats heartbeats_{mill_, lanes_, facts_};
  ventilator::Visitors visitors_{mill_};
  ventilator::RoundTrips round_trips_{mill_, lanes_, leases_};
  Conversations conversations_{mill_.member.identity(), ~mill_.options.seed};

  bool is_refused_ = false;
  bool is_stopping_ = false;
  bool done_ = false;
  bool lost_row_ = false;           // of the manifest, between two readings
  Instant leave_at_ = kNever;       // at the latest. R102
  bool workers_may_return_ = true;  // those from before this start. R56
  Instant rest_until_ = kNever;     // until when they are awaited
  Instant due_ = kNever;            // what NextDeadline said after the last step. R55
};

}  // namespace fanmill

#endif  // FANMILL_VENTILATOR_DISPATCHER_H_
