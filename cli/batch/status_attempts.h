// Finds the tasks of a batch that have a checkpoint or a further attempt, for `fanmill status`. It
// does without the replies of a silent server.
#ifndef FANMILL_CLI_BATCH_STATUS_ATTEMPTS_H_
#define FANMILL_CLI_BATCH_STATUS_ATTEMPTS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/batch/outlook.h"
#include "lib/client/cluster.h"

namespace fanmill::cli {

struct TaskAttempt {
  uint32_t attempt = 0;  // the newest one that is known; 0: none
  std::string host;
  const char* state = "";  // "running" or "ok"; empty: neither
  std::optional<Duration> checkpoint_age;
  uint64_t checkpoint_bytes = 0;
  std::string trouble;  // why the worker cannot save the checkpoint
};

struct BatchAttempts {
  std::map<uint64_t, TaskAttempt> tasks;  // by number
  uint64_t ok_after_retry = 0;            // `tasks` has only a few of these.
  std::vector<std::string> keeping_hosts;
};

// It sends no request for a batch without checkpoints and further attempts. It does not set
// `keeping_hosts`.
BatchAttempts ReadAttempts(client::Cluster& cluster, const client::BatchStatus& status,
                           const pb::Spec& spec, const Outlooks& outlooks);
// Returns a few lines, the tasks with trouble first.
std::vector<std::string> AttemptLines(uint32_t batch, const BatchAttempts& attempts);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_STATUS_ATTEMPTS_H_
