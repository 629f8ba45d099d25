// Runs the batch of `fanmill exec`: submits it, prints its output, and stops it after a signal.
#ifndef FANMILL_CLI_BATCH_EXECUTION_H_
#define FANMILL_CLI_BATCH_EXECUTION_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "batch/options/batch_options.h"
#include "cli/batch/exec_files.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

struct ExecOptions {
  BatchOptions batch;
  ExecFileOptions files;
  uint32_t nodes = 0;  // 0: the command is one ordinary task
  bool mpi = false;
  bool detach = false;
  bool is_stamped = false;
  bool is_live = false;

  // Returns true if the output of the first task appears as it arrives.
  bool IsLive() const { return is_live || (nodes != 0 && !detach); }
};

// Returns the exit code. REQUIRES: the process calls it only once.
int RunExec(const CommandLine& line, pb::Spec spec, const std::string& payload, ExecFiles files,
            const ExecOptions& options);

// Returns the exit code for a failure of Fanmill or for a signal, after any message.
int ExecFailed(const absl::Status& why);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_EXECUTION_H_
