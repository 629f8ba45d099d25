// BatchProgressLine shows the progress line of `fanmill run` for a batch of a cluster. It asks the
// servers once a second, on a thread and a connection of its own. It reports no errors: the line
// keeps its last figures while a server does not reply.
#ifndef FANMILL_CLI_BATCH_BATCH_PROGRESS_H_
#define FANMILL_CLI_BATCH_BATCH_PROGRESS_H_

#include <cstdint>
#include <memory>
#include <string>

#include "lib/terminal/command.h"

namespace fanmill::cli {

// Adds --progress.
Option* AddProgressFlag(CommandSpec& command, bool& progress);

// Returns why the first batch of the status waits. Where the sentence of the servers would advise
// commands that need a lasting cluster, the text comes from the fields instead.
std::string WaitingWithoutAdvice(const pb::CommandReply& status);

// Only one may exist at a time. Destroy it before the command prints its summary.
class BatchProgressLine {
 public:
  // Redraws the line if stderr is a terminal that no pager shares. `always` is --progress: without
  // a terminal, it prints a line every 10 s. An object that shows no line costs nothing.
  // `names_batch`: the line starts with the number of the batch.
  BatchProgressLine(const ClusterOptions& options, uint32_t batch, bool always,
                    bool names_batch = false);
  // Erases the line. It does not wait for the reply of a server.
  ~BatchProgressLine();

 private:
  class Shown;
  std::unique_ptr<Shown> shown_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_BATCH_PROGRESS_H_
