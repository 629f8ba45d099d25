// HostRecord: how the tasks of one batch end on each host. A host that cannot start a task, or on
// which far more tasks fail in a row than chance explains, is set aside: it gets no more tasks of
// the batch, except one from time to time as a test (R116). Only hosts with failures have an entry.
#ifndef FANMILL_VENTILATOR_BATCH_HOST_RECORD_H_
#define FANMILL_VENTILATOR_BATCH_HOST_RECORD_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/instant.h"
#include "lib/core/local.h"
#include "ventilator/ready_hosts.h"

namespace fanmill::ventilator {

// The hosts and the items that one task should avoid. R114, R115, R201
struct TriedHosts {
  std::vector<std::string> could_not_start;
  std::optional<std::string> failed;  // the host of its last attempt, if that ran and failed
  Instant waits_since = kNever;       // when a host refused it, or `failed` had room for it
  uint64_t memory_bytes = 0;  // if it was raised; smaller hosts are then no alternative. R167
  // The number of its failures, by worker and label.
  std::map<uint64_t, std::map<std::string, uint32_t>> items = {};
  Instant avoids_since = kNever;  // when it first looked for other items
};

// Returns true if chance cannot explain so many failures in a row at this rate of failures. R116
bool IsBeyondChance(uint64_t failures, double rate);

class HostRecord {
 public:
  static constexpr size_t kStartsRefusedMax = 3;           // hosts that may try to start one task
  static constexpr Duration kOtherHostWait = Seconds(60);  // then a failed task may go anywhere
  static constexpr Duration kFirstTestAfter = Seconds(1);
  static constexpr Duration kNextTestAfterMax = Seconds(60);

  // `ready` outlives it.
  HostRecord(const ReadyHosts& ready, Needs needs) : ready_(ready), needs_(std::move(needs)) {}

  // ---- what happened on a host ----------------------------------------------------------------
  void OnEnded(Instant now, const std::string& host, uint64_t tasks, uint64_t failed);
  // A task failed there, and the host lacked nothing for it.
  void OnFailure(const std::string& host, const pb::AttemptFailure& failure);
  // The host could not start the task. Returns true if another host should try it.
  bool OnNotStarted(Instant now, const std::string& host, const std::string& why,
                    TriedHosts& tried);
  void OnSent(Instant now, const std::string& host);  // tasks were sent there
  // Returns true if failures on the host say nothing about it: there is no other host, or most
  // tasks fail elsewhere too.
  bool IsLikeOthers(const std::string& host) const;

  // ---- what a host may get --------------------------------------------------------------------
  // The number of tasks that may be sent there at once: 0 if it is set aside, 1 for a test.
  uint64_t Share(Instant now, const std::string& host) const;
  bool IsInUse(Instant now, const std::string& host) const;
  // Returns true if a host that is not set aside has a worker with this much memory.
  bool HasInUse(uint64_t memory_bytes) const;
  // Whether the host may get this task, which waits to be handed out again.
  bool MayRetry(Instant now, const std::string& host, TriedHosts& tried);

  // ---- time -----------------------------------------------------------------------------------
  // Returns true if a host may get more or fewer tasks than at the last call.
  bool Advance(Instant now);
  Instant due() const { return due_; }
  void Changed();  // The next Advance returns true.
  // Returns true if `at` is still to come. Then the batch is looked at again at that time.
  bool IsAhead(Instant now, Instant at);

  // ---- what is told of it ---------------------------------------------------------------------
  // The hosts that were set aside since the last call.
  std::vector<std::string> TakeSetAside() { return std::exchange(newly_set_aside_, {}); }
  // A sentence for each host that was set aside for the first time, once the reason is known.
  std::vector<std::string> TakeNotices() { return std::exchange(notices_, {}); }
  bool HasNotices() const { return !notices_.empty(); }
  // A sentence for each host that is set aside.
  std::vector<std::string> Describe(Instant now) const;
  bool HasHostLeft() const;

 private:
  struct Host {
    uint64_t failures = 0;  // in a row
    uint64_t refused = 0;   // tasks that it could not start
    std::string why;        // of the last failure, for people
    bool set_aside = false;
    Instant test_at = kNever;
    Duration test_wait{0};  // from the next test to the one after it
  };

  double FailureRateElsewhere(uint64_t failures_here) const;
  void SetAside(Instant now, const std::string& name, Host& host);
  void Clear(const std::string& host);
  void Note(const std::string& name, const Host& host);
  const ReadyHosts::Workers& ReadyWith(uint64_t memory_bytes) const;
  bool HasOther(const std::vector<std::string>& hosts) const;
  bool HasUntried(const TriedHosts& tried) const;
  bool HasUntriedInUse(Instant now, const TriedHosts& tried) const;
  bool AreAllInUse(Instant now) const;
  size_t CountSetAside() const;
  std::string Reason(const std::string& name, const Host& host) const;

  const ReadyHosts& ready_;
  const Needs needs_;
  std::map<std::string, Host> hosts_;
  uint64_t ended_ = 0;   // tasks on all hosts
  uint64_t failed_ = 0;  // of these
  Instant due_ = kNever;
  bool changed_ = false;
  std::vector<std::string> newly_set_aside_;
  std::vector<std::string> notices_;
  std::set<std::string> noted_;           // hosts that had a notice
  mutable size_t set_aside_ = 0;          // ready hosts
  mutable uint64_t set_aside_as_of_ = 0;  // version of ready_; 0: to be counted
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_HOST_RECORD_H_
