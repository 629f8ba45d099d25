// Troubles: what went wrong with single tasks: failed attempts, blames, silent losses. Only tasks
// with which something went wrong have an entry.
#ifndef FANMILL_VENTILATOR_BATCH_RETRIES_H_
#define FANMILL_VENTILATOR_BATCH_RETRIES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/local.h"
#include "lib/core/retry_on.h"
#include "ventilator/batch/ended_jobs.h"
#include "ventilator/batch/host_record.h"

namespace fanmill::ventilator {

inline constexpr uint32_t kBlamesMax = 3;             // R54: then the task is quarantined
inline constexpr uint32_t kSilentLossesMax = 3;       // R54: then it runs alone
inline constexpr uint32_t kResumedAttemptsMax = 100;  // R294: then its losses count again

class Troubles {
 public:
  Troubles(const pb::Spec& spec, uint64_t epoch);

  // The attempt that comes next: above all that are known, of earlier epochs too; the first is 1.
  uint32_t NextAttempt(uint64_t task) const;
  // An attempt of this epoch was started, or may have been: its number is used up.
  void Used(uint64_t task, uint32_t attempt);
  // False when this attempt's failure is known already.
  bool Failed(const pb::AttemptFailure& failure);
  // The task was running when its worker died of `cause`, as its guardian said. R53
  void Blame(uint64_t task, const std::string& cause) { of_[task].deaths.push_back(cause); }
  void LoseSilently(uint64_t task) { ++of_[task].silent; }  // ... fell silent. R50
  // The task must not start again. The first cause counts. R151, R286
  void GiveUp(uint64_t task, std::string cause) {
    if (std::string& first = of_[task].given_up; first.empty()) first = std::move(cause);
  }

  // The hosts that its next attempt should avoid. R115
  TriedHosts& Tried(uint64_t task) { return of_[task].tried; }
  bool AvoidsItems(uint64_t task) const {
    return of_.contains(task) && !of_.at(task).tried.items.empty();
  }
  TriedHosts* FindTried(uint64_t task) { return of_.contains(task) ? &Tried(task) : nullptr; }
  // The first task of [begin, end) that the host should not get, or `end`; after a few tasks with
  // an entry, the next one without a look. R115
  uint64_t FirstBarred(Instant now, uint64_t begin, uint64_t end, const std::string& host,
                       HostRecord& hosts);

  // A kill doubles the memory of its task up to the largest size, and is no failure then. R167
  bool MayRaiseMemory() const { return memory_max_bytes_ > memory_bytes_; }
  // Raises the memory, or counts a failure, after the kill of an attempt that had `bytes` on a
  // worker with `worker_bytes`. Call it after Failed.
  void JudgeKill(const pb::AttemptFailure& failure, uint64_t bytes, uint64_t worker_bytes);
  bool HasRaisedMemory(const pb::AttemptFailure& failure) const;
  // Sets the memory of the largest suiting worker. Returns true if MemoryOf may have changed.
  bool SetLargestWorker(uint64_t bytes) { return std::exchange(largest_bytes_, bytes) != bytes; }
  uint64_t MemoryOf(uint64_t task) const;
  // Returns the tasks that may want more than the first size.
  std::vector<uint64_t> Raised() const;
  uint64_t memory_bytes() const { return memory_bytes_; }  // of a first attempt
  uint64_t memory_retries() const { return memory_retries_; }

  // The job of an attempt with `bytes` may have lacked memory. Call it after ended_jobs().Count,
  // and before LoseSilently. R218
  void SuspectSize(Instant now, uint64_t task, uint64_t bytes);
  EndedJobs& ended_jobs() { return ended_jobs_; }
  const EndedJobs& ended_jobs() const { return ended_jobs_; }

  bool RunsAlone(uint64_t task) const;
  uint64_t Failures(uint64_t task) const;  // attempts that are known to have failed
  bool IsHopeless(uint64_t task) const;    // one did so in a way that is not worth another. R107
  // What to finalise the task with, when it may not be tried again. R54, R62
  std::optional<pb::AttemptFailure> Verdict(uint32_t batch, uint64_t task) const;
  // Returns the last failure of one of these tasks that has no retry left, or null.
  const pb::AttemptFailure* FindSpent(const RangeSet& tasks) const;
  void Forget(uint64_t task) {
    if (!of_.empty() && of_.erase(task) > 0) ended_jobs_.Forget(task);
  }
  bool empty() const { return of_.empty(); }
  // Returns those of the tasks that have no entry.
  RangeSet Untroubled(RangeSet tasks) const;

 private:
  struct Trouble {
    uint32_t used = 0;                // the highest attempt that is known
    std::vector<std::string> deaths;  // what its workers died of
    uint32_t silent = 0;
    uint32_t excused = kSilentLossesMax;  // So many silent losses are no blames.
    bool hopeless = false;
    std::string given_up;                               // the cause; empty: it may run again
    std::vector<std::pair<uint64_t, uint32_t>> failed;  // (epoch, attempt)
    std::vector<std::pair<uint64_t, uint32_t>> kills;   // likewise; each has raised the memory
    uint64_t wanted_bytes = 0;                          // 0: the first size
    uint64_t outgrown_bytes = 0;                        // This size is known to be too small.
    pb::AttemptFailure last;
    TriedHosts tried;

    // R54: whose worker fell silent too often ran alone: one more is its own.
    uint64_t blames() const { return deaths.size() + (silent > excused ? silent - excused : 0); }
    std::string Cause() const;
  };
  // Returns true if the task has failed, and gets no further retry. R107, R62
  bool IsSpent(const Trouble& trouble) const {
    return trouble.hopeless || trouble.failed.size() > retries_;
  }
  void CountFailure(const pb::AttemptFailure& failure, Trouble& trouble) const;
  void Double(const pb::AttemptFailure& kill, uint64_t bytes, Trouble& trouble);

  uint32_t retries_;
  RetryOn retry_on_;
  uint64_t epoch_;
  uint64_t memory_bytes_;
  uint64_t memory_max_bytes_;
  uint64_t largest_bytes_ = 0;
  uint64_t memory_retries_ = 0;
  std::map<uint64_t, Trouble> of_;
  EndedJobs ended_jobs_{memory_max_bytes_};
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_RETRIES_H_
