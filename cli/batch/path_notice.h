// The tasks of `submit` get the PATH of their workers. This notice shows when that gives another
// program than the caller's PATH, as with an activated Python environment. R195
#ifndef FANMILL_CLI_BATCH_PATH_NOTICE_H_
#define FANMILL_CLI_BATCH_PATH_NOTICE_H_

#include "lib/client/cluster.h"

namespace fanmill::cli {

// It asks the cluster only about programs outside the system's folders. It searches the workers'
// folders on this machine.
void NoteOtherProgram(client::Cluster& cluster, const pb::Spec& spec);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_PATH_NOTICE_H_
