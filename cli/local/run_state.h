// Where runs are kept, and what is said when one ends.
#ifndef FANMILL_CLI_LOCAL_RUN_STATE_H_
#define FANMILL_CLI_LOCAL_RUN_STATE_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "cli/local/run_order.h"

namespace fanmill::cli {

// Returns LocalState(state), then `state` if earlier runs are still there. Their numbers differ.
std::vector<std::string> StatesWithRuns(const std::string& state);

// Gives the run a place where it is kept, and outputs that wait one too. Where there is none it
// goes on in memory, which is said once; unless a place was named: then that is an error.
absl::Status KeepOrder(RunOrder& order);

// Seen from the working directory; empty stays empty.
std::string AbsolutePath(const std::string& path);

// What the exit code of a run says about it, for a list: "interrupted by SIGINT".
std::string WhyStopped(int code);
// The code with which the run in that directory was left; -1: it was killed.
int LeftWith(const std::string& path);
// Returns true if the last part of the run had no time to record how far it has printed.
bool WasKilled(const KeptRun& run);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_RUN_STATE_H_
