// SavedAttempts reads the outputs that the sink has of one task's attempts: the results, and the
// snapshots of the attempts without a result. It does not count as reading the results. R293, R295
#ifndef FANMILL_CLI_BATCH_SAVED_ATTEMPTS_H_
#define FANMILL_CLI_BATCH_SAVED_ATTEMPTS_H_

#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "cli/batch/chosen_tasks.h"
#include "cli/batch/live_printer.h"
#include "lib/client/store.h"

namespace fanmill::cli {

// The epoch of the ventilator, and the number of the attempt.
using AttemptKey = std::pair<uint64_t, uint32_t>;

struct SavedAttempt {
  AttemptKey key;
  std::string heading;  // "task 12.17, attempt 2 on h1: exit code 1"
  bool is_whole = true;
};

std::string AttemptHeading(const ChosenTasks& task, uint32_t attempt, const std::string& host,
                           const std::string& state);

class SavedAttempts {
 public:
  using Filter = absl::FunctionRef<bool(const SavedAttempt&)>;

  // All arguments outlive it. REQUIRES: `task` has one position.
  SavedAttempts(client::Cluster& cluster, const ChosenTasks& task, LivePrinter& printer)
      : cluster_(cluster), task_(task), printer_(printer), store_(cluster, task.batch()) {}

  // Passes each attempt to `wants`, the oldest first, and prints its output if that returns true.
  absl::Status Print(Filter wants);

 private:
  absl::Status ListSnapshots();
  absl::Status PrintSnapshotsBefore(AttemptKey key, Filter wants);
  absl::Status PrintSnapshot(const pb::Snapshot& snapshot);
  absl::Status PrintResults(Filter wants);
  absl::Status Take(const client::Result& result);

  client::Cluster& cluster_;
  const ChosenTasks& task_;
  LivePrinter& printer_;
  client::Store store_;
  std::deque<pb::Snapshot> snapshots_;  // Print has yet to pass them.
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_SAVED_ATTEMPTS_H_
