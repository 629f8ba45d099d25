// Sends a new batch to a cluster, for `submit` and `retry`. It decides what the user sees
// meanwhile, and cancels a batch whose tasks could not all be sent.
#ifndef FANMILL_CLI_BATCH_SEND_BATCH_H_
#define FANMILL_CLI_BATCH_SEND_BATCH_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "cli/base/command.h"
#include "cli/input/task_values.h"
#include "cli/output/output_options.h"
#include "lib/client/batch_writer.h"
#include "lib/client/result_reader.h"

namespace fanmill::cli {

// --wait, and the options that need or exclude it.
struct WaitOptions {
  bool wait = false;
  bool progress = false;
  bool is_stamped = false;
  OutputOptions output;

  void AddTo(CommandSpec& command);
  absl::Status Check() const;
};

struct NewTasks {
  // Adds all tasks to the writer, and before that to `values` unless it is null. Returns kCancelled
  // once `interrupted` returns true.
  std::function<absl::Status(client::BatchWriter& writer, const std::function<bool()>& interrupted,
                             TaskValues* values)>
      add;
  bool are_typed = false;    // on the terminal, so the progress line has to wait for the last one
  bool are_at_hand = false;  // `add` waits for no input, and uploads no files of single tasks.
  // For a retry. If it has missed a relative, SendBatch fails without a message.
  client::Relatives* relatives = nullptr;
};

// Returns an error if the tasks would run in a directory that is gone.
absl::Status CheckDirectory(const pb::Spec& spec);

// Prints a line if the new batch will not run as things are: no worker suits it, or it was
// cancelled because of an earlier batch. Also names the command that publishes its objects.
// REQUIRES: the controller knows the batch.
void PrintObstacle(client::Cluster& cluster, uint32_t batch, const pb::Spec& spec);

// Returns true if the task has failed because its host lacks the directory or a file in it.
bool LacksFiles(const pb::Spec& spec, const client::Result& result);
// Prints the cure for such a failure.
void SayHowToCopy(const std::string& options, bool is_in_pod);

// Prints the number of the batch, or with --wait its outputs. Returns the exit code.
int SendBatch(const ClusterOptions& options, pb::Spec spec, const NewTasks& tasks,
              const WaitOptions& wanted);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_SEND_BATCH_H_
