// The lines of `fanmill status BATCH` that describe how the batch was submitted. The variables of
// the tasks do not appear, because they may hold secrets.
#ifndef FANMILL_CLI_BATCH_BATCH_SETTINGS_H_
#define FANMILL_CLI_BATCH_BATCH_SETTINGS_H_

#include <string>
#include <vector>

#include "lib/client/status.h"

namespace fanmill::cli {

// Returns lines such as "command:   ./simulate {}", fit for a terminal. `spec` is empty if it could
// not be read.
std::vector<std::string> SettingsLines(const pb::BatchProgress& batch, const pb::Spec& spec);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_BATCH_SETTINGS_H_
