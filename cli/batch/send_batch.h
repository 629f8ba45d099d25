// The part that `submit` and `retry` add to a Submission: --wait, and the exit code.
#ifndef FANMILL_CLI_BATCH_SEND_BATCH_H_
#define FANMILL_CLI_BATCH_SEND_BATCH_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "batch/input/task_values.h"
#include "batch/output/output_options.h"
#include "batch/submit/submission.h"
#include "lib/client/batch_writer.h"
#include "lib/terminal/command.h"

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
  // Adds all tasks to the writer or the sender, and before that to `values` unless it is null.
  // Returns kCancelled once `interrupted` returns true.
  std::function<absl::Status(client::BatchWriter& writer, FileSender& sender,
                             const std::function<bool()>& interrupted, TaskValues* values)>
      add;
  bool are_typed = false;    // on the terminal, so the progress line has to wait for the last one
  bool are_at_hand = false;  // `add` waits for no input, and uploads no files of single tasks.
};

// Returns an error if the tasks would run in a directory that is gone.
absl::Status CheckDirectory(const pb::Spec& spec);

// Prints the number of the batch, or with --wait its outputs. Returns the exit code. A retry
// that has missed a relative fails without a message.
int SendBatch(const ClusterOptions& options, NewBatch batch, const NewTasks& tasks,
              const WaitOptions& wanted);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_SEND_BATCH_H_
