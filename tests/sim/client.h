// A simulated submitter: opens its batch, appends, seals, starts or cancels it, reads its results
// to the end, and once more from the beginning, then its report, details and values; repeats
// whatever is not answered, on new sockets when nothing answers at all. A clumsy one repeats itself
// without need, and at wrong offsets.
//
//   opening --> appending --> sealed --> closed --> read again --> reported --> details
//     --> values --> pruned
#ifndef FANMILL_TESTS_SIM_CLIENT_H_
#define FANMILL_TESTS_SIM_CLIENT_H_

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "lib/core/flow/conversations.h"
#include "lib/core/node.h"
#include "lib/core/random.h"
#include "lib/core/wire.h"
#include "tests/sim/checker.h"
#include "tests/sim/plan.h"

namespace fanmill::sim {

struct ClientOptions {
  const BatchPlan& plan;
  Checker& checker;
  uint64_t epoch;
  uint64_t seed;
  std::string controller;
};

class Client final : public Node {
 public:
  explicit Client(const ClientOptions& options);

  void Start(Instant now, Outbox& outbox) override;
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override { return std::min(next_, conversations_.NextDeadline()); }
  bool Done() const override { return reported_ && !reads_details_ && !reads_values_ && !pruning_; }
  void CheckInvariants() const override {}
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }

 private:
  pb::Envelope NewRequest() const {
    pb::Envelope request = NewEnvelope(self_);
    request.set_stamp(plan_.index + 1);  // the low half of its token. R213
    request.set_sender(plan_.sender);
    return request;
  }
  void Send(Channel channel, pb::Envelope request, Outbox& outbox) const;
  void Divert(Instant now, Outbox& outbox);
  void OnReply(Instant now, const pb::Envelope& envelope, Outbox& outbox);
  void Ask(Instant now, Outbox& outbox);
  void Reconnect(Instant now, Channel channel, const std::string& endpoint, Outbox& outbox);
  void MindSilence(Instant now, Channel channel, const std::string& endpoint, Outbox& outbox);
  void AskIntake(Outbox& outbox);
  std::optional<pb::Order> KnownOrder();
  void AskController(Instant now, Outbox& outbox);
  void Append(Outbox& outbox);
  void AppendAt(uint64_t first, Outbox& outbox);
  void Estimate(Outbox& outbox);
  void Command(pb::Command::Verb verb, Outbox& outbox);
  void Read(Outbox& outbox);
  void ReadDetails(Instant now, Outbox& outbox);
  void OnDetails(const pb::ReadReply& reply);
  void ReadValues(Instant now, Outbox& outbox);
  void OnValues(const pb::ValuesReply& reply);
  void Prune(Instant now, Outbox& outbox);
  void OnCommandReply(Instant now, const pb::CommandReply& reply, Outbox& outbox);
  void OnEnded(Instant now);
  void OnBatchOpened(const pb::BatchOpened& opened, Outbox& outbox);
  void OnAppended(const pb::Appended& appended, Outbox& outbox);
  void OnRead(Instant now, const pb::ReadReply& reply, uint64_t epoch, Outbox& outbox);
  void UseOrLosePages(Instant now);
  uint64_t Turn() const;
  void UsePages(size_t pages);
  void OnReport(Instant now, const pb::BatchReport& report);
  void OnKnown(Instant now, bool known);

  const BatchPlan& plan_;
  Checker& checker_;
  const std::string controller_;
  Identity self_;
  Random random_;
  Conversations conversations_;
  bool awaits_intake_ = false;  // A frugal client has sent its spec or tasks.
  Instant began_{};
  Instant next_{};
  Instant unsealed_at_{};  // the last question before the seal
  Instant closed_at_{};
  Instant ended_at_ = kNever;       // the controller said so; of a batch that may be lost
  Instant nobodys_since_ = kNever;  // the controller knows nothing of it; likewise
  bool disowned_ = false;           // its ventilator said so too
  std::map<Channel, Instant> heard_;
  std::string intake_;
  std::string facts_;
  uint32_t batch_ = 0;
  uint64_t appended_ = 0;
  bool sealed_ = false;
  bool started_ = false;
  bool cancelled_ = false;
  bool closed_ = false;
  bool read_again_ = false;
  bool reported_ = false;
  bool pruning_ = false;        // R109
  bool reads_values_ = false;   // R134
  bool reads_details_ = false;  // R143
  uint64_t values_cursor_ = 0;
  uint64_t cursor_ = 0;
  uint64_t sink_epoch_ = 0;  // of the sink that gave the cursor
  uint64_t mark_ = 0;        // that came with the cursor
  uint64_t request_ = 1;
  RangeSet received_;  // tasks, if it keeps their order
  Instant received_at_{};
  std::deque<pb::ReadReply> unused_;  // The checker has not seen these pages yet.
  uint64_t used_ = 0;                 // the cursor of the first one
  std::map<std::string, uint64_t> counters_;
};

// A person who shuts the cluster down and asks until everybody has gone.
class Operator final : public Node {
 public:
  Operator(bool kill, uint64_t epoch, std::string controller)
      : kill_(kill), controller_(std::move(controller)), self_{pb::CLIENT, epoch, 0} {}

  void Start(Instant now, Outbox& outbox) override;
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override { return next_; }
  bool Done() const override { return false; }
  void CheckInvariants() const override {}
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }

 private:
  const bool kill_;
  const std::string controller_;
  const Identity self_;
  Instant next_{};
  std::map<std::string, uint64_t> counters_;
};

// A person who takes one worker out of the cluster, and asks until it has left. R131
class Drainer final : public Node {
 public:
  Drainer(std::string worker, bool kill, uint64_t epoch, std::string controller)
      : worker_(std::move(worker)),
        kill_(kill),
        controller_(std::move(controller)),
        self_{pb::CLIENT, epoch, 0} {}

  void Start(Instant now, Outbox& outbox) override;
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override { return next_; }
  bool Done() const override { return done_; }
  void CheckInvariants() const override {}
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }

 private:
  const std::string worker_;  // its name
  const bool kill_;
  const std::string controller_;
  const Identity self_;
  uint32_t number_ = 0;  // 0: not known yet
  uint64_t incarnation_ = 0;
  Instant next_{};
  bool done_ = false;
  std::map<std::string, uint64_t> counters_;
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_CLIENT_H_
