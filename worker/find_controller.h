// Resolves the address at which a starting worker looks for its cluster.
#ifndef FANMILL_WORKER_FIND_CONTROLLER_H_
#define FANMILL_WORKER_FIND_CONTROLLER_H_

#include "absl/status/statusor.h"
#include "lib/daemon/flags.h"
#include "lib/net/address.h"

namespace fanmill {

// The name of a door may not resolve while the machine boots, or while the servers move. The
// function then waits for a while, or until `signals_fd` is readable.
absl::StatusOr<Address> FindController(const CommonFlags& flags, int signals_fd);

}  // namespace fanmill

#endif  // FANMILL_WORKER_FIND_CONTROLLER_H_
