// Running: the working child's whole life: all that is of one run, from its input to its exit code.
#ifndef FANMILL_CLI_LOCAL_RUNNING_H_
#define FANMILL_CLI_LOCAL_RUNNING_H_

#include <atomic>
#include <csignal>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "batch/input/task_values.h"
#include "batch/output/following.h"
#include "batch/output/output.h"
#include "batch/output/text_file.h"
#include "cli/local/embedded_cluster.h"
#include "cli/local/events.h"
#include "cli/local/failed_tasks.h"
#include "cli/local/output_room.h"
#include "cli/local/run_files.h"
#include "cli/local/run_input.h"
#include "cli/local/run_order.h"
#include "cli/local/run_progress.h"
#include "cli/local/stopping.h"
#include "cli/local/tally.h"
#include "lib/terminal/exit_code.h"

namespace fanmill::cli {

// When nobody reads the outputs any more.
inline constexpr int kGoneCode = kExitSignalBase + SIGPIPE;

class Running {
 public:
  // The order outlives it. Who hears signals has `pid`.
  Running(RunOrder& order, SlotTable& table, int signals_fd, uint64_t pid)
      : order_(order), options_(order.options), table_(table), stopping_(signals_fd), pid_(pid) {}

  int Go();

 private:
  bool goes_on() const { return order_.goes_on; }
  int ShowOnly();
  absl::Status LookAtInput();
  absl::Status NoteFile();
  absl::Status OpenKept();
  int BeginIn(EmbeddedCluster& cluster);
  absl::StatusOr<std::unique_ptr<Output>> OpenOutput();
  absl::Status WhoseResults(const absl::Status& refused) const;
  absl::Status OpenReportFile();
  EmbeddedOptions ClusterOptions();

  int RunIn(EmbeddedCluster& cluster, RunInput& input, Output& output);
  absl::StatusOr<std::unique_ptr<client::BatchWriter>> OpenBatch(client::Cluster& cluster,
                                                                 const RunInput& input);
  absl::Status Add(client::BatchWriter* writer, RunInput& input,
                   const std::function<bool()>& interrupted);
  absl::Status Seal(client::BatchWriter& writer);
  bool MayEndWithoutWorker();
  absl::Status OnWrongValue(const absl::Status& why);
  Watch Watching(Output& output, bool over);
  void KeepFailed(const client::Result& result, const Output& output);
  absl::Status OnShown(std::optional<client::ReadPlace> place, const Output& output);

  // running_rounds.cc
  TaskWords WordsOfRound(const std::vector<FailedTask>& repeated, TaskValues& values) const;
  absl::Status ReadFirstRound();
  absl::Status PrintEarlierRounds(client::Cluster& cluster);
  absl::Status PrintRound(uint32_t round, client::Cluster& cluster);

  // running_end.cc
  struct Course {
    const absl::StatusOr<Followed>& followed;
    const absl::Status& sent;  // what became of the values
    bool over;                 // the batch had ended before this run went on with it
    int signal;                // 0: none came
    bool summary;              // a good end is told of too
  };
  int End(const Course& course, client::Cluster& control, Output& output);
  bool HasWhatItWants();  // --halt success=...
  void MarkOutput(uint64_t begun_bytes);
  void TakeBackOutput();
  absl::Status OnEnd(const Followed& followed);
  int Conclude(const Course& course);
  int Report(client::Cluster& control, bool ended, bool over);

  RunOrder& order_;
  RunOptions& options_;
  SlotTable& table_;
  Stopping stopping_;
  const uint64_t pid_;
  std::optional<TextFile> report_file_;
  std::optional<ProgressFile> progress_;  // with order_.kept; so are the next two
  std::optional<FailedTasksFile> failed_;
  std::optional<OutputRoom> output_room_;
  pb::Spec spec_;
  pb::Halt halt_;
  RunFiles files_{order_.worker.places};
  std::optional<RunInput> input_;
  Events events_;
  TaskValues values_;
  TaskValues first_values_;  // of the first round, if it is another one and is printed again
  TaskWords words_;
  std::optional<Instant> last_words_;  // until then values are still sent, though it is to stop
  std::optional<Tally> tally_;         // before there is a worker
  uint32_t batch_ = 0;
  bool resumed_ = false;             // an earlier process ran a part of this batch
  std::atomic<uint64_t> taken_{0};   // results and parts of them, by who follows the batch
  std::atomic<uint64_t> read_{0};    // values, so far
  std::atomic<bool> sealed_{false};  // and these are all
  std::atomic<bool> cut_{false};     // what follows them is wrong
  int cut_code_ = kExitUsage;        // with which the run ends then
  // Add has not returned yet, so `read_` and `sealed_` may still change.
  std::atomic<bool> is_adding_{true};
  // At the last MarkOutput, by who follows the batch:
  uint64_t marked_size_ = 0;   // of stdout, if it is a file
  uint64_t marked_bytes_ = 0;  // StdoutBytes()
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_RUNNING_H_
