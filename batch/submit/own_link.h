// Finds out whether a link lies between this command and the sink.
#ifndef FANMILL_BATCH_SUBMIT_OWN_LINK_H_
#define FANMILL_BATCH_SUBMIT_OWN_LINK_H_

#include "lib/client/cluster.h"

namespace fanmill::cli {

// Returns true if the sink runs on this machine. Its transfers then wait only for processors.
bool IsBesideSink(client::Cluster& cluster);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_SUBMIT_OWN_LINK_H_
