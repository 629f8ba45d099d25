// What must always hold, and what must hold in the end. Knows nothing of how machines work inside.
#ifndef FANMILL_TESTS_SIM_CHECKER_H_
#define FANMILL_TESTS_SIM_CHECKER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "proto/details.pb.h"
#include "tests/sim/coverage.h"
#include "tests/sim/plan.h"

namespace fanmill::sim {

// A read with this request number is not that of the batch's owner. R230
inline constexpr uint64_t kStrangersRequest = UINT64_MAX;

class Checker {
 public:
  Checker(const ClusterPlan& plan, Coverage& coverage) : plan_(plan), coverage_(coverage) {}

  // ---- what a worker does ---------------------------------------------------------------------
  void OnTaskStarts(uint64_t incarnation, uint32_t batch, uint32_t plan_index, uint64_t task);
  void OnTaskEnds(uint32_t plan_index, uint64_t task, uint32_t machine, uint32_t slot,
                  Instant began);
  void OnNotStarted(uint32_t machine, uint32_t plan_index, uint64_t task);  // it lacks something
  void OnOutputLost(uint32_t plan_index, uint64_t task);
  void OnDiskFull(uint32_t machine, uint32_t plan_index, uint64_t task);
  void OnOutOfMemory(uint32_t plan_index, uint64_t task);
  void OnTaskSucceeds(uint32_t plan_index, uint64_t task);
  void CheckOutcome(const BatchPlan& plan, const v1::Spec& spec);
  void OnMachineWorks(uint32_t machine, uint32_t plan_index);   // and has started a task of it
  void OnRuns(uint64_t incarnation, uint32_t batch, int more);  // so many more tasks run now
  void OnReceipt(uint64_t incarnation, uint32_t batch);         // batch 0: of everything
  void OnLeft(uint64_t incarnation);                            // of its own will
  void OnDied(uint64_t incarnation);

  // ---- what the controller writes -------------------------------------------------------------
  void OnStartDurable(uint32_t batch);
  void OnReportDurable(uint32_t batch) { reports_.insert(batch); }
  // Returns true if the report was in a book that is lost. No other role stores it. R97
  bool IsReportLost(uint32_t batch) const { return lost_reports_.contains(batch); }
  // Returns true if the sink has dropped the batch, and has more batches than it may know. R68
  bool MayBeErased(uint32_t batch) const {
    return dropped_.contains(batch) && plan_of_.size() > plan_.sink_batches_max;
  }
  void OnBookLost();
  void OnPlaceLost() {  // R110
    if (!plan_.forgetful) Fail("a reader lost its place, although the ledger has lost nothing");
  }
  void OnManifestRead(uint32_t batch);  // by the ventilator

  // ---- what the sink does ---------------------------------------------------------------------
  void OnSinkCloses(uint32_t batch, const v1::BatchClosed& closed);
  void OnReadToEnd(uint32_t batch);
  void OnDropped(uint32_t batch, bool has_output);  // it deletes the results

  // ---- what a client asks and is told ---------------------------------------------------------
  void OnBatchIs(uint32_t batch, uint32_t plan_index);
  void OnStartAsked(uint32_t plan_index);
  bool WasStartAsked(uint32_t plan_index) { return seen_[plan_index].start_asked; }
  void OnCancelAsked(uint32_t plan_index);
  void OnAppendAcked(uint32_t plan_index, uint64_t tasks);
  void OnState(uint32_t plan_index, const v1::BatchState& state);
  void OnRow(uint32_t plan_index, const v1::TerminalRow& row);
  void OnRowAgain(uint32_t plan_index, const v1::TerminalRow& row, bool has_gaps);
  void OnAllRowsAgain(uint32_t plan_index, bool has_gaps);
  void OnClosed(uint32_t plan_index, const v1::BatchClosed& closed);
  void OnValues(uint32_t plan_index, const v1::ValuesReply& reply);
  void OnDetails(uint32_t plan_index, const v1::BatchDetails& details);  // checker_details.cc
  void OnLost(uint32_t plan_index);  // nobody knows of it any more
  // Its results were deleted. `while_read`: its client had begun to read them.
  void OnForgotten(uint32_t plan_index, bool while_read);
  void OnReport(uint32_t plan_index, const v1::BatchReport& report);

  // ---- what the user who steers a batch asks and is told: steering.cc --------------------------
  std::optional<uint32_t> BatchOf(uint32_t plan_index) { return seen_[plan_index].batch; }
  bool HasClosed(uint32_t plan_index) { return seen_[plan_index].closed.has_value(); }
  bool HasStartedTask(uint32_t plan_index) { return !seen_[plan_index].starts.empty(); }
  bool WasCancelAsked(uint32_t batch, uint64_t task);
  void OnSteerAsked(uint32_t plan_index, const SteerStep& step);  // for the first time
  void OnLeaseReply(uint64_t incarnation);                        // it has reached the worker
  void OnSteerAnswered(const v1::Steered& reply);                 // A ventilator sends it.
  void OnSteered(uint32_t plan_index, const SteerStep& step);     // it is complete
  void OnWithdrawn(uint32_t plan_index, const v1::Ranges& tasks);

  // Returns the batch and the task that a task follows, if the frontier shows when it is released.
  std::optional<std::pair<uint32_t, uint64_t>> PartnerOf(uint32_t batch, uint64_t task);

  void Fail(const std::string& what);

  // ---- what must hold in the end --------------------------------------------------------------
  void CheckEnd();
  void CheckFaultFree(uint64_t redeliveries);

  const std::vector<std::string>& failures() const { return failures_; }

 private:
  struct Seen {
    std::optional<uint32_t> batch;
    uint64_t accepted = 0;
    bool start_asked = false;
    bool cancel_asked = false;  // by its client, by --halt, or by the end of an earlier batch
    bool paused = false;
    bool is_step_under_way = false;  // No ventilator has answered the last request.
    std::set<uint64_t> informed;     // workers that have had a LeaseReply since the last request
    RangeSet cancels_asked;          // tasks
    RangeSet cancels_complete;
    RangeSet withdrawn;
    RangeSet withdrawals_asked;
    bool started = false;
    v1::BatchPhase phase = v1::FORMING;
    bool is_end_lost = false;             // with the book
    bool follows_dropped = false;         // Its batch of --after-each was dropped before it opened.
    std::map<uint64_t, uint32_t> starts;  // task -> times
    std::set<uint64_t> not_started;       // tasks that a machine could not start
    std::set<uint64_t> ran;               // tasks that really started
    std::set<uint64_t> output_lost;       // tasks that met a full disk
    std::map<uint64_t, std::set<uint32_t>> host_errors;  // task -> machines. R114, R147
    std::map<uint64_t, uint32_t> memory_kills;           // task -> times
    RangeSet succeeded;                                  // tasks, on any worker
    std::optional<v1::BatchClosed> closed_at_sink;
    std::set<uint32_t> works;                       // machines that started a task of it
    std::map<uint64_t, std::set<uint32_t>> others;  // task -> `works` when it could not start
    std::map<uint64_t, v1::TerminalRow> terminal;
    std::vector<uint64_t> order;         // of their tasks
    size_t read_again = 0;               // The second reader has passed so many of them.
    std::map<uint64_t, uint64_t> large;  // task -> bytes of stdout so far, from parts
    // Task, host, slot and start of each attempt that ended.
    std::set<std::tuple<uint64_t, std::string, uint32_t, int64_t>> attempts;
    uint64_t values = 0;  // of so many tasks were read
    bool forgotten = false;
    bool forgotten_while_read = false;
    bool lost = false;
    std::optional<v1::BatchClosed> closed;
    std::optional<v1::BatchReport> report;
  };
  void CheckSteeredStart(uint64_t incarnation, uint32_t plan_index, uint64_t task);
  // These check the order between batches: checker_order.cc.
  void AllowCancelOfLater(uint32_t plan_index);
  void CheckOrderedStart(uint32_t plan_index, uint64_t task);
  bool MayHaveSucceeded(uint32_t plan_index);
  bool HasSucceeded(uint32_t plan_index);
  bool MayHaveEnded(uint32_t plan_index);
  bool FollowsUnknownEnd(const BatchPlan& plan, const Seen& seen);
  void CheckAfter(const BatchPlan& plan, const Seen& seen);
  void CheckAfterEach(const BatchPlan& plan, const Seen& seen);
  uint64_t WithdrawnAtMost(uint32_t plan_index);
  void CheckHalted(uint32_t plan_index, const v1::BatchReport& report);
  void CheckRow(uint32_t plan_index, const Seen& seen, const v1::TerminalRow& row);
  static bool IsEndOfFailedGang(const Seen& seen, const v1::TerminalRow& row);  // gang_checker.cc
  void CheckNotStartedRow(uint32_t plan_index, const Seen& seen, uint64_t task);
  void CheckOkRow(uint32_t plan_index, const Seen& seen, const v1::TerminalRow& row);
  void SkipUsed(uint32_t plan_index, uint64_t next_task);
  void CheckTotals(uint32_t plan_index, const Seen& seen);
  void CheckTiming(uint32_t plan_index, const v1::BatchReport& report);
  void CheckAccount(uint32_t plan_index, const v1::WorkerReport& worker);

  const ClusterPlan& plan_;
  Coverage& coverage_;
  std::map<uint32_t, Seen> seen_;
  std::map<uint32_t, uint32_t> plan_of_;  // batch -> plan
  std::set<uint32_t> started_;
  std::set<uint32_t> reports_;
  std::set<uint32_t> lost_reports_;
  std::set<uint32_t> dropped_;
  std::set<uint32_t> dropped_unread_;
  std::set<uint32_t> sought_after_drop_;                  // in the manifest
  std::set<uint32_t> read_;                               // to the end, by any client
  std::set<std::pair<uint64_t, uint32_t>> receipts_;      // incarnation, batch (0: all)
  std::map<std::pair<uint64_t, uint32_t>, int> running_;  // incarnation, batch -> tasks
  std::vector<std::string> failures_;
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_CHECKER_H_
