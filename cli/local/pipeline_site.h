// Runs a pipeline on this machine, on an EmbeddedCluster without journals. The worker copies the
// inputs from the pipeline's folder, and writes the products there itself.
#ifndef FANMILL_CLI_LOCAL_PIPELINE_SITE_H_
#define FANMILL_CLI_LOCAL_PIPELINE_SITE_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "pipeline/driver/run_folder.h"

namespace fanmill::pipeline {

struct LocalRun {
  const rows::Order& order;
  const RunFolder& folder;
  std::string shown;   // the file, as the user has typed it
  uint32_t slots = 0;  // 0: one for each CPU
  Words offers;
  // It is called when the file has passed its checks, before any task runs.
  std::function<absl::Status()> on_checked;
};

uint32_t DefaultSlots();

// Returns the exit code. REQUIRES: the caller has both locks, and no other thread runs.
int RunHere(const LocalRun& run);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_LOCAL_PIPELINE_SITE_H_
