// Session: the worker's side of the protocol. It decides what its slots run, what it tells of it to
// whom, what it keeps until the sink has it, and when it may leave. It never runs a task: that is
// the executor's, a peer like any other. It does not promise that a task runs once, only that each
// result it ever told of is kept until it is durable or not wanted any more.
//
// This class passes each message to its part, follows the controller's state, and leaves. The parts
// are lane.h (the ventilator), batch_table.h, task_flow.h (the slots) and result_spool.h (the
// sink).
#ifndef FANMILL_WORKER_SESSION_H_
#define FANMILL_WORKER_SESSION_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/flow/conversations.h"
#include "lib/core/node.h"
#include "worker/batch_loads.h"
#include "worker/batch_table.h"
#include "worker/departure.h"
#include "worker/lane.h"
#include "worker/leaving.h"
#include "worker/live_output.h"
#include "worker/result_spool.h"
#include "worker/session_context.h"
#include "worker/task_flow.h"

namespace fanmill {

class Session final : public Node {
 public:
  explicit Session(SessionOptions options);
  Session(const Session&) = delete;  // its parts refer to each other

  void Start(Instant now, Outbox& outbox) override;
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override;
  bool Done() const override;
  int ExitCode() const override;
  void CheckInvariants() const override;
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }
  bool is_cut_off() const { return departure_.is_lost(); }  // for the whole controller timeout
  std::vector<std::string> TakeNotices() override { return std::exchange(notices_, {}); }

  // Takes a slice or a credit. Returns the message that it completes, which belongs into Handle.
  std::optional<Message> Join(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  // Sets the batches that wait for an object store, with the reasons. R224
  void SetStalls(Instant now, std::map<uint32_t, std::string> stalls);
  void SetUploads(SlowUploads uploads) { results_.flow().SetUploads(std::move(uploads)); }
  // Sets the CPUs for later pinned tasks. Without any, those tasks are not pinned. R243
  void SetCpus(std::vector<LogicalCpu> cpus) { tasks_.SetCpus(std::move(cpus)); }

  // For whoever must know it from outside, such as the guardian.
  uint64_t cluster() const { return member_.identity().cluster; }
  const std::string& lease_endpoint() const { return member_.state().ventilator().lease(); }
  // Returns the time until which this process may stand still without losing a task. R220
  Instant HoldsTasksUntil() const;
  const Member& member() const { return member_; }
  bool HasSpec(uint32_t batch) const { return batches_.SpecOf(batch) != nullptr; }
  bool Holds(uint64_t chunk) const { return held_.chunks().contains(chunk); }
  bool IsCancelled(uint32_t batch, uint64_t chunk, uint32_t index) const {
    const auto held = held_.chunks().find(chunk);
    return batches_.IsDead(batch) ||
           (held != held_.chunks().end() && held->second.cancelled.Contains(index));
  }
  uint32_t running() const { return tasks_.schedule().running(); }
  Instant oldest_start() const { return tasks_.schedule().OldestStart(); }

 private:
  void OnWire(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnRevoked(Instant now, const pb::Refused& refused, Outbox& outbox);
  void NoticePause(Instant now);
  void Settle(Instant now, Outbox& outbox);
  void Count(const char* what) { ++counters_[what]; }

  // The controller's word, signals, a person's word, leaving.
  void OnControl(Instant now, const pb::Envelope& envelope, Outbox& outbox);
  void OnState(Instant now, Outbox& outbox);
  void ForgetBatches();
  void OnBatchState(Instant now, const pb::BatchState& state, Outbox& outbox);
  void OnSignal(Instant now, const Signal& signal, Outbox& outbox);
  void OnStopAsked(Instant now, const StopAsked& asked, Outbox& outbox);
  void LeaveIfDue(Instant now, Outbox& outbox);
  void Obey(Instant now, pb::Wish wish, bool cluster, uint64_t generation, Outbox& outbox);
  // These three notice servers that have returned with an older state. R214
  bool CheckStamp(Instant now, uint32_t batch, uint64_t stamp, Outbox& outbox);
  void CheckState(Instant now, Outbox& outbox);
  void BeginAgain(Instant now, const std::string& evidence, Outbox& outbox);
  void OnStopped(Instant now, const TasksStopped& stopped);
  void Fill(Instant now, pb::Heartbeat& heartbeat);
  void AddAccountsSoFar(Instant now, pb::Heartbeat& heartbeat);
  pb::SlotAccount AccountOf(Instant now, uint32_t batch);
  void MaybeLeave(Instant now, Outbox& outbox);

  const SessionOptions options_;
  Member member_;
  std::map<std::string, uint64_t> counters_;
  const SessionContext context_{options_, member_, counters_};
  worker::Departure departure_{options_.departure};
  worker::Leaving leaving_{options_.leave_after};
  worker::HeldChunks held_;
  worker::SlotAccounts accounts_{options_.slots, Instant{}};
  worker::BatchLoads loads_{accounts_};
  worker::BatchTable batches_{context_, held_};
  worker::ResultSpool results_{context_, held_, accounts_};
  worker::TaskFlow tasks_{context_, held_, accounts_, batches_, results_};
  worker::Lane lane_{context_, leaving_, held_, accounts_, batches_, results_, tasks_};
  worker::LiveOutput live_output_{context_, held_, batches_, tasks_.schedule()};
  Conversations conversations_{member_.identity(), ~options_.incarnation};
  std::map<uint32_t, std::string> stalls_;
  Instant contradicted_since_ = kNever;  // by the controller's state
  bool is_revoked_ = false;
  bool holds_unlisted_batch_ = false;
  bool begins_again_ = false;
  Instant ticked_{};   // last
  Instant stepped_{};  // the last message or tick
  Instant so_far_due_{};
  size_t so_far_turn_ = 0;  // an index into the batches of the state
  std::vector<std::string> notices_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_SESSION_H_
