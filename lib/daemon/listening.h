// Where a process listens, and which address it gives to the others.
#ifndef FANMILL_LIB_DAEMON_LISTENING_H_
#define FANMILL_LIB_DAEMON_LISTENING_H_

#include <string>

#include "absl/status/statusor.h"
#include "lib/flags/command_spec.h"
#include "lib/net/address.h"

namespace fanmill {

// Adds --advertise and --address-file.
void AddAdvertiseFlags(CommandSpec& app, std::string& advertise, std::string& address_file);
// Returns the numeric host of --advertise, or "" if the others can use the host of `listen`.
absl::StatusOr<std::string> AdvertisedHost(const std::string& advertise, const Address& listen);

// Adds --lane-ports.
Option* AddLanePortsFlag(CommandSpec& app, std::string& ports);

}  // namespace fanmill

#endif  // FANMILL_LIB_DAEMON_LISTENING_H_
