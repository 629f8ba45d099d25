// The simulated user who steers one batch, and the checks of what follows: the user cancels and
// withdraws tasks, pauses and resumes the batch, and reads the output of running tasks. R154, R155,
// R157, R204
#ifndef FANMILL_TESTS_SIM_STEERING_H_
#define FANMILL_TESTS_SIM_STEERING_H_

#include <cstdint>
#include <map>
#include <string>

#include "lib/core/node.h"
#include "lib/core/random.h"
#include "lib/core/wire.h"
#include "tests/sim/checker.h"
#include "tests/sim/plan.h"

namespace fanmill::sim {

// It takes the steps of the plan in order, and repeats each until it is complete.
class Steerer final : public Node {
 public:
  Steerer(const BatchPlan& plan, Checker& checker, uint64_t epoch, std::string intake);

  void Start(Instant now, Outbox& outbox) override;
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override { return next_; }
  bool Done() const override { return false; }
  void CheckInvariants() const override {}
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }

 private:
  void Steer(uint32_t batch, Outbox& outbox);
  void Peek(uint32_t batch, Outbox& outbox);
  void OnSteered(Instant now, const pb::Steered& steered);
  void OnOutput(const pb::OutputReply& reply);

  const BatchPlan& plan_;
  Checker& checker_;
  const std::string intake_;
  const Identity self_;
  Random random_;
  size_t step_ = 0;
  size_t steps_asked_ = 0;
  pb::OutputReply last_words_;  // of the last live attempt that has ended
  Instant next_{};
  Instant heard_{};
  std::map<std::string, uint64_t> counters_;
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_STEERING_H_
