// Interprets the controller's reply to a command: the phase and the progress of each batch, and the
// reasons why a batch or a worker waits. Pure.
#ifndef FANMILL_LIB_CLIENT_STATUS_H_
#define FANMILL_LIB_CLIENT_STATUS_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "lib/client/problem.h"
#include "lib/core/instant.h"
#include "lib/core/names.h"
#include "lib/report/batch_counts.h"
#include "proto/fanmill.pb.h"

namespace fanmill {
namespace pb = ::fanmill::v1;
}

namespace fanmill::client {

using Members = google::protobuf::RepeatedPtrField<pb::Member>;

enum class Verdict {
  kUnfinished,
  kSucceeded,  // No task has failed, or --halt has stopped the batch for its successes.
  kFailed,
  kStopped,  // The batch was cancelled, or --halt has stopped it for its failures.
};

struct BatchStatus {
  pb::BatchProgress progress;  // Views show counts(), not the counts of this message.
  pb::BatchPhase phase = pb::FORMING;

  bool ended() const { return IsEnd(phase); }
  bool is_cancelled() const { return phase == pb::DRAINING || phase == pb::BATCH_CANCELLED; }
  // All counts are 0 if the controller has kept only the phase. R159
  BatchCounts counts() const { return CountsOf(progress); }
  bool has_failures() const { return phase == pb::BATCH_FAILED || counts().failed > 0; }
  Verdict verdict() const;
};

std::vector<BatchStatus> BatchesOf(const pb::CommandReply& reply);
inline std::string FirstWaiting(const pb::CommandReply& reply) {
  return reply.batches().empty() ? std::string() : reply.batches(0).waiting();
}

// Returns true if the batch waits for Cluster::Start.
inline bool IsHeld(const pb::BatchProgress& batch) { return batch.hold() && !batch.started(); }
// Returns true if the user's --halt has stopped the batch. A gang halts without that option.
inline bool IsHaltedByOption(const pb::BatchProgress& batch) {
  return batch.has_halted() && !batch.has_gang();
}
inline uint64_t EndedOf(const pb::BatchProgress& batch) {
  return batch.ok() + batch.failed() + batch.cancelled_tasks();
}
inline Duration AgeOf(const pb::BatchProgress& batch) {
  return Micros(static_cast<int64_t>(batch.age_us()));
}
// Returns the mean run time of a task: the measured one, else the declared one, else 0.
Duration CostOf(const pb::BatchProgress& batch);
// Returns the kind of the reason why the batch waits.
// Returns WAIT_OTHER for a kind that this version does not know. R152
pb::WaitKind WaitKindOf(const pb::BatchProgress& batch);
inline bool LacksWorkers(pb::WaitKind kind) {
  return kind == pb::WAIT_NO_WORKER || kind == pb::WAIT_FEW_WORKERS;
}

inline bool IsReadyWorker(const pb::Member& member) {
  return member.role() == pb::WORKER && member.ready() && !member.gone() && !member.draining();
}
inline bool IsJoiningWorker(const pb::Member& member) {
  return member.role() == pb::WORKER && !member.ready() && !member.gone();
}
// The cause is "server" if the ventilator or the sink is at fault, and otherwise "connecting". The
// result is empty if `member` is no worker, is ready or is gone.
Problem WhyJoining(const pb::CommandReply& status, const pb::Member& member);

// Filters the reasons why a batch waits, so that the user sees no repetition.
class WaitingReasons {
 public:
  // Returns true if the reason differs from the previous one in more than its counts and times.
  bool IsNew(std::string reason);
  // A wait for a turn, an earlier batch or a link is new only once, however its words change.
  bool IsNew(const pb::BatchProgress& batch);

 private:
  std::string previous_;
  std::set<pb::WaitKind> awaited_;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_STATUS_H_
