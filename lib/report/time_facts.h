// TimeFacts: the measurements from which the findings are made, for a batch or a whole pipeline.
// Times are seconds. A *slot time* is a sum over slots; all other times are wall times.
#ifndef FANMILL_LIB_REPORT_TIME_FACTS_H_
#define FANMILL_LIB_REPORT_TIME_FACTS_H_

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lib/report/timing_report.h"
#include "proto/details.pb.h"

namespace fanmill {

// The time for which a worker has waited for one kind of transfer.
struct TransferTime {
  double s = 0;
  uint64_t bytes = 0;
};

struct WorkerFacts {
  uint32_t number = 0;
  std::string name;  // user data
  std::string host;  // user data
  uint32_t slots = 0;
  uint64_t tasks = 0;
  double present_s = 0;  // from its joining to its leaving
  double run_s = 0;      // slot time
  double gaps_s = 0;     // slot time: its part of TimeFacts::gaps_s
  double files_s = 0;    // slot time: its tasks waited for files and software
  double silent_s = 0;
  bool is_lost = false;  // It has died, or has not returned from its silence.
  bool is_last = false;  // Its task was the last one to end.
  TransferTime results;
  TransferTime files;    // with the sink or with peers
  TransferTime objects;  // with object stores
  double round_trip_s = 0;
  double slowness = 1;  // above 1 if its tasks took clearly longer than those of the others
  pb::HostLoad load;    // Its three waits are slot times here.
};

struct TimeFacts {
  // Decides the words of the cures.
  enum class Way { kSubmit, kSlurm, kRun, kPipeline, kLocalPipeline };

  Way way = Way::kSubmit;
  bool has_ended = true;
  bool is_gang = false;
  double elapsed_s = 0;
  double best_s = 0;  // with the run times as they were
  double slots = 0;   // that the tasks may fill, on average; those of silent workers count too
  // The run times by the expected ones. Without it, there is no finding about the expectation.
  std::optional<double> cost_ratio;
  double cpu_share = 0;  // the CPU time of the tasks by their run time
  double median_task_s = 0;
  double longest_task_s = 0;

  // The elapsed time in which the average slot ran no task of the batch has these parts:
  double gaps_s = 0;      // between tasks, for a reason that the slot does not know
  double tail_s = 0;      // The last tasks were running elsewhere.
  double end_wait_s = 0;  // No task was left, and running tasks do not explain the wait.
  std::array<double, kCauses> known_s{};  // for a reason that the slot knows, such as kPaused

  std::vector<WorkerFacts> workers;
  std::vector<pb::ServerWaits> servers;
  double input_s = 0;   // The queue was empty before the seal.
  double vacant_s = 0;  // The batch had no worker at all. This is a part of gaps_s.
  pb::SubmitterWaits submitter;
  uint64_t fetched_bytes = 0;  // from the sink

  // These only complete the sentences. The texts are user data.
  std::string scarce;       // as in IdleCause
  std::string other_owner;  // with the largest part of Cause::kOtherBatch
  uint32_t max_running = 0;
  uint32_t after_each = 0;
  bool has_start_delay = false;  // --delay can explain the gaps
  std::optional<OrderAdvice> order;
};

// Returns true if the submitter has not measured its link, but has sent enough to fill a slow one.
bool MaySupplyFillLink(const TimeFacts& facts);

// Returns true if the details of the batch may change its findings.
bool NeedsDetails(const pb::BatchReport& report);

// The batch may still run. Without the details (DetailsRequest::ALL), no worker counts as slow.
TimeFacts FactsOf(const pb::BatchReport& report, const pb::BatchDetails& details = {});

}  // namespace fanmill

#endif  // FANMILL_LIB_REPORT_TIME_FACTS_H_
