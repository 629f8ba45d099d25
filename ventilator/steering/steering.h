// Steering: cancels tasks (R154), withdraws them (R204), pauses and resumes batches (R155), halts
// them (R156), and shares them (R297). A client's request takes effect once its row is durable.
// Requests are served one after the other, and each is judged by the state at its turn, so a
// repeated one writes nothing.
#ifndef FANMILL_VENTILATOR_STEERING_STEERING_H_
#define FANMILL_VENTILATOR_STEERING_STEERING_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <tuple>

#include "lib/core/range_set.h"
#include "ventilator/facts.h"
#include "ventilator/intake/intake.h"
#include "ventilator/lanes/leases.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

inline constexpr size_t kSteersWaitingMax = 64;  // Further requests are dropped, and come again.
inline constexpr int kHoldersMax = 64;           // in one reply
inline constexpr uint64_t kCancelledRangesMax = uint64_t{1} << 20;  // in one batch
// The end of a task makes the bitmaps of its batch grow up to that task.
inline constexpr uint64_t kCancelAheadMax = 250'000'000;
inline constexpr size_t kWithdrawalsKnownMax = 256;  // so that a repetition changes nothing. R204

class Steering {
 public:
  Steering(Mill& mill, Lanes& lanes, Leases& leases, Intake& intake, const Facts& facts,
           const StoredValues& stored)
      : mill_(mill),
        lanes_(lanes),
        leases_(leases),
        intake_(intake),
        facts_(facts),
        stored_(stored) {}

  void OnRequest(PeerId from, const Wire& wire);  // It has a SteerBatch.
  // Repeats a recall that was lost, or that came before a chunk. Call it after Reports.
  void OnReport(uint64_t incarnation, const pb::LeaseReport& report, Outbox& outbox) const;
  // Serves the requests and checks the halts. Call it after every step, before the Feeder.
  // `workers_may_return`: workers from before the ventilator's restart are still awaited (R56).
  void Settle(Instant now, bool workers_may_return, Outbox& outbox);
  // Halts the batch if its counts meet its condition.
  void HaltIfDue(Instant now, Batch& batch, Outbox& outbox);
  // Brings Mill::stopped up to date for the batch, and sends a change to the workers.
  void ListStopped(const Batch& batch, Outbox& outbox);

 private:
  struct Request {
    PeerId client;
    pb::SteerBatch steer;
    std::string sender;
    bool had_batch = false;  // The batch existed when its owner was checked. R236
    uint64_t tasks = 0;      // It waits until so many tasks of its batch can be withdrawn.
  };

  bool AwaitsTasks(const Request& request) const;
  bool Serve(Instant now, const Request& request, bool workers_may_return, Outbox& outbox);
  pb::Steered JudgeCancel(Instant now, const Batch& batch, const pb::SteerBatch& steer);
  pb::Steered JudgeWithdrawal(Batch& batch, const pb::SteerBatch& steer);
  pb::Steered JudgePause(Instant now, const Batch& batch, const pb::SteerBatch& steer,
                         bool workers_may_return);
  pb::Steered JudgeSharing(const Request& request);
  void ApplyChange(Instant now, Outbox& outbox);
  void CheckHalts(Instant now, Outbox& outbox);
  void AskHolders(Instant now, const Batch& batch, Outbox& outbox);
  void RecallIfNeeded(const Lane& lane, const Batch& batch, Outbox& outbox) const;

  Mill& mill_;
  Lanes& lanes_;
  Leases& leases_;
  Intake& intake_;
  const Facts& facts_;
  const StoredValues& stored_;
  std::deque<Request> requests_;
  // The client, the batch and the number of the latest requests that withdraw tasks.
  std::deque<std::tuple<uint64_t, uint32_t, uint64_t>> withdrawals_;
  pb::SteerBatch change_;    // The first request needs it; its batch is 0 if there is none.
  uint64_t change_row_ = 0;  // in the manifest
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_STEERING_STEERING_H_
