// RunOrder: one run, as it is to be made: what was typed, and where it is kept.
#ifndef FANMILL_CLI_LOCAL_RUN_ORDER_H_
#define FANMILL_CLI_LOCAL_RUN_ORDER_H_

#include <optional>
#include <string>

#include "cli/local/kept_run.h"
#include "cli/local/local_worker.h"
#include "cli/local/run_facts.h"
#include "cli/local/run_options.h"
#include "cli/local/stdout_target.h"
#include "lib/core/check.h"

namespace fanmill::cli {

struct RunOrder {
  RunOptions options;
  LocalWorker worker;
  RunFacts facts;
  std::optional<KeptRun> kept;  // none: in memory, and nothing can be gone on with
  bool goes_on = false;         // it was begun by another process
  bool has_new_list = false;    // -a of continue
  StdoutTarget stdout_target = StdoutTarget::Here();

  // Returns false if {#} counts from 1 again in each round, as it did in older versions.
  bool KeepsNumbers() const {
    return facts.rules >= InputRules::kFourth || options.batch.pipe.any();
  }

  // REQUIRES: the run is kept.
  const KeptRun& kept_run() const {
    FANMILL_CHECK(kept.has_value());
    return *kept;
  }
};

// Runs it under guardians, and leaves nothing, or what is needed to go on and a line that says how.
// Returns the exit code.
int RunKept(RunOrder order);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_RUN_ORDER_H_
