// Watcher: waits for the end of a run, prints its messages, and replaces a driver that has died.
#ifndef FANMILL_CLI_PIPELINE_WATCHER_H_
#define FANMILL_CLI_PIPELINE_WATCHER_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/pipeline/verbs.h"

namespace fanmill::pipeline {

class Watcher {
 public:
  // It prints the messages from now on. The request outlives it.
  explicit Watcher(const Request& request);
  ~Watcher();

  // Asks the driver for the output of the tasks too. REQUIRES: the driver has not started.
  absl::Status AddOutputs();
  // Returns the summary of a run that has ended or stopped. With `resumes`, a run that has stopped
  // before gets a new driver.
  absl::StatusOr<rows::Summary> Await(bool resumes, Duration timeout = Duration::max());

 private:
  struct Tail {
    const char* name;
    FileDescriptor file;
    uint64_t printed = 0;
  };

  absl::Status PrintNews();

  const Request& request_;
  std::vector<Tail> tails_;  // The log is the first one.
};

// Returns the summary, with the state `stopped` if its driver has died.
absl::StatusOr<rows::Summary> PresentSummary(const Request& request);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_WATCHER_H_
