// Whether anybody listens at an address, as anybody may ask: by a connection that says nothing.
#ifndef FANMILL_LIB_NET_LISTENER_H_
#define FANMILL_LIB_NET_LISTENER_H_

#include <sys/types.h>

#include <optional>

#include "lib/net/address.h"

namespace fanmill {

// Of an address inside the process, false. Waits up to 3 s for a
// host that does not answer.
bool SomebodyListens(const Address& address);

// Returns the user whose process listens there on this machine, or nullopt if there is none or the
// kernel does not show it. For a path, returns the owner of the file.
std::optional<uid_t> ListenerOwner(const Address& address);

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_LISTENER_H_
