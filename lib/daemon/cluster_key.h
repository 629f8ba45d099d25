// The key of a process: found and read once, at its start. Later the file may be gone or hold the
// key of a new cluster, and the process would fall out of its own.
#ifndef FANMILL_LIB_DAEMON_CLUSTER_KEY_H_
#define FANMILL_LIB_DAEMON_CLUSTER_KEY_H_

#include <string>

#include "absl/status/status.h"
#include "lib/core/instant.h"
#include "lib/daemon/flags.h"
#include "lib/net/address.h"

namespace fanmill {

// Names the descriptor of a pipe that holds both halves of the key. The key itself must not stand
// in the environment, where other processes of the user could read it.
inline constexpr char kKeptKey[] = "FANMILL_KEPT_KEY";

// Reads the file that `flags` name, if they name one, into flags.key. A process that begins again
// by itself gets the key that it had.
absl::Status ReadKey(CommonFlags& flags);

// Fills in the address, and reads the key. Without --key and --no-key, waits
// until the controller accepts the key in `state`, which may be empty, or in the user's own state
// directory. Returns kCancelled after a stop signal. REQUIRES: no other thread runs. R305
absl::Status FindCluster(CommonFlags& flags, const std::string& state = "",
                         Duration patience = Duration::max());

// For a process that is about to begin again with execv: the next ReadKey returns its key.
void KeepKey(const CommonFlags& flags);

// Without a key, logs the user that others can run commands as. `reached_at`: of the cluster.
void WarnWithoutKey(const CommonFlags& flags, const Address& reached_at);

}  // namespace fanmill

#endif  // FANMILL_LIB_DAEMON_CLUSTER_KEY_H_
