// LocalWorker decides the slots and the resources of the only worker of `fanmill run`. No other
// worker can come, so it refuses the needs that this machine cannot meet. R164
#ifndef FANMILL_CLI_LOCAL_LOCAL_WORKER_H_
#define FANMILL_CLI_LOCAL_LOCAL_WORKER_H_

#include <cstdint>

#include "absl/status/status.h"
#include "cli/local/run_options.h"
#include "lib/core/resources.h"

namespace fanmill::cli {

struct LocalWorker {
  uint32_t slots = 1;
  uint32_t places = 1;  // the tasks that can run at once
  Resources resources;

  // It detects only the resources that the tasks need. An error names the option and the cure.
  absl::Status FitTo(const RunOptions& options);
  // These two steps of FitTo add the items of --offer, and then the memory and items for the needs.
  absl::Status AddOffers(const std::vector<std::string>& offers);
  absl::Status Offer(const pb::Needs& needs, OptionName name_of = AsTyped);
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_LOCAL_WORKER_H_
