// TimingReport: where every second of a batch went. Computed from the sink's summary and the
// workers' slot accounts, in whole microseconds:
//
//   capacity = run + the sum of lost, exactly; nothing is a residual
//   bound_ratio = the fastest that anybody could have been / elapsed
//   speedup = task_run / elapsed
//   cost_ratio = task_run / expected
//
// A task with four CPUs runs in four slots, so run is four times task_run.
//
// No slot offers more than the time that the batch took. Where an account says more, its ends were
// learned at other moments than the sink's clock ran: so much less was lost.
//
// What it does not promise: anything about slots whose account never came. They are named, the
// report is not `complete`, and their tasks' run time counts as capacity and as nothing else.
#ifndef FANMILL_LIB_REPORT_TIMING_REPORT_H_
#define FANMILL_LIB_REPORT_TIMING_REPORT_H_

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lib/report/findings.h"
#include "lib/report/links.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

namespace pb = ::fanmill::v1;

inline double InSeconds(uint64_t us) { return static_cast<double>(us) / 1e6; }

// Why slot-time of a batch was not spent on running the attempts that became tasks' ends.
enum class Cause {
  kStarting,      // the worker was not ready yet
  kWaiting,       // nothing held, while there were tasks to hand out
  kBackingOff,    // nothing held, and all that was left waited to be tried again
  kTransferring,  // a task was held, or on its way into or out of the slot
  kHandling,    // the slot was taken, but no result tells of it: between two tasks, or it was lost
  kStopped,     // ran attempts that were stopped, as their batch was cancelled
  kRetrying,    // ran attempts that failed and were repeated, or whose results came late
  kOtherBatch,  // ran other batches
  kTail,        // nothing left to hand out: the batch was ending
  kDraining,    // the worker was told to take no more
  kPaused,      // nothing held, because the batch was paused
  kLimited,     // the batch had reached --max-running. R171
  kUnfit,       // the waiting tasks did not fit the worker
  kReserved,    // the worker was being emptied for a wider task
  kBlocked,     // all waiting tasks waited for --after-each
  kFiles,       // a task had the slot, and waited for its files. R182
  kSoftware,    // it waited for its environment or image. R209
};
inline constexpr size_t kCauses = 17;
using LostTime = std::array<uint64_t, kCauses>;  // microseconds, by cause

// As in JSON: "starting", "waiting", ...
std::string_view CauseName(Cause cause);

struct WorkerTiming {
  uint32_t number = 0;
  std::string name;
  uint32_t slots = 0;
  uint64_t tasks = 0;
  uint64_t run_us = 0;
  uint64_t capacity_us = 0;
  double usable_share = 1;  // of its slots, which whole tasks can fill
  LostTime lost_us{};
  pb::FileBytes file_bytes;
};

// The CPU time of the tasks whose workers measured it. R160
struct CpuTime {
  uint64_t us = 0;
  uint64_t run_us = 0;      // the run time of the same tasks
  bool is_partial = false;  // other tasks ran too
};

// The peak memory of the tasks that have one. A task that is short and small has none. R160
struct PeakMemory {
  uint64_t tasks = 0;
  uint64_t median_bytes = 0;
  uint64_t largest_bytes = 0;
  // The task with the largest peak, as users know it. Only the spec has the numbers of a batch of
  // `fanmill retry`, so MakeTimingReport leaves this empty for such a batch.
  std::optional<uint64_t> largest_number;
};

// A part of a cause of lost time: an owner's part of kOtherBatch, or a resource's part of kUnfit.
struct NamedTime {
  std::string name;  // user data; empty: unknown
  uint64_t us = 0;
};

// The batch would have ended sooner if its longest tasks had started first.
struct OrderAdvice {
  uint64_t elapsed_us = 0;   // an estimate for that order
  std::string option;        // for a shell: "--expect-from 12"
  std::string first_option;  // if not empty, an earlier run needs it: "--joblog jobs.tsv"
};

struct TimingReport {
  // Returns false for a cause that JSON and metrics leave out of this report.
  bool Lists(Cause cause) const {
    if (cause == Cause::kSoftware) return lost_us[static_cast<size_t>(cause)] > 0;
    return cause != Cause::kFiles || has_files;
  }
  // Returns true if the transfers of the workers have decided the time.
  bool IsLinkBound() const { return link.has_value() && link->kind < LinkWait::Kind::kSubmitter; }

  uint32_t batch = 0;
  std::string name;
  std::string owner;                 // empty: unknown
  uint32_t retry_of = 0;             // 0: it repeats no batch
  std::string halted;                // the reason, if --halt stopped the batch
  std::string cancel_reason;         // why the controller cancelled the batch; empty: it did not
  std::string durability;            // "full", "os", "memory", "unknown"
  bool ended = false;                // false: it still runs, and the numbers are those so far
  bool complete = false;             // ended, and every account is there
  std::vector<std::string> missing;  // workers whose account is not

  uint64_t tasks = 0;
  uint64_t ok = 0;
  uint64_t failed = 0;
  uint64_t cancelled = 0;
  uint64_t late = 0;

  pb::Needs needs;
  uint32_t cpus = 1;            // the slots of each task
  bool is_gang = false;         // The tasks are the parts of one command.
  uint32_t max_running = 0;     // 0: no limit
  uint32_t after_each = 0;      // the earlier batch; 0: none
  uint64_t memory_retries = 0;  // attempts with more memory. R167

  uint64_t elapsed_us = 0;
  std::optional<uint64_t> expected_us;  // nothing: no cost was declared
  uint64_t task_run_us = 0;             // the run times of the tasks, in sum
  uint64_t run_us = 0;                  // the slot time of these tasks
  uint64_t capacity_us = 0;
  uint64_t longest_us = 0;
  LostTime lost_us{};
  bool has_files = false;        // false: no output names Cause::kFiles or the bytes of files
  pb::FileBytes file_bytes;      // of all workers
  std::optional<LinkWait> link;  // the wait that has decided the time. R182
  // The largest parts come first. Older workers name none, so the parts may add up to less.
  std::vector<NamedTime> other_owners;
  std::vector<NamedTime> scarce;
  // Nothing before the end, when the accounts come, and where they would be divided by 0.
  std::optional<double> slots;  // capacity / elapsed: the average, as workers come and go; a tenth
  std::optional<uint64_t> lower_bound_us;  // max(run / usable slots, the longest task)
  std::optional<double> bound_ratio;
  std::optional<double> efficiency;  // run / capacity
  std::optional<double> speedup;
  // task_run / expected; nothing before the end, without declared costs, or if tasks were
  // cancelled.
  std::optional<double> cost_ratio;

  struct Percentile {
    const char* name;  // "p50"
    uint64_t us;
  };
  std::vector<Percentile> task_us;       // empty: no task ran
  std::vector<WorkerTiming> per_worker;  // by number

  std::optional<CpuTime> cpu;
  std::optional<PeakMemory> memory;
  std::vector<Finding> findings;      // MakeTimingReport gives those that need no details
  std::optional<OrderAdvice> advice;  // MakeTimingReport leaves it empty; it needs the details
};

TimingReport MakeTimingReport(const pb::BatchReport& report);
// Returns that report without `findings` and `link`.
TimingReport SumTimes(const pb::BatchReport& report);
// Replaces these two.
void SetFindings(const TimeFacts& facts, TimingReport& report);

void AddFileBytes(const pb::FileBytes& bytes, pb::FileBytes& sum);
// Returns the bytes that have crossed a link.
inline uint64_t MovedBytes(const pb::FileBytes& bytes) {
  return bytes.fetched() + bytes.from_peers() + bytes.returned() + bytes.from_remote() +
         bytes.to_remote();
}
inline bool HasRemote(const pb::FileBytes& bytes) {
  return bytes.from_remote() + bytes.to_remote() > 0;
}

// For people, 80 columns wide; opens with the two lines of the ZeroMQ Guide's pipeline.
std::string ToText(const TimingReport& report);
// For the user of fanmill run, 40 columns wide.
std::string ToRunText(const TimingReport& report);
// One object, of schema "fanmill.report/1"; all times in seconds.
std::string ToJson(const TimingReport& report);

}  // namespace fanmill

#endif  // FANMILL_LIB_REPORT_TIMING_REPORT_H_
