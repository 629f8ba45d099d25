// The submitter's link to the sink. No server can measure it, so the command does.
#ifndef FANMILL_CLI_BATCH_OWN_LINK_H_
#define FANMILL_CLI_BATCH_OWN_LINK_H_

#include <cstdint>

#include "lib/client/cluster.h"

namespace fanmill::cli {

// Returns true if the sink runs on this machine. Its transfers then wait only for processors.
bool IsBesideSink(client::Cluster& cluster);

// Prints a notice if this link has decided the time of a command that has waited for the batch.
void NoteSlowLink(client::Cluster& cluster, uint32_t batch, Duration elapsed);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_OWN_LINK_H_
